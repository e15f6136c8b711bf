import { posix } from 'node:path';
import type { ConfigFile } from './configuration.ts';
import { kindOf } from './file-kinds.ts';

/** The files of one module by their names, among them `tests/NAME` and the states of workspaces. */
export type Directory = ReadonlyMap<string, ConfigFile>;

/** Files among which modules call each other by relative paths. */
export interface Tree {
  /** Of the package; empty for the files of a request. */
  readonly name: string;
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
  private readonly links = new Map<string, string>();

  constructor(
    files: readonly ConfigFile[],
    readonly name = '',
  ) {
    for (const file of files) {
      const path = posix.normalize(file.path);
      if (file.link !== undefined) this.links.set(path, file.link);
      else if (!path.split('/').includes('.terraform')) this.add(path, file); // what an earlier `init` has fetched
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

  find(path: string): ConfigFile | undefined {
    return this.directories.get(posix.dirname(path))?.get(posix.basename(path));
  }

  private add(path: string, file: ConfigFile): void {
    const pattern = kindOf(path) === 'test' ? TEST_NAME : NAME;
    const [, directory = '.', name = ''] = pattern.exec(path) ?? [];
    const files = this.directories.get(directory) ?? new Map();
    this.directories.set(directory, files.set(name, { ...file, path: posix.join(this.name, path) }));
  }
}

/** How far files are looked for above a directory. */
export const MAX_LEVELS = 24;

const TEST_NAME = /^(?:(.*?)\/)??((?:tests\/)?[^/]*)$/s;
const NAME = /^(?:(.*?)\/)??((?:terraform\.tfstate\.d\/[^/]+\/)?[^/]*)$/s;
