import { posix } from 'node:path';
import type { ReadEntry } from 'tar';
import { LarderError } from '../../../common/errors.ts';
import type { OpenFile } from '../../../storage/files.ts';
import { readStoredPackage } from '../stored-tar.ts';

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
  const prefix = posix.join('/', subdir, '/');
  const onEntry = (entry: ReadEntry): void => {
    const path = posix.join('/', entry.path);
    const isInside = entry.type !== 'Directory' && path.startsWith(prefix);
    const receive = isInside ? visit(path.slice(prefix.length), entry.size) : undefined;
    if (!receive) return;
    const chunks: Buffer[] = [];
    entry.on('end', () => receive(Buffer.concat(chunks)));
    entry.on('data', (chunk) => chunks.push(chunk));
  };
  const deadline = performance.now() + DEADLINE_MS;
  const afterSlice = (): boolean | undefined => {
    if (performance.now() < deadline) return isDone?.();
    throw new LarderError('STORAGE', `reading the package takes more than ${DEADLINE_MS / 1_000} s`);
  };
  await readStoredPackage(file, { onEntry, afterSlice }, 'STORAGE');
}
