import { createHash } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  existsSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
} from 'node:fs';
import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { create, type WriteEntry } from 'tar';
import { LarderError } from '../errors.ts';
import { storageError } from '../storage/files.ts';
import { checkOut, type GitOptions } from './git.ts';
import type { ModulePackage } from './module-source.ts';
import { createCounter, unpack } from './unpack.ts';

export interface PackOptions extends GitOptions {
  /** An existing directory for temporary files. */
  readonly scratch: string;
  readonly fetchArchive: (url: URL) => Promise<AsyncIterable<Uint8Array>>;
  /** Calls the function `repack`, which blocks its thread. */
  readonly repack: (job: RepackJob) => Promise<string | undefined>;
}

/** Plain data, for a worker thread. */
export interface RepackJob {
  /** Holds `archive` or the directory `files`, and gets `package.tar.gz`. */
  readonly directory: string;
  /** A directory that the package must have. */
  readonly subdir: string;
  readonly stripTop: boolean;
}

/**
 * Makes the package of a module: without links and `.git`, and with the same bytes each time. Modules may share a
 * repository, so its package does not depend on the subdirectory.
 * @returns an open file that has been removed from its directory; the caller closes it
 * @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, NOT_FOUND, INTEGRITY, STORAGE and what the options
 * throw
 */
export async function packModule({ source, subdir }: ModulePackage, options: PackOptions): Promise<FileHandle> {
  const directory = await mkdtemp(resolve(options.scratch, 'module-'));
  try {
    const url = new URL('git' in source ? source.git : source.archive);
    const job = 'git' in source ? { subdir: '', stripTop: false } : { subdir, stripTop: source.stripTop };
    if ('git' in source) await checkOut(url, source.ref, join(directory, 'files'), options);
    else await download(url, source.checksum, join(directory, 'archive'), options);
    const problem = await options.repack({ directory, ...job });
    const [code] = /^(?:ENOSPC|EDQUOT|EIO|EMFILE)\b/.exec(problem ?? '') ?? [];
    if (code) throw storageError({ code });
    if (problem) throw new LarderError('UPSTREAM_INVALID', `${url.host}${url.pathname} cannot be packed: ${problem}`);
    return await open(join(directory, 'package.tar.gz'));
  } catch (error) {
    throw error instanceof LarderError ? error : storageError(error);
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

async function download(url: URL, checksum: string | undefined, file: string, { fetchArchive, signal }: PackOptions) {
  await pipeline(await fetchArchive(url), createWriteStream(file), { signal });
  const [kind, expected] = checksum?.split(':') ?? [];
  if (!kind) return;
  const hash = createHash(kind);
  await pipeline(createReadStream(file), hash);
  if (hash.digest('hex') !== expected)
    throw new LarderError('INTEGRITY', `${url.host}${url.pathname} does not have the ${kind} that its registry names`);
}

/** Packs the files of a module. Blocks the thread. Returns what is wrong with them, if anything. */
export async function repack({ directory, subdir, stripTop }: RepackJob): Promise<string | undefined> {
  const [archive, files] = [join(directory, 'archive'), join(directory, 'files')];
  try {
    if (existsSync(archive)) await unpack(archive, files);
    const cwd = findRoot(files, subdir, stripTop);
    const onWriteEntry = ({ stat }: WriteEntry) => {
      if (stat) stat.mode = stat.mode & 0o100 ? 0o755 : 0o644; // independent of the umask
    };
    const format = { gzip: true, portable: true, follow: true, noDirRecurse: true, mtime: new Date(0), onWriteEntry };
    const paths = listFiles(cwd).map((path) => path.replace(/^@/, './@')); // `@NAME` would be another archive
    create({ ...format, cwd, file: join(directory, 'package.tar.gz'), sync: true }, paths);
  } catch (error) {
    const { code = '', syscall, message } = error as NodeJS.ErrnoException;
    return syscall ? `${code} in ${syscall}` : message.replaceAll(directory, ''); // names no local path
  } finally {
    rmSync(files, { recursive: true, force: true }); // here, because it may take long
  }
}

/** Returns the top of the package: the only directory if `stripTop` is set, or if the subdirectory is in there. */
function findRoot(directory: string, subdir: string, stripTop: boolean): string {
  const ignored = ['__MACOSX', 'pax_global_header', '.git'];
  const top = readdirSync(directory, { withFileTypes: true }).filter(({ name }) => !ignored.includes(name));
  const only = top.filter((entry) => top.length === 1 && entry.isDirectory()).map(({ name }) => join(directory, name));
  const root = [...(stripTop ? [] : [directory]), ...only].find((root) => existsSync(join(root, subdir)));
  if (!root) throw new Error(`there is no directory ${stripTop ? join('*', subdir) : subdir}`);
  return realpathSync(root);
}

/** Lists the files in a directory and behind its links, sorted. */
function listFiles(root: string): string[] {
  const files: string[] = [];
  const count = createCounter();
  /** @param parents are being listed, so links to them are left out */
  const visit = (path: string, directory: string, parents: string[]) => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const name = join(path, entry.name);
      let place = join(directory, entry.name);
      if (entry.isSymbolicLink())
        place = existsSync(place) ? realpathSync(place) : resolve(directory, readlinkSync(place));
      const inside = relative(root, place).split('/');
      if (inside[0] === '..') throw new Error(`the link ${name} leads out of the module`);
      const stat = statSync(place, { throwIfNoEntry: false });
      if (!stat || inside.includes('.git') || parents.includes(place)) continue;
      count(stat.size);
      if (stat.isDirectory()) visit(name, place, [...parents, place]);
      else if (stat.isFile()) files.push(name);
    }
  };
  visit('', root, [root]);
  if (files.length === 0) throw new Error('there are no files');
  return files.sort();
}
