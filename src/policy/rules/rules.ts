import type { Cli } from '../../address/cli.ts';
import { hostnameHint, isHostname, type KindName, Pattern } from '../../address/pattern.ts';
import { TOOL_HOST, ToolList } from '../../address/tool.ts';
import { isPossible } from '../../address/version.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { listClis } from '../../settings/clis.ts';
import type { Config } from '../../settings/schema.ts';
import type { State } from '../../storage/state.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import { findLoophole } from '../identity/claims.ts';
import type { Rights } from '../identity/client.ts';
import type { NamespaceHistory } from './namespace-history.ts';
import { OwnNamespaces } from './own-namespaces.ts';
import { ProviderNamespaces } from './provider-namespaces.ts';

/** What one entry of `upstreams.hosts` or `clis` lets through. An empty `include` stands for everything. */
export interface Filter {
  readonly include: readonly Pattern[];
  readonly exclude: readonly Pattern[];
}

interface RegistryRules {
  /** An address has to pass all of them. A host has two if it is in both `clis` and `upstreams.hosts`. */
  readonly filters: readonly Filter[];
  readonly forwardsToken: boolean;
}

/** The rules of the settings, with their patterns parsed. */
export interface Rules {
  /** By hostname. The publishers of the CLIs count as registries, and so does this mirror if it has own modules. */
  readonly registries: ReadonlyMap<string, RegistryRules>;
  readonly ownNamespaces: OwnNamespaces;
  readonly clis: readonly Cli[];
  /** The repositories that clients may clone, by hostname. */
  readonly served: ReadonlyMap<string, Pattern[]>;
  readonly tools: ToolList;
  /** The cooldowns, in milliseconds. The first entry that covers a version applies. */
  readonly ages: readonly { pattern: Pattern; age: number | null }[];
  /** Whether the cooldown applies to the first version list from a registry that gives no release dates. */
  readonly holdsUndated: boolean;
}

/** Reads settings in which `checkRules` finds no problem. */
export function readRules(config: Config, history?: State<NamespaceHistory>): Rules {
  const parse = (texts: readonly string[], host: string) => texts.map((text) => new Pattern(text, host));
  const { clis, upstreams } = config;
  const entries = [...Object.entries(clis), ...Object.entries(upstreams.hosts)];
  const registries = new Map<string, RegistryRules>();
  for (const [host, settings] of entries) {
    if (!settings) continue;
    const filter = { include: parse(settings.include, host), exclude: parse(settings.exclude, host) };
    const filters = [...(registries.get(host)?.filters ?? []), filter];
    registries.set(host, { filters, forwardsToken: settings.credentials.forward === true });
  }
  for (const host of listOwnHosts(config)) {
    const filter = { include: parse(listGitNamespaces(config), host), exclude: [] };
    registries.set(host, { filters: [filter], forwardsToken: false });
  }
  const { allow, patterns, default: age } = config.cooldown;
  const ages = [...allow.map((address) => ({ address, age: null })), ...patterns, { address: '*', age }];
  return {
    registries,
    ownNamespaces: new OwnNamespaces(config, history),
    clis: listClis(clis),
    served: new Map(Object.entries(config.git).map(([host, { serve }]) => [host, parse(serve, host)])),
    tools: new ToolList(config.tools),
    ages: ages.map(({ address, age }) => ({ pattern: new Pattern(address), age })),
    holdsUndated: config.cooldown.undated === 'hold',
  };
}

/** Finds the patterns in the settings that cannot be read or can never apply. */
export function checkRules(config: Config): { path: PropertyKey[]; message: string }[] {
  const problems: ReturnType<typeof checkRules> = [];
  const each = <Item>(path: PropertyKey[], items: readonly Item[], check: (item: Item) => void) => {
    for (const [index, item] of items.entries()) {
      try {
        check(item);
      } catch (error) {
        problems.push({ path: [...path, index], message: explain(error) });
      }
    }
  };
  const checkCooldown = (text: string) => checkRegistryPath(withHost(text, config));

  for (const [section, hosts] of [
    [['clis'], config.clis],
    [['upstreams', 'hosts'], config.upstreams.hosts],
  ] as const) {
    for (const [host, settings] of Object.entries(hosts)) {
      for (const key of ['include', 'exclude'] as const)
        each([...section, host, key], settings?.[key] ?? [], (text: string) =>
          checkRegistryPath(new Pattern(text, host)),
        );
    }
  }
  for (const [host, { serve }] of Object.entries(config.git))
    each(['git', host, 'serve'], serve, (text) => checkNoVersions(new Pattern(text, host)));
  for (const { path, addresses = [] } of listRights(config))
    each([...path, 'addresses'], addresses, (text) => checkReadable(text, config));
  for (const [index, { issuer, rules }] of config.access.issuers.entries()) {
    for (const [number, rule] of rules.entries()) {
      const message = findLoophole(issuer, rule);
      if (message) problems.push({ path: ['access', 'issuers', index, 'rules', number], message });
    }
  }
  const [forTools, forGit] = [config.tools.github.url, config.git[TOOL_HOST]?.url];
  if (forTools && forGit?.endsWith(`/git/${TOOL_HOST}`) && forGit !== `${forTools}/git/${TOOL_HOST}`) {
    const message = `name the same Larder as git.${TOOL_HOST}.url does, because the blocks of a host come from one mirror`;
    problems.push({ path: ['tools', 'github', 'url'], message });
  }
  const { patterns, allow } = config.cooldown;
  each(['cooldown', 'patterns'], patterns, ({ address }) => checkCooldown(address));
  each(['cooldown', 'allow'], allow, checkCooldown);
  each(['warm', 'follow'], config.warm.follow, (text) => {
    const pattern = withHost(text, config);
    if (!isOnRegistry(pattern, config)) throw pattern.invalid(`${pattern.parts[0]} is not mirrored here`);
    checkRegistryPath(pattern);
  });
  if (config.warm.follow.length > 0 && config.limits.refreshesPerSecond === 0) {
    const message = 'it finds new releases when lists are refreshed; set limits.refreshesPerSecond above 0';
    problems.push({ path: ['warm', 'follow'], message });
  }
  each(['policy', 'block'], config.policy.block, ({ pattern }) => checkBlock(pattern, config));
  return problems;
}

