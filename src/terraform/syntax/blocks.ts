import { kindOf } from '../file-kinds.ts';

/** The arguments and inner blocks of a block, in the shape of the JSON syntax. */
export type Body = Readonly<Record<string, unknown>>;

/** What a block says about requirements. */
export interface Block {
  /** A `declaration` is an entry of `required_providers`; a `use` is anything else that needs a provider. */
  readonly kind: 'declaration' | 'use' | 'module' | 'local' | 'variable' | 'backend' | 'unknown';
  /** Of a declaration or a use: the local name of the provider. */
  readonly name: string;
  readonly body: Body;
}

export const OVERRIDE = /(?:^|[/_])override\.(?:tf|tofu)(?:\.json)?$/;

const RESOURCES = ['resource', 'data', 'ephemeral', 'action'];
const WITH_NEEDS = [...RESOURCES, 'terraform', 'provider', 'import', 'check', 'module', 'locals', 'variable'];
const WITHOUT_NEEDS = ['output', 'moved', 'removed', 'language', '//'];
const KNOWN = [...WITH_NEEDS, ...WITHOUT_NEEDS];

type Blocks = Generator<[key: string, Block]>;

/** Yields the blocks of a module's file or of a test that can matter to `init`. */
export function* blocksOf(path: string, root: Body): Blocks {
  if (kindOf(path) === 'test') return yield* blocksOfTest(path, root);
  for (const name of Object.keys(root))
    if (!KNOWN.includes(name)) yield [`unknown ${name}`, { kind: 'unknown', name, body: {} }];
  for (const [settings] of blocksIn(root['terraform'], 0)) yield* blocksOfSettings(settings);
  yield* usesIn(path, root);
  for (const [check] of blocksIn(root['check'], 1)) yield* usesIn(path, { data: check['data'] });
  for (const [body, name = ''] of blocksIn(root['module'], 1)) yield [`module ${name}`, { kind: 'module', name, body }];
  for (const [body, name = ''] of blocksIn(root['variable'], 1))
    yield [`variable ${name}`, { kind: 'variable', name, body: pick(body, 'default', 'type') }];
  for (const [name, value] of Object.entries(argumentsOf(root['locals'])))
    yield [`local ${name}`, { kind: 'local', name, body: { value } }];
}

function* blocksOfTest(path: string, root: Body): Blocks {
  for (const [run, name = ''] of blocksIn(root['run'], 1))
    for (const [body] of blocksIn(run['module'], 0)) yield [`run ${path} ${name}`, { kind: 'module', name, body }];
  for (const [body, name = ''] of blocksIn(root['provider'], 1))
    yield [`provider ${path} ${name} ${body['alias']}`, { kind: 'use', name, body: pick(body, 'version') }];
}

function* blocksOfSettings(settings: Body): Blocks {
  for (const [name, value] of Object.entries(argumentsOf(settings['required_providers']))) {
    const body = isBody(value) ? value : { version: value };
    if (name !== '//') yield [`declaration ${name}`, { kind: 'declaration', name, body }];
  }
  const [local = {}] = [...blocksIn(settings['backend'], 1)].find(([, type]) => type === 'local') ?? [];
  for (const name of ['backend', 'cloud', 'state_store'])
    if (settings[name]) yield ['backend', { kind: 'backend', name, body: { path: local['path'] } }];
}

function* usesIn(path: string, root: Body): Blocks {
  const use = (type: string, body: Body): Block => {
    return { kind: 'use', name: type.replace(/_.*/, ''), body: pick(body, 'provider') };
  };
  for (const [body, name = ''] of blocksIn(root['provider'], 1))
    yield [`provider ${name} ${body['alias']}`, { kind: 'use', name, body: pick(body, 'version') }];
  for (const [body] of blocksIn(root['import'], 0)) {
    const [type = 'module', name] = `${body['to']}`.match(/[\w-]+/g) ?? [];
    // An import may name a resource that has no block yet. If it has one, that block replaces this entry below.
    if (type !== 'module') yield [`resource ${type} ${name}`, use(type, body)];
  }
  for (const kind of RESOURCES)
    for (const [body, type = '', name] of blocksIn(root[kind], 2)) {
      const block = use(type, body);
      // Resources that only imply their provider share one key, because a module may have thousands of them.
      yield [body['provider'] || OVERRIDE.test(path) ? `${kind} ${type} ${name}` : `implied ${block.name}`, block];
    }
}

/** Yields the blocks at a position with their labels. One block and an array of one mean the same. */
export function* blocksIn(value: unknown, labels: number): Generator<[body: Body, ...labels: string[]]> {
  if (Array.isArray(value)) for (const item of value) yield* blocksIn(item, labels);
  else if (isBody(value) && labels === 0) yield [value];
  else if (isBody(value))
    for (const [label, inner] of Object.entries(value))
      if (label !== '//') for (const [body, ...rest] of blocksIn(inner, labels - 1)) yield [body, label, ...rest];
}

/** Returns the arguments of all blocks without labels at a position, such as `locals`. */
export function argumentsOf(value: unknown): Body {
  return Object.fromEntries([...blocksIn(value, 0)].flatMap(([body]) => Object.entries(body)));
}

export function isBody(value: unknown): value is Body {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function pick(body: Body, ...names: string[]): Body {
  return Object.fromEntries(names.filter((name) => name in body).map((name) => [name, body[name]]));
}
