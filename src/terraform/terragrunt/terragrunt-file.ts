import { posix } from 'node:path';
import { explain, LarderError } from '../../common/errors.ts';
import { FUNCTIONS, type Functions } from '../evaluate/functions.ts';
import { Scope } from '../evaluate/scope.ts';
import {
  blame,
  cannotEvaluate,
  findBlamed,
  force,
  knownText,
  lazy,
  objectOf,
  shortText,
  UNKNOWN,
} from '../evaluate/values.ts';
import { type FileTree, MAX_LEVELS } from '../file-tree.ts';
import { type ConfigFile, type Problem, problemOf } from '../input.ts';
import { NOT_SENT } from '../request.ts';
import { argumentsOf, type Body, blocksIn } from '../syntax/blocks.ts';
import type { Parser } from '../syntax/parser.ts';

/** A Terragrunt file as one unit sees it. */
export interface TerragruntFile {
  readonly file: ConfigFile;
  readonly body: Body;
  readonly scope: Scope;
  /** What other files can refer to. */
  readonly exposed: Body;
  readonly includes: readonly Include[];
}

interface Include extends TerragruntFile {
  readonly label: string;
  readonly strategy: string;
}

interface Context {
  readonly tree: FileTree;
  readonly parser: Parser;
  /** The directory of the unit. */
  readonly unit: string;
  /** What `get_terragrunt_dir` returns: the unit, or the directory of a file that `read_terragrunt_config` reads. */
  readonly directory: string;
  /** Collects the files that are opened for the unit. */
  readonly opened: ConfigFile[];
}

/** The most files that one unit may open. This stops files that read each other in a circle. */
const MAX_OPENED = 200;

/** Stands for the sender's working directory, because Terragrunt's functions return absolute paths. */
const WORKING_DIRECTORY = `/${UNKNOWN}`.repeat(MAX_LEVELS);

/** Opens a file and those that it includes. @throws INVALID_REQUEST */
export async function openFile(file: ConfigFile, context: Context, isIncluded = false): Promise<TerragruntFile> {
  const { tree, parser, unit, directory, opened } = context;
  if (opened.push(file) > MAX_OPENED) throw cannotEvaluate(`a unit over the limit of ${MAX_OPENED} files`);
  const { body } = await parser.parseFile(file).catch((error) => {
    throw blame(new LarderError('INVALID_REQUEST', explain(error), { cause: error.cause }), file.path);
  });
  const includes: Include[] = [];
  const findParent = async (label: unknown): Promise<string> => {
    const name = await force(label);
    const parent = isIncluded ? undefined : includes.find((include) => name === undefined || include.label === name);
    return absolute(posix.dirname((parent?.file ?? file).path));
  };
  const names: Record<string, unknown> = {};
  const scope = new Scope(parser, names, { ...FUNCTIONS, ...functionsOf(context, file, findParent) }, file.path);

  const blocks = 'path' in argumentsOf(body['include']) ? blocksIn(body['include'], 0) : blocksIn(body['include'], 1);
  for (const [{ path, merge_strategy: strategy = 'shallow' }, label = ''] of blocks) {
    if (isIncluded) throw blame(cannotEvaluate('an include in a file that is included itself'), file.path);
    const included = await openFile(await getFile(tree, directory, scope.value(path)), context, true);
    includes.push({ ...included, label, strategy: await knownText(scope.value(strategy)) });
  }
  const byLabel = Object.fromEntries(includes.map(({ label, exposed }) => [label, exposed]));
  names['include'] = includes.length === 1 ? (byLabel[''] ?? byLabel) : byLabel;
  names['local'] = scope.value(argumentsOf(body['locals']));
  names['values'] = lazy(async () => {
    if (tree.values.has(unit)) return tree.values.get(unit);
    const values = await parser.parseFile(await getFile(tree, unit, 'terragrunt.values.hcl'));
    return scope.value(values.body);
  });

  const exposed: Record<string, unknown> = {};
  for (const layer of [{ body }, ...includes])
    for (const name of Object.keys(layer.body))
      exposed[name] = () => Promise.reject(cannotEvaluate(`${name} of ${file.path}`));
  exposed['locals'] = names['local'];
  if (includes.length === 0) {
    exposed['inputs'] = scope.value(body['inputs']);
    exposed['terraform'] = scope.value(argumentsOf(body['terraform']));
  }
  return { file, body, scope, exposed, includes };
}

/** Returns the path among the files of a request that a path in a Terragrunt file stands for. */
export function resolvePath(tree: FileTree, directory: string, path: string): string {
  if (!posix.isAbsolute(path)) return tree.resolve(directory, path);
  return path.includes(UNKNOWN) ? tree.resolve('.', posix.relative(WORKING_DIRECTORY, path)) : posix.normalize(path);
}

