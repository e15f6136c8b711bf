import { posix } from 'node:path';
import { remember } from '../../../common/remember.ts';
import { kindOf } from '../../../terraform/file-kinds.ts';
import type { Workspace } from '../../../upstream/archives/module-packer.ts';
import { type Count, createCounter, listWay } from '../../../upstream/archives/unpack.ts';
import { isWithin, type Revision, readTrees, type Tree } from '../../../upstream/git/checkout.ts';
import { parsePointer } from '../../../upstream/git/lfs.ts';
import {
  listTreeFiles,
  MAX_HOPS,
  parentOf,
  readLinks,
  readTreeFiles,
  type TreeFile,
} from '../../../upstream/git/tree-files.ts';

const SUBMODULE = '160000';
/** The size limit for all configuration files of one directory together. */
const MAX_BYTES = 64 * 2 ** 20;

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

type PathFilter = (path: string) => boolean;

/** A request to check out a path. */
interface Wish {
  readonly path: string;
  readonly extent: Extent;
  /** How many links have led to the path. */
  readonly hops: number;
}

/**
 * Some paths of a commit, with what the links on their way lead to. Nothing is written. The commit is listed once, and
 * again for each submodule that is reached, so the work for a path does not grow with the paths before it.
 */
export class PartialCheckout {
  private readonly extents = new Map<string, Set<Extent>>();
  /** The wanted paths and all directories above them. */
  private readonly ways = new Set<string>(['']);
  private readonly revisions = new Map<string, Promise<Revision>>();
  /** The paths of the submodules that have been reached. */
  private readonly submodules = new Set<string>();
  /** All that the commit and these submodules have, whether it is wanted or not. */
  private entries = new Map<string, TreeFile & { readonly mode: string }>();
  /** The paths directly in each directory. */
  private children = new Map<string, string[]>();
  private links: ReadonlyMap<string, string> = new Map();
  /** Counts listed files, because links can give one directory countless paths. */
  private readonly count: Count;

  private constructor(
    private readonly commit: Commit,
    private readonly workspace: Workspace,
  ) {
    this.count = createCounter(workspace.limits);
  }

  static async open(commit: Commit, workspace: Workspace): Promise<PartialCheckout> {
    const checkout = new PartialCheckout(commit, workspace);
    await checkout.listCommit();
    return checkout;
  }

  /** @throws RangeError past a limit */
  async add(path: string, extent: Extent): Promise<void> {
    let wishes: Wish[] = [{ path, extent, hops: 0 }];
    while (wishes.length > 0) {
      const added = wishes.filter((wish) => wish.hops <= MAX_HOPS && this.note(wish));
      while (this.reachSubmodules(added)) await this.listCommit();
      wishes = added.flatMap((wish) => this.followLinks(wish));
    }
  }

  /** Whether an added path is a file or a non-empty directory. */
  has(path: string): boolean {
    const place = this.resolve(path);
    return place !== undefined && (this.children.has(place) || this.findFile(path) !== undefined);
  }

  /** Lists a directory and the directories below it, also those behind links. @throws RangeError past a limit */
  listDirectories(directory: string, parents: readonly string[] = []): string[] {
    const place = this.resolve(directory);
    if (place === undefined || !this.children.has(place) || parents.includes(place)) return [];
    this.count(0, directory);
    return [directory, ...this.list(directory).flatMap((path) => this.listDirectories(path, [...parents, place]))];
  }

  /** Lists the paths directly in a directory, which may be behind a link. */
  private list(directory: string): string[] {
    const place = this.resolve(directory);
    const children = (place !== undefined && this.children.get(place)) || [];
    return children.map((child) => joinPath(directory, posix.basename(child)));
  }

  /** Lists the configuration files of a directory, also those behind links. @throws RangeError past a limit */
  listConfiguration(directory: string): TreeFile[] {
    this.count(0, directory);
    return this.list(directory).flatMap((path) => (kindOf(path) === 'module' && this.findFile(path)) || []);
  }

  /** Returns the texts of the configuration files of a directory. @throws RangeError past a limit */
  async readFiles(listed: readonly TreeFile[]): Promise<{ path: string; text: string }[]> {
    const { limits, signal } = this.workspace;
    requireReadable(listed);
    const files = await readTreeFiles(listed, signal);
    if (!files.some(({ text }) => parsePointer(text))) return files;
    // Only the trees of the checkout have the files of Git LFS in place of their pointers.
    const paths = new Set(listed.map(({ path }) => path));
    const all = await listTreeFiles(await this.readTrees(), createCounter(limits), signal);
    const large = all.filter(({ path }) => paths.has(path));
    requireReadable(large);
    return readTreeFiles(large, signal);
  }

  /** Returns all that has been added. @throws RangeError past a limit */
  readTrees(): Promise<Tree[]> {
    return this.read((path) => this.isWanted(path), createCounter(this.workspace.limits));
  }

