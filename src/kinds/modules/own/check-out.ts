import { join, posix } from 'node:path';
import { explain, hasCode } from '../../../common/errors.ts';
import { readModule } from '../../../terraform/configuration.ts';
import { CLI_NAMES, type ConfigFile, problemOf } from '../../../terraform/input.ts';
import { findNamedPaths, type NamedPath } from '../../../terraform/modules/module-paths.ts';
import { isLocal } from '../../../terraform/sources.ts';
import { Parser, type Workers } from '../../../terraform/syntax/parser.ts';
import type { Workspace } from '../../../upstream/archives/module-packer.ts';
import type { Layout } from '../../../upstream/archives/repack.ts';
import { listWay } from '../../../upstream/archives/unpack.ts';
import { isWithin, writeTrees } from '../../../upstream/git/checkout.ts';
import { describeOmissions, type Omission, type Reason, writeOmissions } from './omissions.ts';
import { type Commit, joinPath, PartialCheckout } from './partial-checkout.ts';

/** The nested modules that clients may name as a subdirectory. Any other may be an example or a test, whatever its name. */
const NESTED_MODULE = /^\/modules\//;
const NOT_INSTALLED = /\/(?:examples?|tests?|\.[^/]+)(?:\/|$)/;

interface Source extends Commit {
  /** The module's directory; empty for the whole repository. */
  readonly directory: string;
  /** The setting `include`: further paths for the package. */
  readonly include: readonly string[];
  readonly workers: Workers;
  /** Logs a warning about the package. */
  readonly warn: (message: string, fields: Record<string, string[]>) => void;
}

/** What the configuration files of one directory refer to. */
interface References {
  readonly calls: readonly { readonly file: string; readonly source: string }[];
  readonly paths: readonly (NamedPath & { readonly file: string })[];
}

/**
 * Writes the files of an own module for `Packer.pack`: its directory, and all that its relative calls and paths reach.
 * They keep their paths, so that the calls work. Nothing else of a monorepo is fetched, not even its submodules.
 * @throws RangeError for a module that clients could not use
 */
export async function checkOutModule(source: Source, workspace: Workspace): Promise<Layout> {
  const checkout = await PartialCheckout.open(source, workspace);
  const { directory } = source;
  await checkout.add(directory, directory === '' ? 'all' : 'directory');
  const selection = new Selection(checkout, source, workspace.signal);
  if (directory !== '') await selection.collect();
  const files = join(workspace.scratch, 'files');
  await writeTrees(await checkout.readTrees(), files, workspace.signal);
  const { packed, omissions } = selection;
  if (omissions.length > 0) {
    packed.add(await writeOmissions(files, omissions));
    source.warn('a package lacks paths that its module names', { paths: describeOmissions(omissions) });
  }
  return { subdir: directory, stripTop: false, only: [...packed] };
}

/** Adds what a module calls and reads to a checkout. */
class Selection {
  /** The paths that the package has. */
  readonly packed: Set<string>;
  readonly omissions: Omission[] = [];
  private readonly modules = new Set<string>();
  /** The directories that are called, and the paths that are read outside of them. */
  private readonly reached = new Set<string>();
  private readonly included: ReadonlySet<string>;
  private readonly top: string;
  private readonly parser: Parser;

  constructor(
    private readonly checkout: PartialCheckout,
    private readonly source: Source,
    private readonly signal: AbortSignal,
  ) {
    this.top = source.directory;
    this.packed = new Set([this.top]);
    this.included = new Set(source.include.map((path) => joinPath(path)));
    this.parser = new Parser(source.workers, signal);
  }

  async collect(): Promise<void> {
    const { top } = this;
    for (const path of this.included) if (!(await this.addPath(path))) this.omissions.push({ path, reason: 'missing' });
    await this.addModule(top, top, true);
    const needed = new Set(this.reached);
    for (const directory of this.checkout.listDirectories(top)) {
      const below = directory.slice(top.length);
      if (NESTED_MODULE.test(below) && !NOT_INSTALLED.test(below)) await this.addModule(directory, top, false);
    }
    const extra = [...this.reached].filter((path) => !needed.has(path) && !isWithin(top, path));
    if (extra.length > 0)
      this.source.warn('a package has directories that only its nested modules call', { directories: extra });
  }

