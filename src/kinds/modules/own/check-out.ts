import { join, posix } from 'node:path';
import { explain, hasCode } from '../../../errors.ts';
import { remember } from '../../../remember.ts';
import { readModule } from '../../../terraform/configuration.ts';
import { kindOf } from '../../../terraform/file-kinds.ts';
import { CLI_NAMES, problemOf } from '../../../terraform/input.ts';
import { Parser, type Workers } from '../../../terraform/parser.ts';
import { isLocal } from '../../../terraform/sources.ts';
import { readBlobs } from '../../../upstream/git/blobs.ts';
import { isWithin, type Revision, readTrees, type Tree, writeTrees } from '../../../upstream/git/checkout.ts';
import {
  LINK,
  listTreeFiles,
  MAX_LINK_BYTES,
  parentOf,
  readTreeFiles,
  type TreeFile,
} from '../../../upstream/git/tree-files.ts';
import type { Workspace } from '../../../upstream/module-packer.ts';
import type { Layout } from '../../../upstream/repack.ts';
import { createCounter } from '../../../upstream/unpack.ts';

/** Clients do not install what is in these, so their calls add nothing to a package. */
const NOT_INSTALLED = /(?:^|\/)(?:examples?|tests?|\.[^/]+)(?:\/|$)/;
/** Of the configuration files in one directory. */
const MAX_BYTES = 64 * 2 ** 20;

interface Source {
  readonly url: URL;
  readonly revision: Revision;
  /** Of the module; empty for the whole repository. */
  readonly directory: string;
  readonly openSubmodule: (url: URL, ref: string | undefined) => Promise<Revision>;
  readonly workers: Workers;
}

/**
 * Writes the files of an own module for `Packer.pack`: its directory, and all directories that its relative calls reach.
 * They keep their paths, so that the calls work. Nothing else of a monorepo is read, not even its submodules.
 * @throws RangeError for a module that clients could not use
 */
export async function checkOutModule(source: Source, workspace: Workspace): Promise<Layout> {
  const checkout = new PartialCheckout(source, workspace);
  const { directory } = source;
  await checkout.add(directory);
  const only = directory === '' ? undefined : await followCalls(checkout, source, workspace.signal);
  await writeTrees(checkout.trees, join(workspace.scratch, 'files'), workspace.signal);
  return { subdir: directory, stripTop: false, only };
}

/** Adds what a module calls to the checkout. Returns the directories of the module and of all that it calls. */
async function followCalls(checkout: PartialCheckout, source: Source, signal: AbortSignal): Promise<string[]> {
  const parser = new Parser(source.workers, signal);
  const reached = new Set<string>();
  /**
   * @param isNeeded false for a nested module that the module itself does not call. A fault in it does not fail the
   * package, and a client that names it as a subdirectory gets the CLI's own error.
   */
  const visit = async (directory: string, isNeeded: boolean): Promise<void> => {
    if (reached.has(directory)) return;
    reached.add(directory);
    const report = (problem: string): void => {
      if (isNeeded) throw new RangeError(problem);
    };
    for (const { file, target } of await readCalls(await checkout.listModuleFiles(directory), parser, signal, report)) {
      const called = posix.join(directory, target.replaceAll('\\', '/')).replace(/^\.\/?$|\/$/, '');
      const call = `${file} calls ${JSON.stringify(target)}`;
      if (isWithin('..', called)) report(`${call}, which is outside the repository`);
      else if (!(await checkout.add(called))) report(`${call}, which the commit does not have`);
      else await visit(called, isNeeded);
    }
  };
  const { directory } = source;
  await visit(directory, true);
  for (const inner of await checkout.listModuleDirectories(directory))
    if (!NOT_INSTALLED.test(inner.slice(directory.length))) await visit(inner, false);
  return [...reached];
}

