import { existsSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { create, type WriteEntry } from 'tar';
import { createCounter, type Limits, listWay, unpack } from './unpack.ts';

/** Where a module is among the files that were fetched. */
export interface Layout {
  /** A directory that they must have. */
  readonly subdir: string;
  readonly stripTop: boolean;
  /** Whether to pack that directory alone. */
  readonly onlySubdir?: boolean;
  /** The only directories and files to pack, each with its path. Links in them may lead to other files. */
  readonly only?: readonly string[] | undefined;
}

/** Plain data, for a worker thread. */
export interface RepackJob extends Layout {
  /** Holds `archive` or the directory `files`, and gets `package.tar.gz`. */
  readonly directory: string;
  readonly limits: Limits;
}

/** What is wrong with the files, or else the names of those that the package lacks. */
export type RepackResult = { readonly problem: string } | { readonly leftOut: string[] };

/** Packs the files of a module: without links and `.git`, and with the same bytes each time. Blocks the thread. */
export async function repack({ directory, limits, ...layout }: RepackJob): Promise<RepackResult> {
  const [archive, files] = [join(directory, 'archive'), join(directory, 'files')];
  try {
    if (!existsSync(files)) await unpack(archive, files, limits);
    const root = findRoot(files, layout);
    const cwd = layout.onlySubdir ? resolveInside(root, join(root, layout.subdir)) : root;
    if (!cwd) throw new Error(`there is no directory ${layout.subdir}`);
    const onWriteEntry = ({ stat }: WriteEntry): void => {
      if (stat) stat.mode = stat.mode & 0o100 ? 0o755 : 0o644; // independent of the umask
    };
    const format = { gzip: true, portable: true, follow: true, noDirRecurse: true, mtime: new Date(0), onWriteEntry };
    const { names, leftOut } = listFiles(root, cwd, limits, layout.only);
    const paths = names.map((name) => name.replace(/^@/, './@')); // `@NAME` would be another archive
    // Without `preservePaths`, `a:b.md` would be taken for a path on a drive of Windows, and become `b.md`.
    create({ ...format, cwd, file: join(directory, 'package.tar.gz'), sync: true, preservePaths: true }, paths);
    return { leftOut };
  } catch (error) {
    const { code = '', syscall, message } = error as NodeJS.ErrnoException;
    return { problem: syscall ? `${code} in ${syscall}` : message.replaceAll(directory, '') }; // names no local path
  } finally {
    rmSync(files, { recursive: true, force: true }); // here, because it may take long
  }
}

/** Returns the top of the package: the only directory if `stripTop` is set, or if the subdirectory is in there. */
function findRoot(directory: string, { subdir, stripTop }: Layout): string {
  const ignored = ['__MACOSX', 'pax_global_header', '.git'];
  const top = readdirSync(directory, { withFileTypes: true }).filter(({ name }) => !ignored.includes(name));
  const only = top.filter((entry) => top.length === 1 && entry.isDirectory()).map(({ name }) => join(directory, name));
  const roots = [...(stripTop ? [] : [directory]), ...only].map((root) => realpathSync.native(root));
  const root = roots.find((root) => resolveInside(root, join(root, subdir)));
  if (!root) throw new Error(`there is no directory ${stripTop ? join('*', subdir) : subdir}`);
  return root;
}

/** Lists the files and empty directories in `top` and behind its links, sorted. Links count while they stay in `root`. */
function listFiles(
  root: string,
  top: string,
  limits: Limits,
  only: Layout['only'],
): { names: string[]; leftOut: string[] } {
  const names: string[] = [];
  const leftOut: string[] = [];
  const count = createCounter(limits);
  const isSelected = select(only ?? ['']);
  /** @param parents are being listed, so links to them are left out */
  const visit = (path: string, directory: string, parents: string[]): void => {
    const before = names.length;
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const [name, own] = [join(path, entry.name), join(directory, entry.name)];
      if (entry.name === '.git' || !isSelected(name)) continue;
      const place = entry.isSymbolicLink() ? resolveInside(root, own) : own;
      const stat = place === undefined ? undefined : statSync(place);
      count(stat?.isFile() ? stat.size : 0, name);
      if (!place || parents.includes(place)) leftOut.push(name);
      else if (stat?.isDirectory()) visit(name, place, [...parents, place]);
      else names.push(name);
    }
    if (path && names.length === before) names.push(path);
  };
  visit('', top, [root, top]);
  if (names.length === 0) throw new Error('there are no files');
  return { names: names.sort(), leftOut };
}

/** Returns a test for whether a path is in one of the wanted paths, or above one. The empty path is the top. */
function select(paths: readonly string[]): (path: string) => boolean {
  const [wanted, ways] = [new Set(paths), new Set(paths.flatMap(listWay))];
  return (path) => ways.has(path) || listWay(path).some((place) => wanted.has(place));
}

/** Follows the links in a path. Returns undefined when they lead nowhere, into `.git` or out of the root. */
function resolveInside(root: string, path: string): string | undefined {
  if (!existsSync(path)) return undefined;
  const place = realpathSync.native(path); // Node's own takes `link/..` for `.`, unlike the system
  const parts = relative(root, place).split('/');
  return parts[0] === '..' || parts.includes('.git') ? undefined : place;
}