  private findFile(path: string): TreeFile | undefined {
    const entry = this.entries.get(this.resolve(path) ?? '');
    return entry?.mode.startsWith('100') ? { ...entry, path } : undefined;
  }

  /** Follows the links in a path. Returns undefined when they lead to nothing that is checked out. */
  private resolve(path: string, hops = 0): string | undefined {
    const link = listWay(path).find((place) => this.links.has(place));
    if (link === undefined) return this.isWanted(path) ? path : undefined;
    const target = this.findTarget(link, path.slice(link.length));
    return target === undefined || hops >= MAX_HOPS ? undefined : this.resolve(target, hops + 1);
  }

  /** Records that a path is wanted with an extent. Returns false if that was already recorded. */
  private note({ path, extent }: Wish): boolean {
    const extents = remember(this.extents, path, () => new Set());
    if (extents.has(extent)) return false;
    extents.add(extent);
    for (const place of listWay(path)) this.ways.add(place);
    return true;
  }

  /** Records the submodules above and inside the wanted paths. Returns whether one of them is new. */
  private reachSubmodules(wishes: readonly Wish[]): boolean {
    const before = this.submodules.size;
    for (const { path, extent } of wishes) {
      const below = extent === 'directory' || extent === 'all' ? this.listBelow(path) : [];
      for (const place of [...listWay(path), ...below])
        if (this.entries.get(place)?.mode === SUBMODULE) this.submodules.add(place);
    }
    return this.submodules.size > before;
  }

  /** Lists all paths below a directory, and follows no link. */
  private listBelow(directory: string): string[] {
    const paths = [...(this.children.get(directory) ?? [])];
    for (const path of paths) for (const child of this.children.get(path) ?? []) paths.push(child);
    return paths;
  }

  /** Fetches no submodule that has not been reached, and no file of Git LFS. */
  private async listCommit(): Promise<void> {
    const trees = await this.read(
      (path) => !path.endsWith('.gitattributes'),
      () => {}, // the limits hold for what is checked out
      (path) => this.submodules.has(path),
    );
    [this.entries, this.children] = [new Map(), new Map()];
    for (const { path: top, directory, entries } of trees) {
      for (const entry of entries) {
        const path = top === '' ? entry.path : `${top}/${entry.path}`;
        this.entries.set(path, { ...entry, path, directory });
        remember(this.children, parentOf(path), () => []).push(path);
      }
    }
    this.links = await readLinks(trees, this.workspace.signal);
  }

  private read(isWanted: PathFilter, count: Count, entersSubmodule: PathFilter = isWanted): Promise<Tree[]> {
    const { url, revision, openSubmodule } = this.commit;
    const { scratch, signal } = this.workspace;
    const open = async (url: URL, ref: string | undefined, isSubmodule: boolean): Promise<Revision> =>
      isSubmodule ? remember(this.revisions, `${url} ${ref}`, () => openSubmodule(url, ref)) : revision;
    return readTrees(url, revision.commit, { open, isWanted, entersSubmodule, count, scratch, signal });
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

  /** Returns the link targets that a wanted path needs. The packer omits links whose targets are not checked out. */
  private followLinks({ path, extent, hops }: Wish): Wish[] {
    const follow = (link: string, rest: string, extent: Extent): Wish[] => {
      const target = this.findTarget(link, rest);
      return target === undefined ? [] : [{ path: target, extent, hops: hops + 1 }];
    };
    const onWay = listWay(path).find((place) => this.links.has(place));
    if (onWay !== undefined) return follow(onWay, path.slice(onWay.length), extent);
    if (extent === 'file') return [];
    const isLink = (place: string): boolean => this.links.has(place);
    if (extent === 'all')
      return this.listBelow(path)
        .filter(isLink)
        .flatMap((link) => follow(link, '', 'all'));
    const direct = (this.children.get(path) ?? []).filter((place) => isLink(place) && !holdsValues(place));
    return direct.flatMap((link) => follow(link, '', 'file')).filter((wish) => !holdsValues(wish.path));
  }

  /** @param rest what follows the link in a path */
  private findTarget(link: string, rest: string): string | undefined {
    const text = this.links.get(link) ?? '';
    const target = joinPath(link, '..', text, rest);
    // A link to one of its own parent directories is a cycle, and would pull in everything beside the module.
    return text.startsWith('/') || isWithin('..', target) || isWithin(target, link) ? undefined : target;
  }
}

function requireReadable(files: readonly TreeFile[]): void {
  if (files.reduce((bytes, { size }) => bytes + size, 0) > MAX_BYTES)
    throw new RangeError('the configuration files of one directory have more than 64 MiB');
}

/** Joins and normalizes paths of a commit. The top is the empty path. */
export function joinPath(...parts: string[]): string {
  return posix.join(...parts).replace(/^\.\/?$|\/$/, '');
}

/** Variable files and states belong to a deployment, and hidden files to tools. A called module reads none of them. */
function holdsValues(path: string): boolean {
  return ['variables', 'state'].includes(`${kindOf(path)}`) || posix.basename(path).startsWith('.');
}
