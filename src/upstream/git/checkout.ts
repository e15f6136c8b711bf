import { randomUUID } from 'node:crypto';
import { mkdir, realpath } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { LRUCache } from 'lru-cache';
import { LarderError } from '../../common/errors.ts';
import { upTo } from '../../common/remember.ts';
import type { Count } from '../archives/unpack.ts';
import { parseLocation } from '../registry/module-source.ts';
import { readBlobs } from './blobs.ts';
import { MAX_POINTER_BYTES, type Pointer, parsePointer, refOf } from './lfs.ts';
import { findObjects, runGit } from './process.ts';

const MAX_ATTRIBUTES_BYTES = 2 ** 20;
/** The object IDs of `.gitattributes` files that do not mention Git LFS. Most tags of a repository share one file. */
const withoutLfs = new LRUCache<string, true>(upTo(10_000));
const RELATIVE = /^\.\.?\//;

/** A commit in a local repository. */
export interface Revision {
  readonly directory: string;
  readonly commit: string;
  /** Adds these files to the repository unless it has them. */
  requireLargeFiles(pointers: readonly Pointer[]): Promise<void>;
}

/** The files of one repository in a checkout. */
export interface Tree {
  /** The path of this repository in the checkout; empty for the root. */
  readonly path: string;
  readonly directory: string;
  /** A directory comes before its contents. Git LFS pointers are replaced with the files that they point to. */
  readonly entries: readonly Entry[];
  /** Returns the path of a git index file with these entries. The first call creates it in the scratch directory. */
  getIndex(): Promise<string>;
}

