import type { Provider } from '../address/address.ts';
import { satisfies } from '../address/version.ts';
import { explain } from '../common/errors.ts';
import { Scope } from './evaluate/scope.ts';
import { cannotEvaluate, force, knownText, lazy, objectOf, withoutReasons } from './evaluate/values.ts';
import { applyType } from './evaluate/variable-type.ts';
import { kindOf } from './file-kinds.ts';
import type { Directory } from './file-tree.ts';
import { type CliName, type ConfigFile, type Problem, problemOf } from './input.ts';
import { parseProviderSource } from './sources.ts';
import { type Block, type Body, OVERRIDE } from './syntax/blocks.ts';
import type { Parser } from './syntax/parser.ts';

/** The providers and modules that one module requires directly. */
interface Requirements {
  /** Without constraints any version will do. */
  readonly providers: { readonly provider: Provider; readonly constraints: string }[];
  readonly modules: ModuleCall[];
  /** Whether the module configures a backend for its state. */
  readonly hasBackend: boolean;
  /** The `path` of the backend `local`, as it is written. */
  readonly statePath: string | undefined;
  readonly problems: Problem[];
}

/** The call of a module: a local one such as `./net`, one of a registry, or another. */
interface ModuleCall {
  readonly file: string;
  readonly name: string;
  readonly source: string;
  readonly version: string;
  readonly inputs: Inputs;
}

/** Returns the value that a module is given for a variable; undefined when it is given none. */
export type Inputs = (name: string) => Promise<unknown>;

interface ReadOptions {
  readonly cli: CliName;
  /** Whether test files count, as they do in a root module. */
  readonly tests: boolean;
  readonly parser: Parser;
  readonly inputs?: Inputs | undefined;
}

type Blocks = ReadonlyMap<string, Block & { readonly file: string }>;

/** Reads a module. A file or a block that cannot be parsed is reported as a problem, and the others are still read. */
export async function readModule(files: Directory, options: ReadOptions): Promise<Requirements> {
  const problems: Problem[] = [];
  const blocks = await mergeBlocks(files, options, problems);
  const scope = scopeOf(blocks, options);
  const statePath = blocks.get('backend')?.body['path']?.toString();
  const providers: Requirements['providers'] = [];
  const modules: ModuleCall[] = [];
  const argument = async (body: Body | undefined, name: string, fallback?: string): Promise<string> =>
    knownText((await force(scope.value(body?.[name]))) ?? fallback);

  for (const { file, kind, name, body } of blocks.values()) {
    await options.parser.pause();
    try {
      if (kind === 'unknown') {
        problems.push({ file, message: `blocks of the type ${JSON.stringify(name)} are not known to this release` });
      } else if (kind === 'module') {
        const given = scope.value(body);
        const inputs: Inputs = async (variable) => force((await objectOf(given))[variable]);
        const [source, version] = [await argument(body, 'source'), await argument(body, 'version', '')];
        modules.push({ file, name, source, version, inputs });
      } else if (kind === 'declaration' || kind === 'use') {
        const local = /[\w-]+/.exec(`${body['provider'] ?? name}`)?.[0] ?? name;
        const declaration = blocks.get(`declaration ${local}`);
        const constraints = await argument(body, 'version', '');
        satisfies('0.0.0', constraints); // throws when the constraints cannot be parsed
        if (kind === 'use' && declaration && !constraints) continue;
        const provider = parseProviderSource(await argument(declaration?.body, 'source', local), options.cli);
        if (provider) providers.push({ provider, constraints });
      }
    } catch (error) {
      problems.push({
        file,
        message: `${kind === 'module' ? 'module' : 'provider'} "${withoutReasons(name)}": ${explain(error)}`,
      });
    }
  }
  return { providers, modules, hasBackend: blocks.has('backend'), statePath, problems };
}

async function mergeBlocks(
  files: Directory,
  { cli, tests, parser }: ReadOptions,
  problems: Problem[],
): Promise<Blocks> {
  const merged = new Map<string, Block & { file: string }>();
  for (const file of selectFiles(files, cli, tests)) {
    const parsed = await parser.parseFile(file).catch((error) => void problems.push(problemOf(file.path, error)));
    const isTerraformTest = cli === 'terraform' && kindOf(file.path) === 'test';
    for (const [key, block] of parsed?.blocks ?? []) {
      if (block.kind === 'use' && isTerraformTest) continue; // only OpenTofu installs what a test configures
      const changed = block.kind === 'declaration' ? undefined : merged.get(key);
      merged.set(key, { ...block, file: file.path, body: { ...changed?.body, ...block.body } });
    }
  }
  return merged;
}

/** Returns the files that the CLI reads, in the order in which they apply: override files come last. */
export function selectFiles(files: Directory, cli: CliName, tests: boolean): ConfigFile[] {
  const selected = [...files].filter(([name]) => {
    const kind = kindOf(name);
    if (kind !== 'module' && !(kind === 'test' && tests)) return false;
    const forOpenTofu = name.replace(/\.tf(|\.json|test\.\w+)$/, '.tofu$1');
    if (name === forOpenTofu) return cli === 'opentofu';
    return cli === 'terraform' || !files.has(forOpenTofu);
  });
  const rank = (name: string): string => `${OVERRIDE.test(name) ? 1 : 0}${name}`;
  return selected.sort(([a], [b]) => (rank(a) < rank(b) ? -1 : 1)).map(([, file]) => file);
}

/** Returns the scope of a module's locals and variables. */
function scopeOf(blocks: Blocks, { parser, inputs }: ReadOptions): Scope {
  const names = { local: Object.create(null), var: Object.create(null) };
  const scope = new Scope(parser, names);
  const readVariable = async (name: string, { default: fallback }: Body): Promise<unknown> => {
    const given = await inputs?.(name);
    // `nullable` decides whether a given null stays or becomes the default. It is not read, so this is unknown unless
    // the default is null, too.
    if (given === null && (fallback ?? null) !== null) throw cannotEvaluate(`var.${name}, which is given null,`);
    if (given !== undefined) return given;
    if (fallback !== undefined) return force(scope.value(fallback));
    throw cannotEvaluate(`var.${name}`, 'give it a default, or name a .tfvars file in the root module that sets it');
  };
  for (const { kind, name, body } of blocks.values()) {
    if (kind === 'local') names.local[name] = scope.value(body['value']);
    if (kind === 'variable')
      names.var[name] = lazy(async () => applyType(await readVariable(name, body), body['type'], parser));
  }
  return scope;
}
