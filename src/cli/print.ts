/** The only way from a command to a terminal or a CI log. Each line that is passed stays one line of plain text. */
import { printable } from '../text.ts';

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

/** Replaces the last line of a terminal. */
export function showProgress(text: string): void {
  const { isTTY, columns } = process.stderr;
  if (isTTY) process.stderr.write(`\r\x1b[K${printable(text).slice(0, (columns || 80) - 1)}`);
}