interface TreeOptions {
  /** Provides a commit. @param ref undefined for the default branch */
  readonly open: (url: URL, ref: string | undefined, isSubmodule: boolean) => Promise<Revision>;
  /** Is called for each file, and throws to refuse the checkout. */
  readonly count: Count;
  /** Is called with each absolute submodule address, as `.gitmodules` spells it. Throws to refuse the checkout. */
  readonly checkSubmodule?: (address: string, url: URL) => void;
  /** Selects paths of the checkout. It has to select the directories above each of them, too. */
  readonly isWanted?: (path: string) => boolean;
  /** Selects the submodules to fetch, by their paths in the checkout; by default all that are wanted. */
  readonly entersSubmodule?: (path: string) => boolean;
  /** An absolute directory that the caller removes. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

interface Entry {
  readonly mode: string;
  readonly object: string;
  readonly size: number;
  readonly path: string;
}

type Git = (args: string[], input?: string) => Promise<string>;

/** Gathers what a recursive clone with Git LFS needs, without writing its files. Parents precede their submodules. */
export async function readTrees(url: URL, ref: string | undefined, options: TreeOptions, path = ''): Promise<Tree[]> {
  const { open, count, isWanted, scratch, signal } = options;
  const revision = await open(url, ref, path !== '');
  const { directory, commit } = revision;
  const index = join(scratch, randomUUID());
  const git: Git = (args, input = '') => runGit(directory, args, { env: { GIT_INDEX_FILE: index }, input, signal });

  let indexing: Promise<string> | undefined;
  const getIndex = (): Promise<string> => {
    indexing ??= git(['read-tree', commit]).then(() => index);
    return indexing;
  };

  const listed: Entry[] = [];
  const listing = await git(['ls-tree', '-r', '-t', '-l', '-z', commit]);
  for (const [, mode = '', object = '', size, name = ''] of listing.matchAll(/(\d+) \w+ (\w+) +(\S+)\t([^\0]*)\0/gy)) {
    if (isWanted?.(posix.join(path, name)) === false) continue;
    const entry = { mode, object, size: Number(size) || 0, path: name };
    count(entry.size, posix.join(path, name));
    listed.push(entry);
  }
  const hasLargeFiles = await mentionsLfs(directory, listed, signal);
  if (hasLargeFiles) await getIndex();
  const entries = hasLargeFiles ? await replacePointers(git, listed, revision, { count, signal }) : listed;

  const trees: Tree[] = [{ path, directory, entries, getIndex }];
  const isSkipped = (entry: Entry): boolean =>
    entry.mode === '160000' && options.entersSubmodule?.(posix.join(path, entry.path)) === false;
  const entered = entries.filter((entry) => !isSkipped(entry));
  for (const submodule of await listSubmodules(git, commit, entered)) {
    try {
      const place = posix.join(path, submodule.path);
      const source = resolveSubmodule(submodule.address, url);
      if (!RELATIVE.test(submodule.address)) options.checkSubmodule?.(submodule.address, source);
      trees.push(...(await readTrees(source, submodule.object, options, place)));
    } catch (error) {
      if (!(error instanceof LarderError) || error.code === 'STORAGE') throw error;
      throw new LarderError(error.code, `the submodule ${submodule.path}: ${error.message}`, error);
    }
  }
  return trees;
}

/** Whether a path is a directory or below it. The empty path is the top. */
export function isWithin(directory: string, path: string): boolean {
  return directory === '' || path === directory || path.startsWith(`${directory}/`);
}

/** Writes the files of trees into a new directory. */
export async function writeTrees(trees: readonly Tree[], target: string, signal: AbortSignal): Promise<void> {
  await mkdir(target);
  const top = await realpath(target);
  for (const { path, directory, entries, getIndex } of trees) {
    const place = join(top, path);
    if ((await realpath(place)) !== place)
      throw new LarderError('UPSTREAM_INVALID', `the submodule ${path} is behind a link`);
    const env = { GIT_INDEX_FILE: await getIndex(), GIT_WORK_TREE: place };
    const input = entries.flatMap(({ mode, path }) => (mode === '040000' ? [] : `${path}\0`)).join('');
    await runGit(directory, ['checkout-index', '--force', '-z', '--stdin'], { env, input, signal });
  }
}

/**
 * Returns the commit that a ref means in a clone of a bare repository, where branches are also `origin/NAME`, and
 * whether it is known to be the tip of a branch or a tag.
 */
export async function findCommit(
  directory: string,
  ref = 'HEAD',
): Promise<{ commit: string; isTip: boolean } | undefined> {
  const branch = ref.replace(/^(?:refs\/)?(?:remotes\/)?origin\//, 'refs/heads/').replace('refs/heads/HEAD', 'HEAD');
  const names = [ref, branch, 'HEAD', `refs/tags/${ref}`, `refs/heads/${ref}`];
  const [named, inOrigin, ...tips] = await findObjects(
    directory,
    names.map((name) => `${name}^{commit}`),
  );
  const commit = named ?? inOrigin;
  return commit === undefined ? undefined : { commit, isTip: tips.includes(commit) };
}

/** Returns whether the attributes of files may name Git LFS. */
async function mentionsLfs(directory: string, entries: readonly Entry[], signal: AbortSignal): Promise<boolean> {
  const files = entries.filter(({ mode, path }) => mode.startsWith('100') && path.endsWith('.gitattributes'));
  if (files.reduce((bytes, { size }) => bytes + size, 0) > MAX_ATTRIBUTES_BYTES) return true;
  const unknown = files.filter(({ object }) => !withoutLfs.has(object));
  if ((await readBlobs(directory, unknown, signal)).some((text) => text.includes('lfs'))) return true;
  for (const { object } of unknown) withoutLfs.set(object, true);
  return false;
}

/** Puts large files into the index in place of their pointers. Returns the entries with the same change. */
async function replacePointers(
  git: Git,
  entries: Entry[],
  revision: Revision,
  { count, signal }: Pick<TreeOptions, 'count' | 'signal'>,
): Promise<Entry[]> {
  const small = entries.filter(({ mode, size }) => mode.startsWith('100') && size < MAX_POINTER_BYTES);
  const paths = small.map(({ path }) => path).join('\0');
  const fields = (await git(['check-attr', '--cached', '-z', '--stdin', 'filter'], paths)).split('\0');
  const large: (Entry & Pointer)[] = [];
  // The fields are path, attribute and value for each file.
  const filtered = small.filter((_, index) => fields[3 * index + 2] === 'lfs');
  const texts = await readBlobs(revision.directory, filtered, signal);
  for (const [index, entry] of filtered.entries()) {
    const pointer = parsePointer(texts[index] ?? '');
    if (pointer) large.push({ ...entry, ...pointer });
  }
  if (large.length === 0) return entries;
  for (const { size, path } of large) count(size, path);
  await revision.requireLargeFiles(large);
  const blobs = await findObjects(revision.directory, large.map(refOf));
  const lines = large.map(({ mode, path }, index) => `${mode} ${blobs[index]}\t${path}\0`);
  await git(['update-index', '-z', '--index-info'], lines.join(''));
  const replaced = new Map(large.map((entry, index) => [entry.path, { ...entry, object: `${blobs[index]}` }]));
  return entries.map((entry) => replaced.get(entry.path) ?? entry);
}

/** Lists the submodules that `git submodule update --init` fetches. */
async function listSubmodules(git: Git, commit: string, entries: Entry[]): Promise<(Entry & { address: string })[]> {
  const links = new Map(entries.filter(({ mode }) => mode === '160000').map((entry) => [entry.path, entry]));
  if (links.size === 0 || !entries.some(({ path }) => path === '.gitmodules')) return [];
  const text = await git(['config', '--null', '--no-includes', `--blob=${commit}:.gitmodules`, '--list']);
  const settings = new Map(text.split('\0').map((line) => line.split('\n', 2) as [string, string]));
  return [...settings].flatMap(([key, path]) => {
    const read = (name: string): string | undefined => settings.get(key.replace(/path$/, name));
    const [entry, address] = [key.endsWith('.path') && links.get(path), read('url')];
    return entry && address && read('update') !== 'none' ? { ...entry, address } : [];
  });
}

function resolveSubmodule(address: string, parent: URL): URL {
  const absolute = RELATIVE.test(address) ? new URL(address, parent.href.replace(/(?<!\/)\/*$/, '/')).href : address;
  const location = parseLocation(`git::${absolute}`, parent);
  if ('source' in location && 'git' in location.source) return new URL(location.source.git);
  throw new LarderError('UPSTREAM_INVALID', 'its address is not that of a git repository');
}