/** Lists the relative calls in the files of one directory, as either CLI reads them. */
async function readCalls(
  listed: readonly TreeFile[],
  parser: Parser,
  signal: AbortSignal,
  report: (problem: string) => void,
): Promise<{ file: string; target: string }[]> {
  if (listed.reduce((bytes, { size }) => bytes + size, 0) > MAX_BYTES)
    throw new RangeError('the configuration files of one directory have more than 64 MiB');
  const files = await readTreeFiles(listed, signal);
  for (const file of files) {
    await parser.parseFile(file).catch((error) => {
      // A package is kept for good, so a parser that is only past a limit must not make it smaller.
      if (hasCode(error, 'INVALID_REQUEST') || signal.aborted) throw new RangeError(`${file.path}: ${explain(error)}`);
      const { line, message } = problemOf(file.path, error);
      report(`${file.path}${line ? `:${line}` : ''}: ${message}`);
    });
  }
  const byName = new Map(files.map((file) => [posix.basename(file.path), file]));
  const read = await Promise.all(CLI_NAMES.map((cli) => readModule(byName, { cli, tests: false, parser })));
  const calls = read.flatMap(({ modules }) => modules).filter(({ source }) => isLocal(source));
  return calls.map(({ file, source }) => ({ file, target: source }));
}

/** Some paths of a commit, with what their links lead to. Nothing is written. */
class PartialCheckout {
  trees: readonly Tree[] = [];
  private readonly paths = new Set<string>();
  private readonly submodules = new Map<string, Promise<Revision>>();
  private files: Promise<TreeFile[]> | undefined;

  constructor(
    private readonly source: Source,
    private readonly workspace: Workspace,
  ) {}

  /** Returns whether the commit has files in the directory. */
  async add(directory: string): Promise<boolean> {
    for (let wanted = [directory]; wanted.some((path) => !this.has(path)); wanted = await this.listLinkTargets()) {
      for (const path of wanted) this.paths.add(path);
      this.trees = await this.readTrees();
      this.files = undefined;
    }
    return directory === '' || (await this.listFiles()).some(({ path }) => path.startsWith(`${directory}/`));
  }

  async listModuleFiles(directory: string): Promise<TreeFile[]> {
    return (await this.listFiles()).filter(({ path }) => parentOf(path) === directory && kindOf(path) === 'module');
  }

  /** Lists the directories with configuration files, from one directory down. */
  async listModuleDirectories(top: string): Promise<Set<string>> {
    const files = (await this.listFiles()).filter(({ path }) => isWithin(top, path) && kindOf(path) === 'module');
    return new Set(files.map(({ path }) => parentOf(path)));
  }

  private has(path: string): boolean {
    return [...this.paths].some((added) => isWithin(added, path));
  }

  private readTrees(): Promise<Tree[]> {
    const { url, revision, openSubmodule } = this.source;
    const { scratch, limits, signal } = this.workspace;
    const open = async (url: URL, ref: string | undefined, isSubmodule: boolean): Promise<Revision> =>
      isSubmodule ? remember(this.submodules, `${url} ${ref}`, () => openSubmodule(url, ref)) : revision;
    const only = this.paths.has('') ? undefined : [...this.paths];
    return readTrees(url, revision.commit, { open, only, count: createCounter(limits), scratch, signal });
  }

  private listFiles(): Promise<TreeFile[]> {
    this.files ??= listTreeFiles(this.trees, createCounter(this.workspace.limits), this.workspace.signal);
    return this.files;
  }

  /** Leaves out links that lead out of the repository. The packer drops those. */
  private async listLinkTargets(): Promise<string[]> {
    const targets: string[] = [];
    for (const { path: top, directory, entries } of this.trees) {
      const links = entries.filter(({ mode, size }) => mode === LINK && size < MAX_LINK_BYTES);
      const texts = await readBlobs(directory, links, this.workspace.signal);
      for (const [index, { path }] of links.entries()) {
        const text = texts[index] ?? '';
        const target = posix.join(top, path, '..', text).replace(/^\.\/?$|\/$/, '');
        if (!text.startsWith('/') && !isWithin('..', target)) targets.push(target);
      }
    }
    return targets;
  }
}