/** @param findParent returns the directory of an included file */
function functionsOf(context: Context, caller: ConfigFile, findParent: (label: unknown) => Promise<string>): Functions {
  const { tree, parser, unit, directory } = context;
  // The functions that Terragrunt has from Terraform begin beside the file that calls them, also an included one.
  const beside = posix.dirname(caller.path);
  const read = async (path: unknown): Promise<ConfigFile> => {
    const file = await getFile(tree, beside, path);
    if (file.text.includes(NOT_SENT)) throw notAmongFiles(file.path);
    if (!context.opened.includes(file)) context.opened.push(file);
    return file;
  };
  const here = absolute(directory);
  const relative = (from: string, to: string): string => posix.relative(from, to) || '.';
  const findRepository = (): string => {
    const marker = tree.findNearest(directory, '.git');
    if (!marker) throw notAmongFiles('the top of the repository', 'check from there');
    return absolute(posix.dirname(marker.path));
  };
  // Fallbacks for absent files are not used: the file may exist without having been sent.
  const functions: Functions = {
    get_terragrunt_dir: async () => here,
    get_original_terragrunt_dir: async () => absolute(unit),
    get_parent_terragrunt_dir: findParent,
    path_relative_to_include: async (label) => relative(await findParent(label), here),
    path_relative_from_include: async (label) => relative(here, await findParent(label)),
    get_repo_root: async () => findRepository(),
    get_path_to_repo_root: async () => relative(here, findRepository()),
    get_path_from_repo_root: async () => relative(findRepository(), here),

    file: async (path) => (await read(path)).text,
    fileexists: async (path) => Boolean(await getFile(tree, beside, path)),

    async templatefile(path, variables) {
      const { path: name, text } = await read(path);
      // Only the parser of files removes the white space beside a `~`. The dot marks the end of the text.
      const heredoc = { path: 'template', text: `text = <<END_OF_FILE\n${text}.\nEND_OF_FILE\n` };
      const { body } = await parser
        .parseFile(heredoc)
        .catch(() => Promise.reject(cannotEvaluate(`the template ${name}`)));
      const { templatefile: _, ...others } = functions; // a template may name itself
      const scope = new Scope(parser, await objectOf(variables), { ...FUNCTIONS, ...others }, name);
      return (await scope.render(body['text'])).slice(0, -2);
    },

    async find_in_parent_folders(name = 'terragrunt.hcl') {
      const found = tree.findNearestPath(posix.join(directory, '..'), await knownText(name));
      if (found === undefined) throw notAmongFiles(await shortText(name));
      return absolute(found);
    },

    async read_terragrunt_config(path) {
      const files = tree.filesIn(resolvePath(tree, directory, await shortText(path))); // a directory means its unit
      const file =
        files.get('terragrunt.hcl.json') ?? files.get('terragrunt.hcl') ?? (await getFile(tree, directory, path));
      return (await openFile(file, { ...context, directory: posix.dirname(file.path) })).exposed;
    },
  };
  return functions;
}

async function getFile(tree: FileTree, directory: string, path: unknown): Promise<ConfigFile> {
  const resolved = resolvePath(tree, directory, await shortText(path));
  const file = tree.find(resolved);
  if (!file) throw notAmongFiles(resolved);
  if (file.error !== undefined) throw blame(new LarderError('INVALID_REQUEST', file.error), file.path);
  return file;
}

function absolute(path: string): string {
  return posix.resolve(WORKING_DIRECTORY, path);
}

export function notAmongFiles(what: string, hint = NAME_IT): LarderError {
  return new LarderError('INVALID_REQUEST', `${what} is not among the files`, { hint });
}

/** Only configuration files are sent without being named, because others may hold secrets. */
const NAME_IT = 'if it exists, add its path to those of the command';

/**
 * Describes a failure as a problem of the file that has its cause, which many units may share.
 * @param file is blamed when no other is
 * @param what was being evaluated, such as `source`
 */
export function problemFor(file: ConfigFile, error: unknown, what?: string): Problem {
  const problem = problemOf(findBlamed(error) ?? file.path, error);
  const isOfWholeFile = what === undefined || problem.line !== undefined;
  return isOfWholeFile ? problem : { ...problem, message: `${what}: ${problem.message}` };
}

/** Returns whether a source has a scheme or a hostname, and so is no path. */
export function isAddress(source: string): boolean {
  return /^\w[^/]*[:.]/.test(source);
}
