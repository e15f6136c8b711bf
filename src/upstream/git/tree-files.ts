import { groupBy } from '../../common/remember.ts';
import { type Count, MAX_PATH_BYTES } from '../archives/unpack.ts';
import { readBlobs } from './blobs.ts';
import type { Tree } from './checkout.ts';

/** A file of a checkout, which has not been read. */
export interface TreeFile {
  readonly path: string;
  /** In bytes. */
  readonly size: number;
  /** The repository that has it. */
  readonly directory: string;
  readonly object: string;
}

const LINK = '120000';
const DIRECTORIES = ['040000', '160000'];
/** How many links Linux follows in one path. */
export const MAX_HOPS = 40;
/** The limit for all symlink targets, counted each time they are followed. A small repository can have 200,000 links. */
const MAX_LINK_BYTES = 2 * 2 ** 20;

/** Returns the target of each link, by its path in the checkout. @throws RangeError past a limit */
export async function readLinks(trees: readonly Tree[], signal: AbortSignal | undefined): Promise<Map<string, string>> {
  const links = new Map<string, string>();
  let bytes = 0;
  for (const { path: top, directory, entries } of trees) {
    const own = entries.filter(({ mode, size }) => mode === LINK && size < MAX_PATH_BYTES);
    for (const { size } of own) bytes += size;
    if (bytes > MAX_LINK_BYTES) throw tooManyLinks();
    const targets = await readBlobs(directory, own, signal);
    for (const [index, { path }] of own.entries()) links.set(inside(top, path), targets[index] ?? '');
  }
  return links;
}

function tooManyLinks(): RangeError {
  return new RangeError('the targets of its links have more than 2 MiB together');
}

/**
 * Lists the files that a checkout would have, without writing it. Follows symlinks that stay inside the checkout.
 * @param count is called for each file, and throws to end the list
 */
export async function listTreeFiles(
  trees: readonly Tree[],
  count: Count,
  signal: AbortSignal | undefined,
): Promise<TreeFile[]> {
  const files = new Map<string, TreeFile>();
  /** The names in each directory. The top is the empty path. */
  const names = new Map<string, string[]>([['', []]]);
  const links = await readLinks(trees, signal);
  for (const { path: top, directory, entries } of trees) {
    for (const { mode, object, size, path: below } of entries) {
      const path = inside(top, below);
      names.get(parentOf(path))?.push(path.slice(path.lastIndexOf('/') + 1));
      if (DIRECTORIES.includes(mode)) names.set(path, []);
      else if (mode !== LINK) files.set(path, { path, size, directory, object });
    }
  }

  let followedBytes = 0;
  /** Resolves a name in a directory through symlinks; undefined for a loop, or for a path outside the checkout. */
  const resolve = (directory: string, name: string): string | undefined => {
    let [place, hops] = [directory, 0];
    const steps = [name];
    for (let step = steps.pop(); step !== undefined; step = steps.pop()) {
      if (step === '' || step === '.') continue;
      if (!names.has(place) || (step === '..' && place === '')) return undefined;
      const next = step === '..' ? parentOf(place) : inside(place, step);
      const target = links.get(next);
      followedBytes += target?.length ?? 0;
      if (followedBytes > MAX_LINK_BYTES) throw tooManyLinks();
      if (target === undefined) place = next;
      else if (target.startsWith('/') || ++hops > MAX_HOPS) return undefined;
      else steps.push(...target.split('/').reverse());
    }
    return place;
  };
  const found: TreeFile[] = [];
  /** @param parents the directories that are being listed. Links to them are skipped, because they would loop */
  const visit = (path: string, directory: string, parents: readonly string[]): void => {
    for (const name of names.get(directory) ?? []) {
      const place = resolve(directory, name);
      const file = place === undefined ? undefined : files.get(place);
      count(file?.size ?? 0, inside(path, name));
      if (file) found.push({ ...file, path: inside(path, name) });
      else if (place !== undefined && !parents.includes(place)) visit(inside(path, name), place, [...parents, place]);
    }
  };
  visit('', '', ['']);
  return found;
}

/** Reads files, with one run of git for each repository. */
export async function readTreeFiles(
  files: readonly TreeFile[],
  signal: AbortSignal | undefined,
): Promise<{ path: string; text: string }[]> {
  const read = [];
  for (const [directory, own] of groupBy(files, (file) => file.directory)) {
    const texts = await readBlobs(directory, own, signal);
    read.push(own.map(({ path }, index) => ({ path, text: texts[index] ?? '' })));
  }
  return read.flat();
}

function inside(directory: string, name: string): string {
  return directory === '' ? name : `${directory}/${name}`;
}

/** Returns an empty text for a file at the top. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}
