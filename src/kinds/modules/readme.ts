import { posix } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { LarderError } from '../../errors.ts';
import type { OpenFile } from '../../storage/files.ts';

const LARGEST_BYTES = 512 * 1024;
const DEADLINE_MS = 6_000;

/** Has either the text, or a note that says why there is none. */
export interface Readme {
  readonly readme?: string;
  readonly note?: string;
}

/** Reads a package as far as the README.md in one of its directories. @throws STORAGE */
export async function readReadme(file: OpenFile, subdir: string): Promise<Readme> {
  const { Parser } = await import('tar'); // loaded late, for a faster start
  const directory = posix.resolve('/', subdir);
  let found: Readme | undefined;
  const parser = new Parser({
    filter: (path) => /(?:^|\/)readme\.md$/i.test(path) && posix.resolve('/', path, '..') === directory,
    onReadEntry: (entry) => {
      if (entry.size > LARGEST_BYTES) found ??= { note: 'The README is too large to be shown.' };
      const chunks: Buffer[] = [];
      entry.on('end', () => {
        found ??= {
          readme: Buffer.concat(chunks)
            .toString()
            .replace(/^\ufeff/, ''),
        };
      });
      entry.on('data', (chunk) => chunks.push(chunk));
    },
  });
  async function* copies(): AsyncGenerator<Buffer> {
    for await (const chunk of file.read()) yield Buffer.from(chunk); // the file reuses its buffer
  }
  async function parse(chunks: AsyncIterable<Buffer>): Promise<void> {
    for await (const chunk of chunks) {
      parser.write(chunk);
      if (found) return;
    }
  }
  const signal = AbortSignal.timeout(DEADLINE_MS);
  await pipeline(copies, createGunzip(), parse, { signal }).catch((cause) => {
    if (found) return; // the rest was not read
    if (signal.aborted) throw new LarderError('STORAGE', 'finding the README in the package takes too long');
    throw new LarderError('STORAGE', 'the package cannot be read', {
      cause,
      hint: 'an operator can run larder verify',
    });
  });
  return found ?? { note: 'This version has no README.md.' };
}
