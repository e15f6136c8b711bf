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
import { dirname, join, relative, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import type { ReadEntry } from 'tar';
import type { Config } from '../../settings/schema.ts';
import { gunzip, readTar } from './tar.ts';
import { readZip } from './zip.ts';

export type Limits = Config['modules']['limits'];

/** Of a path, and of the target of a link. Linux has the same limit. */
export const MAX_PATH_BYTES = 4_096;
/** Each step of the file system goes through all levels of its path, so deep trees take quadratic time. */
const MAX_LEVELS = 128;
const FORMATS = { zip: 'PK\x03\x04', xz: '\xfd7zXZ\0', bzip2: 'BZh', gzip: '\x1f\x8b' };

/** Counts a file and its bytes, and checks its path. Throws a RangeError past a limit. */
export type Count = (size: number, path: string) => void;

export function createCounter(limits: Limits): Count {
  let files = 0;
  let bytes = 0;
  return (size, path) => {
    if (path.length > MAX_PATH_BYTES || path.split('/').length > MAX_LEVELS)
      throw new RangeError(`it has a path of more than ${MAX_LEVELS} levels or ${MAX_PATH_BYTES} characters`);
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

/**
 * Unpacks a zip or a tar, which may be compressed with gzip, xz or bzip2. Nothing is written outside of the directory,
 * but links may lead there. Blocks the thread.
 * @param directory an absolute path
 */
export async function unpack(archive: string, directory: string, limits: Limits): Promise<void> {
  const count = createCounter(limits);
  const links = new Map<string, string>();
  const directories = new Set([directory]);
  // An archive need not have entries for its directories, so they are counted apart.
  const countDirectory = createCounter(limits);
  const addDirectory = (path: string): void => {
    if (directories.has(path)) return;
    countDirectory(0, relative(directory, path));
    addDirectory(dirname(path));
    mkdirSync(path);
    directories.add(path);
  };
  const add: Add = (name, mode, target) => {
    if (name.split('/').includes('..')) throw new Error(`${name} is outside of the archive`);
    const path = resolve(directory, `./${name}`);
    const isDirectory = name.endsWith('/') || path === directory;
    addDirectory(isDirectory ? path : dirname(path));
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
  else await untar(decompress(format, archive), directory, add, count);
  // Links are created last, so that no file is written through one.
  for (const [path, target] of links) symlinkSync(target, path);
}

function untar(chunks: AsyncIterable<Buffer>, directory: string, add: Add, count: Count): Promise<void> {
  const onEntry = (entry: ReadEntry): void => {
    const { path: name, type, size, mode = 0, linkpath = '' } = entry;
    count(size, name);
    if (linkpath.length > MAX_PATH_BYTES)
      throw new RangeError(`it has a link of more than ${MAX_PATH_BYTES} characters`);
    if (type === 'Directory') add(`${name}/`, mode);
    else if (type.endsWith('Link')) add(name, mode, type === 'Link' ? join(directory, linkpath) : linkpath);
    else {
      const path = add(name, mode);
      entry.on('data', (chunk) => appendFileSync(path, chunk));
    }
  };
  return readTar(chunks, { onEntry });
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
    const isLink = (mode & constants.S_IFMT) === constants.S_IFLNK && entry.uncompressedSize < MAX_PATH_BYTES;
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

function decompress(format: string | undefined, archive: string): AsyncIterable<Buffer> {
  if (format === 'xz' || format === 'bzip2') return decompressWith(format, archive);
  return format === 'gzip' ? gunzip(createReadStream(archive)) : createReadStream(archive);
}

async function* decompressWith(program: 'xz' | 'bzip2', archive: string): AsyncGenerator<Buffer> {
  const options = program === 'xz' ? ['--memlimit=512MiB'] : [];
  const child = spawn(program, ['-dc', ...options, archive], { stdio: ['ignore', 'pipe', 'ignore'] });
  const end = new Promise((settle) => child.on('error', settle).on('close', settle));
  try {
    yield* child.stdout as Readable;
    const result = await end;
    if (result !== 0) throw new Error(`${program} cannot read the archive: ${result}`);
  } finally {
    child.kill();
  }
}

/** Lists the top, the directories down to a path, and the path itself. */
export function listWay(path: string): string[] {
  const way = [''];
  for (let slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1)) way.push(path.slice(0, slash));
  return [...way, path];
}
