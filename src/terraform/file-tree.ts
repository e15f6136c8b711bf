import { posix } from 'node:path';
import { kindOf } from './file-kinds.ts';
import type { ConfigFile } from './input.ts';

/** The files of one module by their names, among them `tests/NAME` and the states of workspaces. */
export type Directory = ReadonlyMap<string, ConfigFile>;

/** Files among which modules call each other by relative paths. */
export interface Tree {
  /** The name of the module package; empty for the files of a request. */
  readonly name: string;
  /** Whether the client keeps only one directory of the package, so that `resolve` throws for a path that leaves it. */
  readonly isPartOfPackage?: boolean | undefined;
  filesIn(directory: string): Directory;
  /** Returns where a relative path leads from a directory. */
  resolve(directory: string, path: string): string;
}

/** Where a module is. */
export interface Place {
  readonly tree: Tree;
  readonly directory: string;
}

/** The files of a request or of a package. The paths of the latter begin with its name, for messages. */
export class FileTree implements Tree {
  readonly directories = new Map<string, Map<string, ConfigFile>>();
  /** The lazy `values` of the units and stacks that a Terragrunt stack generates, by directory. */
  readonly values = new Map<string, unknown>();
  private readonly links = new Map<string, string>();
  /** The directories that have files, and all above them. */
  private readonly paths = new Set<string>();

  constructor(
    files: readonly ConfigFile[],
    readonly name = '',
  ) {
    for (const file of files) {
      const path = posix.normalize(file.path);
      if (file.link !== undefined) this.links.set(path, file.link);
      else if (!path.split('/').includes('.terraform')) this.add(path, file); // skips what an earlier `init` has fetched
    }
  }

  filesIn(directory: string): Directory {
    return this.directories.get(directory) ?? new Map();
  }

  resolve(directory: string, path: string): string {
    const parts = posix.join(directory, path.replaceAll('\\', '/')).split('/');
    let resolved = parts[0] === '' ? '/' : '.';
    for (const part of parts) {
      const next = posix.join(resolved, part);
      resolved = this.links.get(next) ?? next;
    }
    return resolved;
  }

  /** Finds a file in a directory, or else in the nearest one above it. */
  findNearest(directory: string, name: string): ConfigFile | undefined {
    for (let level = 0; level < MAX_LEVELS; level += 1) {
      const found = this.find(posix.join(directory, '../'.repeat(level), name));
      if (found) return found;
    }
  }

  /** Like `findNearest`, but also finds a directory. Returns its path. */
  findNearestPath(directory: string, name: string): string | undefined {
    for (let level = 0; level < MAX_LEVELS; level += 1) {
      const path = this.resolve(directory, `./${'../'.repeat(level)}${name}`);
      if (this.find(path) || this.paths.has(path)) return path;
    }
  }

  /** Lays the files in and below a directory of a tree over a directory of this one. Returns the copies. */
  copy(from: FileTree, source: string, target: string): ConfigFile[] {
    const isBelow = (path: string): boolean =>
      source === '.' ? !/^(?:\/|\.\.(?:\/|$))/.test(path) : path === source || path.startsWith(`${source}/`);
    const moved = (path: string): string => posix.join(target, source === '.' ? path : path.slice(source.length));
    for (const [path, link] of [...from.links]) if (isBelow(path)) this.links.set(moved(path), link);
    const copies = [...from.directories]
      .filter(([directory]) => isBelow(directory))
      .flatMap(([directory, files]) =>
        [...files].map(([name, file]) => ({ origin: file.path, ...file, path: posix.join(moved(directory), name) })),
      );
    return copies.map((file) => this.add(file.path, file));
  }

  find(path: string): ConfigFile | undefined {
    return this.directories.get(posix.dirname(path))?.get(posix.basename(path));
  }

  private add(path: string, file: ConfigFile): ConfigFile {
    const pattern = kindOf(path) === 'test' ? TEST_NAME : NAME;
    const [, directory = '.', name = ''] = pattern.exec(path) ?? [];
    const files = this.directories.get(directory) ?? new Map();
    const added = { ...file, path: posix.join(this.name, path) };
    this.directories.set(directory, files.set(name, added));
    for (let above = directory; !this.paths.has(above); above = posix.dirname(above)) this.paths.add(above);
    return added;
  }
}

/** How far files are looked for above a directory. */
export const MAX_LEVELS = 24;

const TEST_NAME = /^(?:(.*?)\/)??((?:tests\/)?[^/]*)$/s;
const NAME = /^(?:(.*?)\/)??((?:terraform\.tfstate\.d\/[^/]+\/)?[^/]*)$/s;