  /**
   * @param isNeeded false for a nested module that the module itself does not call. A fault in it does not fail the
   * package, and a client that names it as a subdirectory gets the CLI's own error.
   * @returns whether the commit has the directory
   */
  private async addModule(directory: string, caller: string, isNeeded: boolean): Promise<boolean> {
    const { checkout, top } = this;
    if (this.modules.has(directory)) return true;
    // Take only the configuration files of a parent directory, because it may contain the whole monorepo.
    const isAbove = !isWithin(top, directory) && (isWithin(directory, caller) || isWithin(directory, top));
    await checkout.add(directory, isAbove ? 'configuration' : 'directory');
    if (!checkout.has(directory)) return false;
    this.modules.add(directory);
    this.reached.add(directory);
    const report = (problem: string): void => {
      if (isNeeded) throw new RangeError(problem);
    };
    const files = await checkout.readFiles(checkout.listConfiguration(directory));
    for (const path of isAbove ? files.map(({ path }) => path) : [directory]) this.packed.add(path);
    const { calls, paths } = await readReferences(files, this.parser, this.signal, report);
    for (const named of paths) await this.addNamedPath(directory, isAbove, named);
    for (const { file, source } of calls) {
      const called = joinPath(directory, source.replaceAll('\\', '/'));
      const call = `${file} calls ${JSON.stringify(source)}`;
      if (isWithin('..', called)) report(`${call}, which is outside the repository`);
      else if (!(await this.addModule(called, directory, isNeeded))) report(`${call}, which the commit does not have`);
    }
    return true;
  }

  /** Adds a path that a file of the directory names, or notes why the package lacks it. */
  private async addNamedPath(directory: string, isAbove: boolean, named: References['paths'][number]): Promise<void> {
    const { file, line, firstWord, isComputed, isOfRoot } = named;
    let omission: Omission | undefined;
    // In `run.sh ${var.flag}`, only the command is computed, and not its path.
    for (const written of isComputed ? [firstWord, named.path] : [named.path, firstWord]) {
      if (written === undefined) continue;
      const [name, path] = [joinPath('.', written), joinPath(directory, written)];
      if (name === '') continue;
      if (!isWithin('..', name)) {
        // A script may read the files beside it, so the links of its whole subdirectory are followed.
        await this.checkout.add(isAbove ? path : joinPath(directory, name.replace(/\/.*/, '')), 'all');
        if (isAbove) this.packed.add(path);
      } else if (!isOfRoot) {
        const reason = await this.addOutside(path, directory, isComputed && written !== firstWord);
        if (!reason) return;
        omission = { file, line, path, reason };
      }
    }
    if (omission) this.omissions.push(omission);
  }

  /** Adds a path outside the directory that names it. Returns the reason if it does not. */
  private async addOutside(path: string, directory: string, isComputed: boolean): Promise<Reason | undefined> {
    if (isWithin('..', path)) return 'outside';
    if (!isWithin(this.top, path) && !listWay(path).some((place) => this.included.has(place))) {
      if (isComputed && (isWithin(path, directory) || isWithin(path, this.top))) return 'computed';
      if (path === '') return 'top';
    }
    if (!(await this.addPath(path))) return 'missing';
    this.reached.add(path);
    return undefined;
  }

  /** Adds a file or a directory. Links in its subdirectories add nothing. @returns whether the commit has it */
  private async addPath(path: string): Promise<boolean> {
    await this.checkout.add(path, 'directory');
    if (this.checkout.has(path)) this.packed.add(path);
    return this.packed.has(path);
  }
}

/** Reads the files of one directory as either CLI does. */
async function readReferences(
  files: readonly ConfigFile[],
  parser: Parser,
  signal: AbortSignal,
  report: (problem: string) => void,
): Promise<References> {
  for (const file of files) {
    await parser.parseFile(file).catch((error) => {
      // A package is permanent, so a parser that hits a limit must fail the packing instead of leaving files out.
      if (hasCode(error, 'INVALID_REQUEST') || signal.aborted) throw new RangeError(`${file.path}: ${explain(error)}`);
      const { line, message } = problemOf(file.path, error);
      report(`${file.path}${line ? `:${line}` : ''}: ${message}`);
    });
  }
  const byName = new Map(files.map((file) => [posix.basename(file.path), file]));
  const read = await Promise.all(CLI_NAMES.map((cli) => readModule(byName, { cli, tests: false, parser })));
  return {
    calls: read.flatMap(({ modules }) => modules).filter(({ source }) => isLocal(source)),
    paths: files.flatMap(({ path: file, text }) => findNamedPaths(text).map((named) => ({ ...named, file }))),
  };
}
