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

export const LINK = '120000';
const DIRECTORIES = ['040000', '160000'];
/** The limits of Linux. */
const MAX_HOPS = 40;
export const MAX_LINK_BYTES = 4_096;

/**
 * Lists the files that a checkout would have, without writing it. Links count while they stay in it.
 * @param count gets the size of each file, and throws to end the list
 */
export async function listTreeFiles(
  trees: readonly Tree[],
  count: (size: number) => void,
  signal: AbortSignal | undefined,
): Promise<TreeFile[]> {
  const files = new Map<string, TreeFile>();
  /** The names in each directory. The top is the empty path. */
  const names = new Map<string, string[]>([['', []]]);
  const links = new Map<string, string>();
  for (const { path: top, directory, entries } of trees) {
    const own = entries.filter(({ mode, size }) => mode === LINK && size < MAX_LINK_BYTES);
    const targets = await readBlobs(directory, own, signal);
    for (const [index, { path }] of own.entries()) links.set(inside(top, path), targets[index] ?? '');
    for (const { mode, object, size, path: below } of entries) {
      const path = inside(top, below);
      names.get(parentOf(path))?.push(path.slice(path.lastIndexOf('/') + 1));
      if (DIRECTORIES.includes(mode)) names.set(path, []);
      else if (mode !== LINK) files.set(path, { path, size, directory, object });
    }
  }

  /** Returns where a name in a directory leads; undefined for a loop, and for what is outside. */
  const resolve = (directory: string, name: string): string | undefined => {
    let [place, hops] = [directory, 0];
    const steps = [name];
    for (let step = steps.pop(); step !== undefined; step = steps.pop()) {
      if (step === '' || step === '.') continue;
      if (!names.has(place) || (step === '..' && place === '')) return undefined;
      const next = step === '..' ? parentOf(place) : inside(place, step);
      const target = links.get(next);
      if (target === undefined) place = next;
      else if (target.startsWith('/') || ++hops > MAX_HOPS) return undefined;
      else steps.push(...target.split('/').reverse());
    }
    return place;
  };
  const found: TreeFile[] = [];
  /** @param parents are being listed, so links to them are left out */
  const visit = (path: string, directory: string, parents: readonly string[]): void => {
    for (const name of names.get(directory) ?? []) {
      const place = resolve(directory, name);
      const file = place === undefined ? undefined : files.get(place);
      count(file?.size ?? 0);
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
  for (const directory of new Set(files.map((file) => file.directory))) {
    const own = files.filter((file) => file.directory === directory);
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
