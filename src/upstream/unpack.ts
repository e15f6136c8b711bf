import { isUtf8 } from 'node:buffer';
import { spawn } from 'node:child_process';
import {
  appendFileSync,
  closeSync,
  constants,
  createReadStream,
  mkdirSync,
  openSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { Parser, type ReadEntry } from 'tar';
import type { Config } from '../settings/schema.ts';
import { readZip } from './zip.ts';

export type Limits = Config['modules']['limits'];

const MAX_LINK_BYTES = 4_096;
/** More than gzip can reach. The parser's own limit refuses a file of zeros. */
const MAX_RATIO = 1_100;
const FORMATS = { zip: 'PK\x03\x04', xz: '\xfd7zXZ\0', bzip2: 'BZh', gzip: '\x1f\x8b' };

/** Returns a function that counts a file and its bytes, and throws a RangeError past a limit. */
export function createCounter(limits: Limits): (size: number) => void {
  let files = 0;
  let bytes = 0;
  return (size) => {
    files += 1;
    bytes += size;
    if (files > limits.files) throw new RangeError(`it has more than ${limits.files} files (modules.limits.files)`);
    if (bytes > limits.unpacked)
      throw new RangeError(`it has more than ${limits.unpacked} bytes (modules.limits.unpacked)`);
  };
}

/** Returns the format of an archive, by its first bytes. */
export async function findFormat(file: string): Promise<string | undefined> {
  const start = await text(createReadStream(file, { end: 511, encoding: 'latin1' }));
  return (
    Object.entries(FORMATS).find(([, magic]) => start.startsWith(magic))?.[0] ??
    (start.startsWith('ustar', 257) ? 'tar' : undefined)
  );
}

/**
 * Adds an empty file, to which the caller appends; a link if there is a target; a directory if the name ends with `/`.
 * @returns its path
 */
type Add = (name: string, mode: number, target?: string) => string;
type Count = ReturnType<typeof createCounter>;

/**
 * Unpacks a zip or a tar, which may be compressed with gzip, xz or bzip2. Nothing is written outside of the directory,
 * but links may lead there. Blocks the thread.
 */
export async function unpack(archive: string, directory: string, limits: Limits): Promise<void> {
  const count = createCounter(limits);
  const links = new Map<string, string>();
  const add: Add = (name, mode, target) => {
    if (name.split('/').includes('..')) throw new Error(`${name} is outside of the archive`);
    const path = join(directory, name);
    const isDirectory = name.endsWith('/');
    mkdirSync(isDirectory ? path : dirname(path), { recursive: true });
    if (isDirectory) return path;
    // Of two entries with one name, the last counts.
    links.delete(path);
    rmSync(path, { force: true });
    if (target) links.set(path, target);
    else closeSync(openSync(path, 'w', mode & 0o100 ? 0o755 : 0o644));
    return path;
  };
  mkdirSync(directory);
  const format = await findFormat(archive);
  if (format === 'zip') await unzip(archive, add, count);
  else if (format === 'xz' || format === 'bzip2') await untar(decompress(format, archive), directory, add, count);
  else await untar(createReadStream(archive), directory, add, count); // the parser knows gzip
  // Links are created last, so that no file is written through one.
  for (const [path, target] of links) symlinkSync(target, path);
}

async function untar(input: AsyncIterable<Buffer>, directory: string, add: Add, count: Count): Promise<void> {
  // Calls these functions within `write` and `end`, which therefore throw their errors.
  const parser = new Parser({ strict: true, maxDecompressionRatio: MAX_RATIO });
  parser.on('error', ({ message }) => {
    throw new Error(`this is no archive, or a damaged one (${message})`);
  });
  parser.on('ignoredEntry', ({ path, type }: ReadEntry) => {
    if (type === 'SparseFile') throw new Error(`${path} is a sparse file; make the archive without --sparse`);
  });
  parser.on('entry', (entry: ReadEntry) => {
    const { path: name, type, size, mode = 0, linkpath = '' } = entry;
    count(size);
    if (type === 'Directory') add(`${name}/`, mode);
    else if (type.endsWith('Link')) add(name, mode, type === 'Link' ? join(directory, linkpath) : linkpath);
    else {
      const path = add(name, mode);
      entry.on('data', (chunk) => appendFileSync(path, chunk));
    }
    entry.resume();
  });
  for await (const chunk of input) parser.write(chunk);
  parser.end();
}

async function unzip(archive: string, add: Add, count: Count): Promise<void> {
  for await (const { entry, open } of readZip(archive, count)) {
    // The CLIs take the bytes of a name, whatever encoding the zip claims. Some Windows programs write backslashes.
    const name = entry.fileNameRaw.toString(isUtf8(entry.fileNameRaw) ? 'utf8' : 'latin1').replaceAll('\\', '/');
    const mode = entry.externalFileAttributes >>> 16;
    if (name.endsWith('/') || (mode & constants.S_IFMT) === constants.S_IFDIR) {
      add(`${name}/`, mode);
      continue;
    }
    const isLink = (mode & constants.S_IFMT) === constants.S_IFLNK && entry.uncompressedSize < MAX_LINK_BYTES;
    const path = isLink ? undefined : add(name, mode);
    let target = '';
    let checksum = 0;
    for await (const chunk of await open()) {
      checksum = crc32(chunk, checksum);
      if (path) appendFileSync(path, chunk);
      else target += chunk;
    }
    if (checksum !== entry.crc32) throw new Error(`${name} is damaged`);
    if (!path) add(name, mode, target);
  }
}

async function* decompress(program: 'xz' | 'bzip2', archive: string): AsyncGenerator<Buffer> {
  const options = program === 'xz' ? ['--memlimit=512MiB'] : [];
  const child = spawn(program, ['-dc', ...options, archive], { stdio: ['ignore', 'pipe', 'ignore'] });
  const end = new Promise((resolve) => child.on('error', resolve).on('close', resolve));
  yield* child.stdout as Readable;
  const result = await end;
  if (result !== 0) throw new Error(`${program} cannot read the archive: ${result}`);
}
