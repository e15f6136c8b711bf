/** The only way from a command to a terminal or a CI log. Each line that is passed stays one line of plain text. */
import { createInterface } from 'node:readline';
import { printable } from '../../common/text.ts';

/** Writes lines to standard output. */
export function print(lines: readonly string[]): void {
  if (lines.length > 0) console.log(lines.map(printable).join('\n'));
}

/** Writes lines to standard error. */
export function printError(lines: readonly string[]): void {
  if (lines.length > 0) console.error(lines.map(printable).join('\n'));
}

/** Writes a question to standard error, and leaves its line open for the answer. */
export function printPrompt(text: string): void {
  process.stderr.write(printable(text));
}

/** How often long work writes its status where there is no terminal. */
export const LOG_EVERY_MS = 30_000;

/** Whether standard error is a terminal on which lines can be replaced. */
export function hasLiveProgress(): boolean {
  return process.stderr.isTTY && process.env['TERM'] !== 'dumb';
}

let shownLines = 0;

/** Replaces the lines that the last call has shown on a terminal. Without lines, it only removes them. */
export function showProgress(...lines: string[]): void {
  if (!hasLiveProgress()) return;
  const width = (process.stderr.columns || 80) - 1;
  const up = shownLines > 1 ? `\x1b[${shownLines - 1}A` : '';
  process.stderr.write(`\r${up}\x1b[J${lines.map((line) => printable(line).slice(0, width)).join('\n')}`);
  shownLines = lines.length;
}

/** Whether a person can answer a question. Some CI services give their jobs a terminal, at which nobody answers. */
export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY && !process.env['CI'];
}

/** Asks a question, and returns whether the answer is yes. */
export async function confirm(question: string): Promise<boolean> {
  printPrompt(`larder: ${question} [y/N] `);
  const lines = createInterface({ input: process.stdin, terminal: false });
  const { value: answer = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return /^y(?:es)?$/i.test(answer.trim());
}