/** Lists the tokens and rules in the settings that grant roles and addresses, each with its path in the settings. */
export function listRights({ access }: Config): (Rights & { path: PropertyKey[] })[] {
  const at = (path: PropertyKey[], all: readonly Rights[] = []) =>
    all.map(({ roles, addresses }, index) => ({ roles, addresses, path: ['access', ...path, index] }));
  return [
    ...at(['tokens'], access.tokens),
    ...access.issuers.flatMap(({ rules }, index) => at(['issuers', index, 'rules'], rules)),
    ...at(['login', 'rules'], access.login?.rules),
  ];
}

/** Checks a pattern for the addresses that a client may read. @throws INVALID_ADDRESS */
export function checkReadable(text: string, config: Config): void {
  checkNoVersions(withHost(text, config));
}

/** Returns whether a pattern can match an address of any registry. */
export function isOnRegistry(pattern: Pattern, config: Config): boolean {
  return registriesOf(config).some((host) => pattern.matchesHost(host));
}

/** Returns whether a pattern can match an address of any kind. */
export function isOnMirroredHost(pattern: Pattern, config: Config): boolean {
  return isOnRegistry(pattern, config) || isOnGitHost(pattern, config);
}

/** Whether the settings hold back any new version. */
export function hasCooldowns({ cooldown }: Config): boolean {
  return Boolean(cooldown.default) || cooldown.patterns.some(({ age }) => age);
}

/** Refuses a block that could never apply. @throws INVALID_ADDRESS */
export function checkBlock(text: string, config: Config): void {
  const pattern = new Pattern(text);
  if (!isOnMirroredHost(pattern, config))
    throw new LarderError('INVALID_ADDRESS', `${pattern.parts[0]} is not mirrored here`, {
      hint: hostnameHint(pattern),
    });
  if (!isOnGitHost(pattern, config)) checkRegistryPath(pattern);
  if (!isOnRegistry(pattern, config)) checkNoVersions(pattern);
}

function isOnGitHost(pattern: Pattern, config: Config): boolean {
  return Object.keys(config.git).some((host) => pattern.matchesHost(host));
}

function withHost(text: string, config: Config): Pattern {
  const pattern = new Pattern(text);
  const hosts = [...registriesOf(config), ...Object.keys(config.git)];
  if (isHostname(pattern.parts[0] ?? '') || hosts.some((host) => pattern.matchesHost(host))) return pattern;
  throw pattern.invalid(hostnameHint(pattern));
}

/** Lists the hosts whose addresses have versions. */
function registriesOf(config: Config): string[] {
  const { clis, upstreams, tools } = config;
  const ownProviders = new ProviderNamespaces(config).all;
  const hosts: Record<KindName, string[]> = {
    provider: [...Object.keys({ ...clis, ...upstreams.hosts }), ...ownProviders.map(({ hostname }) => hostname)],
    module: [...Object.keys(upstreams.hosts), ...listOwnHosts(config)],
    repository: [],
    tool: tools.releases.length > 0 ? [TOOL_HOST] : [],
  };
  return Object.values(hosts).flat();
}

/** Returns the hostname of the modules that this mirror makes from git tags, if it makes any. */
function listOwnHosts(config: Config): string[] {
  return config.modules.hostname && listGitNamespaces(config).length > 0 ? [config.modules.hostname] : [];
}

function listGitNamespaces({ modules: { namespaces } }: Config): string[] {
  return Object.keys(namespaces).filter((name) => namespaces[name]?.repository !== undefined);
}

function checkRegistryPath(pattern: Pattern): void {
  const [host, ...path] = pattern.parts;
  if (!isPossible(pattern.constraints))
    throw pattern.invalid('no version fits all of its constraints; write a pattern for each version');
  if (path[0] === 'providers' && path.length === 3 && isPublicRegistry(host))
    throw pattern.invalid(`this is the address of a web page; write ${host}/${path.slice(1).join('/')}`);
  const foreign = host === TOOL_HOST ? /[^\w.*-]/ : /[^\p{L}\p{N}_*-]/u;
  const wrong = path.find((part, index) => foreign.test(part) || (index > 2 && part !== '*'));
  if (wrong === undefined) return;
  throw pattern.invalid(`no address of ${host} can have the part ${wrong}; write it like ${host}/acme/widget >= 1.2`);
}

function checkNoVersions(pattern: Pattern): void {
  if (pattern.constraints !== '') throw pattern.invalid('it cannot name versions here');
}
