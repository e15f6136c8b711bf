import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { marked } from 'marked';
import { expect } from 'vitest';

export const ROOT = join(import.meta.dirname, '../..');

/** The words that begin a warning or an error. Names such as `libgpg-error0` do not count. */
const ALARM = /(?<![\w/.-])(?:warn|warning|error)(?![\w/.-])/i;

export interface Block {
  readonly heading: string;
  readonly language: string;
  readonly text: string;
  /** The file that its first line names, such as `# values.yaml`. */
  readonly file: string | undefined;
}

/** Returns the code blocks of a page such as `docs/production.md`, or those below one of its headings. */
export function readBlocks(page: string, heading?: string): Block[] {
  const blocks: Block[] = [];
  let current = '';
  marked.walkTokens(marked.lexer(readFileSync(join(ROOT, page), 'utf8')), (token) => {
    if (token.type === 'heading') current = token.text;
    if (token.type !== 'code' || (heading && heading !== current)) return;
    const file = /^# ([\w./-]*\.\w+)(?:\n|[,:] )/.exec(token.text)?.[1];
    blocks.push({ heading: current, language: token.lang?.split(' ')[0] ?? '', text: `${token.text}\n`, file });
  });
  if (heading && blocks.length === 0) throw new Error(`${page} has no code below the heading ${heading}`);
  return blocks;
}

/**
 * Compares what a command has printed with what the manual shows, where `...` stands for any text but a warning or an
 * error.
 */
export function expectOutput(printed: string, shown: string): void {
  const parts = shown.trim().split('...');
  const pattern = parts.map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')).join('([^]*)');
  const [text, whole] = [stripVTControlCharacters(printed).replaceAll('\r', '').trim(), new RegExp(`^${pattern}$`)];
  expect(text).toMatch(whole);
  const [, ...hidden] = whole.exec(text) ?? [];
  const alarms = hidden.flatMap((part) => part.split('\n')).filter((line) => ALARM.test(line));
  expect(alarms, 'the manual hides these lines behind ...').toEqual([]);
}
