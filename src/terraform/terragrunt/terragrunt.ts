import { posix } from 'node:path';
import { LarderError } from '../../common/errors.ts';
import type { Inputs } from '../configuration.ts';
import type { Scope } from '../evaluate/scope.ts';
import {
  cannotEvaluate,
  explainUnknown,
  force,
  isTrue,
  knownText,
  loosen,
  objectOf,
  peek,
  shortText,
  UNKNOWN,
} from '../evaluate/values.ts';
import { kindOf } from '../file-kinds.ts';
import type { Directory, FileTree, Place } from '../file-tree.ts';
import { type CliName, type ConfigFile, lineOf, type Problem } from '../input.ts';
import { argumentsOf, type Body, blocksIn } from '../syntax/blocks.ts';
import type { Parser } from '../syntax/parser.ts';
import { GENERATE_ARGUMENT } from '../syntax/to-json.ts';
import { isAddress, notAmongFiles, openFile, problemFor, resolvePath, type TerragruntFile } from './terragrunt-file.ts';

/** What Terragrunt prepares before it runs `init`. */
export interface Unit {
  readonly file: ConfigFile;
  /** Its module: a directory among the files, or an address. Undefined when it is not known. */
  source?: { readonly directory: string } | { readonly address: string };
  readonly generated: { readonly name: string; readonly file: ConfigFile; readonly overwrites: boolean }[];
  /** The values of Terragrunt's `inputs`. Files of variables override them. */
  inputs?: Inputs;
  /** Whether `extra_arguments` sets variables, which overrides everything. */
  setsVariables?: boolean;
  hasBackend?: boolean;
  cli?: CliName | undefined;
  readonly included: ConfigFile[];
  /** Its own file, those that it includes and those that it has read. */
  readonly opened: ConfigFile[];
  readonly problems: Problem[];
}

/** Reads a `terragrunt.hcl`. What cannot be evaluated is a problem, the rest counts. */
export async function readUnit(tree: FileTree, file: ConfigFile, parser: Parser): Promise<Unit> {
  const directory = posix.dirname(file.path);
  const unit: Unit = { file, generated: [], included: [], opened: [], problems: [] };
  const own = await openFile(file, { tree, parser, unit: directory, directory, opened: unit.opened }).catch(
    (error) => void unit.problems.push(problemFor(file, error)),
  );
  if (!own) return unit;
  unit.included.push(...own.includes.map((include) => include.file));
  /** The files that are merged, the one that wins first. */
  const layers = [own, ...own.includes.filter(({ strategy }) => strategy !== 'no_merge').reverse()];

  try {
    unit.source = await readSource(tree, directory, layers);
  } catch (error) {
    unit.problems.push(problemFor(file, error, 'source'));
  }
  const labels = new Set<string>();
  for (const layer of layers) {
    const { body, scope } = layer;
    const report = (what: string, error: unknown): void => void unit.problems.push(problemFor(layer.file, error, what));
    const generated = [body['generate'], body[GENERATE_ARGUMENT]];
    if (body['engine']) report('engine', new Error('Terragrunt fetches it without this mirror'));
    if (generated.some(hasComputedBlocks)) report('generate', cannotEvaluate('an expression in place of a block'));
    for (const [block, label = ''] of blocksIn(generated, 1)) {
      await parser.pause();
      if (!labels.has(label))
        await generate(unit, block, layer, parser).catch((error) => report(`generate "${label}"`, error));
      labels.add(label);
    }
    for (const [block, label] of blocksIn(body['dependency'], 1)) {
      await parser.pause();
      await checkDependency(tree, directory, block, scope).catch((error) => report(`dependency "${label}"`, error));
    }
  }

  const binary = await findSetting(layers, (body) => body['terraform_binary'])
    .then(shortText)
    .catch(() => '');
  if (/terraform[^/]*$/.test(binary)) unit.cli = 'terraform';
  if (/tofu[^/]*$/.test(binary)) unit.cli = 'opentofu';
  unit.hasBackend = layers.some(({ body }) => body['remote_state']);
  const extraArguments = layers.map(({ body }) => argumentsOf(body['terraform'])['extra_arguments']);
  unit.setsVariables = /var/i.test(JSON.stringify(extraArguments));
  const isDeep = own.includes.some(({ strategy }) => strategy === 'deep');
  unit.inputs = (name) => findInput(layers, name, isDeep);
  return unit;
}

/** Returns where Terragrunt runs `init`: in a copy of the module with the unit's files and the generated ones. */
export function workingDirectory(unit: Unit, request: FileTree, { tree, directory: top }: Place): Place {
  const filesIn = (directory: string): Directory => {
    const below = posix.relative(top, directory);
    if (below.split('/')[0] === '..') return tree.filesIn(directory);
    const copied = request.filesIn(request.resolve(posix.dirname(unit.file.path), below));
    const files = new Map([...tree.filesIn(directory), ...copied]);
    for (const { name: path, file, overwrites } of unit.generated) {
      const name = posix.basename(path);
      if (posix.dirname(path) === (below || '.') && (overwrites || !files.has(name))) files.set(name, file);
    }
    return files;
  };
  const { name, isPartOfPackage } = tree;
  return { tree: { name, isPartOfPackage, filesIn, resolve: tree.resolve.bind(tree) }, directory: top };
}

