import { posix } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { LarderError } from '../../../errors.ts';
import type { OpenFile } from '../../../storage/files.ts';

const DEADLINE_MS = 6_000;

export interface Scan {
  /**
   * Is called for each file, in the order of the package. Returns a function to get the file's content.
   * @param path relative to the module's directory
   * @param size in bytes
   */
  visit(path: string, size: number): ((content: Buffer) => void) | undefined;
  /** Ends the scan before the end of the package. */
  isDone?(): boolean;
}

/** Goes through the files of a package that are in the module's directory or below it. @throws STORAGE */
export async function scanPackage(file: OpenFile, subdir: string, { visit, isDone }: Scan): Promise<void> {
  const { Parser } = await import('tar'); // loaded late, for a faster start
  const prefix = posix.join('/', subdir, '/');
  const parser = new Parser({
    onReadEntry: (entry) => {
      const path = posix.join('/', entry.path);
      const isInside = entry.type !== 'Directory' && path.startsWith(prefix);
      const receive = isInside ? visit(path.slice(prefix.length), entry.size) : undefined;
      if (!receive) return void entry.resume();
      const chunks: Buffer[] = [];
      entry.on('end', () => receive(Buffer.concat(chunks)));
      entry.on('data', (chunk) => chunks.push(chunk));
    },
  });
  async function* copies(): AsyncGenerator<Buffer> {
    for await (const chunk of file.read()) yield Buffer.from(chunk); // the file reuses its buffer
  }
  async function parse(chunks: AsyncIterable<Buffer>): Promise<void> {
    for await (const chunk of chunks) {
      parser.write(chunk);
      if (isDone?.()) return;
    }
  }
  const signal = AbortSignal.timeout(DEADLINE_MS);
  await pipeline(copies, createGunzip(), parse, { signal }).catch((cause) => {
    if (isDone?.()) return; // the rest was not read
    if (signal.aborted)
      throw new LarderError('STORAGE', `reading the package takes more than ${DEADLINE_MS / 1_000} s`);
    throw new LarderError('STORAGE', 'the package cannot be read', {
      cause,
      hint: 'an operator can run larder verify',
    });
  });
}
