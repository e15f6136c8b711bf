import { join, posix } from 'node:path';
import { explain, hasCode } from '../../../errors.ts';
import { readModule } from '../../../terraform/configuration.ts';
import { kindOf } from '../../../terraform/file-kinds.ts';
import { CLI_NAMES, problemOf } from '../../../terraform/input.ts';
import { Parser, type Workers } from '../../../terraform/parser.ts';
import { isLocal } from '../../../terraform/sources.ts';
import { isWithin, writeTrees } from '../../../upstream/git/checkout.ts';
import { parentOf, readTreeFiles, type TreeFile } from '../../../upstream/git/tree-files.ts';
import type { Workspace } from '../../../upstream/module-packer.ts';
import type { Layout } from '../../../upstream/repack.ts';
import { type Commit, joinPath, PartialCheckout } from './partial-checkout.ts';

/** The nested modules that clients may name as a subdirectory. Any other may be an example or a test, whatever its name. */
const NESTED_MODULE = /^\/modules\//;
const NOT_INSTALLED = /\/(?:examples?|tests?|\.[^/]+)(?:\/|$)/;
/** Matches the literal start of a path, as in `"${path.module}/files/${var.name}"` or `fileset(path.module, "files/*")`. */
const NAMED_PATH = /\bpath\.(?:module|root)(?:\}\/|, *"(?:%s\/)?)([^"\\$%*?{[\n]{1,1000})(?=["/])/g;
/** Of the configuration files in one directory. */
const MAX_BYTES = 64 * 2 ** 20;

interface Source extends Commit {
  /** Of the module; empty for the whole repository. */
  readonly directory: string;
  readonly workers: Workers;
  /** Gets the directories outside the module that only its nested modules call, if there are any. */
  readonly onExtraDirectories: (directories: string[]) => void;
}

/** What the configuration files of one directory refer to. */
interface References {
  readonly calls: readonly { readonly file: string; readonly target: string }[];
  /** The paths within the directory that they name after `path.module`. */
  readonly names: readonly string[];
}

/**
 * Writes the files of an own module for `Packer.pack`: its directory, and all directories that its relative calls reach.
 * They keep their paths, so that the calls work. Nothing else of a monorepo is read, not even its submodules.
 * @throws RangeError for a module that clients could not use
 */
export async function checkOutModule(source: Source, workspace: Workspace): Promise<Layout> {
  const checkout = new PartialCheckout(source, workspace);
  const { directory } = source;
  await checkout.add([directory], directory === '' ? 'all' : 'directory');
  const only = directory === '' ? undefined : await followCalls(checkout, source, workspace.signal);
  await writeTrees(checkout.trees, join(workspace.scratch, 'files'), workspace.signal);
  return { subdir: directory, stripTop: false, only };
}

/** Adds what a module calls to the checkout. Returns the paths that its package has. */
async function followCalls(checkout: PartialCheckout, source: Source, signal: AbortSignal): Promise<string[]> {
  const parser = new Parser(source.workers, signal);
  const top = source.directory;
  const reached = new Set<string>();
  const packed = new Set([top]);
  /**
   * @param isNeeded false for a nested module that the module itself does not call. A fault in it does not fail the
   * package, and a client that names it as a subdirectory gets the CLI's own error.
   * @returns whether the commit has the directory
   */
  const visit = async (directory: string, caller: string, isNeeded: boolean): Promise<boolean> => {
    if (reached.has(directory)) return true;
    // A directory above its caller also holds what is beside the caller, up to the whole monorepo.
    const isAbove = !isWithin(top, directory) && (isWithin(directory, caller) || isWithin(directory, top));
    await checkout.add([directory], isAbove ? 'configuration' : 'directory');
    const files = await checkout.listFiles(directory);
    if (files.length === 0) return false;
    reached.add(directory);
    const report = (problem: string): void => {
      if (isNeeded) throw new RangeError(problem);
    };
    const own = files.filter(({ path }) => parentOf(path) === directory && kindOf(path) === 'module');
    const { calls, names } = await readReferences(own, parser, signal, report);
    // A script may read the files beside it, so the links of its whole subdirectory are followed.
    const named = names.map((name) => joinPath(directory, isAbove ? name : name.replace(/\/.*/, '')));
    await checkout.add(named, 'all');
    for (const path of isAbove ? [...own.map(({ path }) => path), ...named] : [directory]) packed.add(path);
    for (const { file, target } of calls) {
      const called = joinPath(directory, target.replaceAll('\\', '/'));
      const call = `${file} calls ${JSON.stringify(target)}`;
      if (isWithin('..', called)) report(`${call}, which is outside the repository`);
      else if (!(await visit(called, directory, isNeeded))) report(`${call}, which the commit does not have`);
    }
    return true;
  };
  await visit(top, top, true);
  const needed = new Set(reached);
  for (const nested of listNestedModules(await checkout.listFiles(top), top)) await visit(nested, top, false);
  const extra = [...reached].filter((directory) => !needed.has(directory) && !isWithin(top, directory));
  if (extra.length > 0) source.onExtraDirectories(extra);
  return [...packed];
}

function listNestedModules(files: readonly TreeFile[], top: string): string[] {
  const directories = new Set(files.filter(({ path }) => kindOf(path) === 'module').map(({ path }) => parentOf(path)));
  return [...directories].filter((directory) => {
    const below = directory.slice(top.length);
    return NESTED_MODULE.test(below) && !NOT_INSTALLED.test(below);
  });
}

/** Reads the files of one directory as either CLI does. */
async function readReferences(
  listed: readonly TreeFile[],
  parser: Parser,
  signal: AbortSignal,
  report: (problem: string) => void,
): Promise<References> {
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
  const names = files.flatMap(({ text }) => Array.from(text.matchAll(NAMED_PATH), ([, name = '']) => joinPath(name)));
  return {
    calls: calls.map(({ file, source }) => ({ file, target: source })),
    names: [...new Set(names)].filter((name) => name !== '' && !name.startsWith('/') && !isWithin('..', name)),
  };
}