/** Reads `tfr://[HOSTNAME]/NAMESPACE/NAME/SYSTEM[//DIRECTORY][?version=VERSION]`. Without a version, the newest one is meant. */
export function parseRegistrySource(address: string): { hostname: string; path: string; version: string } | undefined {
  const [, hostname = '', path, query] = /^tfr:\/\/([^/]*)\/([^?]*)\??(.*)$/.exec(address) ?? [];
  if (path === undefined) return undefined;
  const version = new URLSearchParams(query).get('version') ?? '';
  return { hostname: hostname.toLowerCase(), path, version };
}

/**
 * Returns what Terragrunt keeps of a package for a `tfr://` source: only the directory that the registry's location
 * names. Its `resolve` throws INVALID_REQUEST for a path that leaves that directory.
 * @param unit the path of the unit's file, for that error
 */
export function keptFromRegistry({ tree, directory: top }: Place, unit: string): Place {
  const resolve = (directory: string, path: string): string => {
    const resolved = tree.resolve(directory, path);
    if (top === '' || posix.relative(top, resolved).split('/')[0] !== '..') return resolved;
    const message = `for the tfr:// source of ${unit}, Terragrunt keeps only ${top} of the package, so ${path} is missing`;
    const hint =
      'call the module from a module block in the unit, or give the module a link to that path and use the link';
    throw new LarderError('INVALID_REQUEST', message, { hint });
  };
  const filesIn = tree.filesIn.bind(tree);
  return { tree: { name: tree.name, isPartOfPackage: top !== '', filesIn, resolve }, directory: top };
}

async function readSource(
  tree: FileTree,
  directory: string,
  layers: readonly TerragruntFile[],
): Promise<NonNullable<Unit['source']>> {
  const source = await shortText(
    (await findSetting(layers, (body) => argumentsOf(body['terraform'])['source'])) ?? '.',
  );
  if (layers.some(({ body }) => 'version' in argumentsOf(body['terraform'])))
    throw cannotEvaluate('a version beside the source', 'write ?version= in the source');
  return isAddress(source) ? { address: await knownText(source) } : { directory: resolvePath(tree, directory, source) };
}

async function findSetting(layers: readonly TerragruntFile[], select: (body: Body) => unknown): Promise<unknown> {
  for (const { body, scope } of layers) {
    const value = await force(scope.value(select(body)));
    if (value !== undefined && value !== null) return value;
  }
}

async function findInput(layers: readonly TerragruntFile[], name: string, isDeep: boolean): Promise<unknown> {
  for (const { body, scope } of layers) {
    const value = await force((await objectOf(scope.value(body['inputs'])))[name]);
    if (isDeep && typeof value === 'object') throw cannotEvaluate(`the deep merge of the input ${name}`);
    if (value !== undefined) return loosen(value); // it is passed as a text in the environment
  }
}

/** Returns whether blocks with a label are written as an argument with expressions, as in `generate = local.all`. */
function hasComputedBlocks(blocks: unknown): boolean {
  return [blocks, ...Object.values(argumentsOf(blocks))].some((value) => typeof value === 'string');
}

/** Adds the file of a `generate` block, if `init` reads it. */
async function generate(
  unit: Unit,
  block: Body,
  { scope, file: origin }: TerragruntFile,
  parser: Parser,
): Promise<void> {
  const name = posix.normalize(await knownText(scope.value(block['path'])));
  if (kindOf(name) === undefined || (await isTrue(scope.value(block['disable'] ?? false)))) return;
  const file = { path: `${origin.path}/${name}`, text: await scope.render(block['contents']) };
  // An unknown part can stand for a value, but not for lines or blocks. The syntax error is then not the user's.
  if (file.text.includes(UNKNOWN))
    await parser.parseFile(file).catch((error) => {
      const upToError = file.text.split('\n', lineOf(error)).join('\n');
      if (upToError.includes(UNKNOWN)) throw explainUnknown(upToError);
    });
  unit.generated.push({ name, file, overwrites: (await knownText(scope.value(block['if_exists'] ?? ''))) !== 'skip' });
}

/** Checks that a unit whose outputs are read is among the files, because Terragrunt runs `init` there, too. */
async function checkDependency(tree: FileTree, directory: string, block: Body, scope: Scope): Promise<void> {
  if (block['config_path'] === undefined) return;
  const [enabled, skips] = [await peek(scope.value(block['enabled'])), await peek(scope.value(block['skip_outputs']))];
  if (enabled === false || skips === true) return;
  const path = resolvePath(tree, directory, await shortText(scope.value(block['config_path'])));
  if (tree.filesIn(path).size === 0 && !tree.find(path)) throw notAmongFiles(path);
}
