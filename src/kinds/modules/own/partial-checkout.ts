import { posix } from 'node:path';
import { remember } from '../../../remember.ts';
import { kindOf } from '../../../terraform/file-kinds.ts';
import { isWithin, type Revision, readTrees, type Tree } from '../../../upstream/git/checkout.ts';
import { listTreeFiles, MAX_HOPS, parentOf, readLinks, type TreeFile } from '../../../upstream/git/tree-files.ts';
import type { Workspace } from '../../../upstream/module-packer.ts';
import { createCounter } from '../../../upstream/unpack.ts';

export interface Commit {
  readonly url: URL;
  readonly revision: Revision;
  readonly openSubmodule: (url: URL, ref: string | undefined) => Promise<Revision>;
}

/**
 * How much of a path is checked out:
 * - `file`: the file or link itself; nothing of a directory
 * - `configuration`: the configuration files of a directory, without its subdirectories
 * - `directory`: all that is in it. Of its links, only those to files, directly in it, are followed
 * - `all`: all that is in it, and all that its links lead to
 */
export type Extent = 'file' | 'configuration' | 'directory' | 'all';

/** A path that has to be checked out. */
interface Wish {
  readonly path: string;
  readonly extent: Extent;
  /** How many links have led to the path. */
  readonly hops: number;
}

/** Some paths of a commit, with what the links on their way lead to. Nothing is written. */
export class PartialCheckout {
  trees: readonly Tree[] = [];
  private readonly extents = new Map<string, Set<Extent>>();
  /** The wanted paths and all directories above them. */
  private readonly ways = new Set<string>(['']);
  private readonly submodules = new Map<string, Promise<Revision>>();
  private links: ReadonlyMap<string, string> = new Map();
  private files: Promise<TreeFile[]> | undefined;

  constructor(
    private readonly commit: Commit,
    private readonly workspace: Workspace,
  ) {}

  /** @throws RangeError past a limit */
  async add(paths: readonly string[], extent: Extent): Promise<void> {
    let wishes: Wish[] = paths.map((path) => ({ path, extent, hops: 0 }));
    while (wishes.length > 0) {
      const isCheckedOut = wishes.every(({ path }) => this.isInWholeDirectory(path));
      const added = wishes.filter((wish) => wish.hops <= MAX_HOPS && this.note(wish));
      if (added.length > 0 && !isCheckedOut) await this.read();
      wishes = added.flatMap((wish) => this.followLinks(wish));
    }
  }

  /** Lists the files in a directory and below it, also those behind links. */
  async listFiles(directory: string): Promise<TreeFile[]> {
    this.files ??= listTreeFiles(this.trees, createCounter(this.workspace.limits), this.workspace.signal);
    return (await this.files).filter(({ path }) => path !== directory && isWithin(directory, path));
  }

  /** Returns whether the wish is new. */
  private note({ path, extent }: Wish): boolean {
    const extents = remember(this.extents, path, () => new Set());
    if (extents.has(extent)) return false;
    extents.add(extent);
    for (const place of listWay(path)) this.ways.add(place);
    return true;
  }

  private async read(): Promise<void> {
    const { url, revision, openSubmodule } = this.commit;
    const { scratch, limits, signal } = this.workspace;
    const open = async (url: URL, ref: string | undefined, isSubmodule: boolean): Promise<Revision> =>
      isSubmodule ? remember(this.submodules, `${url} ${ref}`, () => openSubmodule(url, ref)) : revision;
    const isWanted = (path: string): boolean => this.isWanted(path);
    this.trees = await readTrees(url, revision.commit, {
      open,
      isWanted,
      count: createCounter(limits),
      scratch,
      signal,
    });
    this.links = await readLinks(this.trees, signal);
    this.files = undefined;
  }

  /** Also wants the files that describe Git LFS and submodules in the directories above the wanted paths. */
  private isWanted(path: string): boolean {
    if (this.ways.has(path) || this.isInWholeDirectory(path)) return true;
    if (/(?:^|\/)\.git(?:attributes|modules)$/.test(path)) return this.ways.has(parentOf(path));
    return this.extents.get(parentOf(path))?.has('configuration') === true && kindOf(path) === 'module';
  }

  private isInWholeDirectory(path: string): boolean {
    return listWay(path).some(
      (place) => this.extents.get(place)?.has('directory') || this.extents.get(place)?.has('all'),
    );
  }

  /** Returns what else a wish needs because of links. The packer leaves out the links whose targets are not checked out. */
  private followLinks({ path, extent, hops }: Wish): Wish[] {
    const follow = (link: string, rest: string, extent: Extent): Wish[] => {
      const text = this.links.get(link) ?? '';
      const target = joinPath(link, '..', text, rest);
      // A link to a directory above itself is a circle, and would take in everything beside the module.
      const isUseless = text.startsWith('/') || isWithin('..', target) || isWithin(target, link);
      return isUseless ? [] : [{ path: target, extent, hops: hops + 1 }];
    };
    const onWay = listWay(path).find((place) => this.links.has(place));
    if (onWay !== undefined) return follow(onWay, path.slice(onWay.length), extent);
    if (extent === 'file') return [];
    const inside = [...this.links.keys()].filter((link) => isWithin(path, link));
    if (extent === 'all') return inside.flatMap((link) => follow(link, '', 'all'));
    const direct = inside.filter((link) => parentOf(link) === path && !holdsValues(link));
    return direct.flatMap((link) => follow(link, '', 'file')).filter((wish) => !holdsValues(wish.path));
  }
}

/** Joins and normalizes paths of a commit. The top is the empty path. */
export function joinPath(...parts: string[]): string {
  return posix.join(...parts).replace(/^\.\/?$|\/$/, '');
}

/** Lists the top, the directories down to a path, and the path itself. */
function listWay(path: string): string[] {
  const way = [''];
  for (let slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1)) way.push(path.slice(0, slash));
  return [...way, path];
}

/** Variable files and states belong to a deployment, and hidden files to tools. A called module reads none of them. */
function holdsValues(path: string): boolean {
  return ['variables', 'state'].includes(`${kindOf(path)}`) || posix.basename(path).startsWith('.');
}
