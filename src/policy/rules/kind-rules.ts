import { parseAddress } from '../../address/address.ts';
import { Cli } from '../../address/cli.ts';
import { type KindName, Pattern, type Subject } from '../../address/pattern.ts';
import { isToolAddress, TOOL_HOST, Tool } from '../../address/tool.ts';
import type { LarderError } from '../../common/errors.ts';
import { overlap } from './block-list.ts';
import type { Filter, Rules } from './rules.ts';
import { WithheldError } from './withheld-error.ts';

/** The rules that differ between kinds. An address does not tell the kind: a tool and a repository can share one. */
interface KindRules {
  /** Returns why the settings leave out an address or a version; undefined when it is mirrored. */
  notMirrored(rules: Rules, subject: Subject): LarderError | undefined;
  /** Whether an address needs a token even where anonymous clients may read. */
  isPrivate(rules: Rules, address: string): boolean;
  /** Whether a host may have addresses of this kind that anonymous clients must not see. */
  hasPrivate(rules: Rules, host: string): boolean;
  /** Lists patterns for what is mirrored of a host, private or not. */
  listMirrored(rules: Rules, host: string): readonly Pattern[];
  /** Whether the upstream of an address gets each client's own token. */
  forwardsToken(rules: Rules, address: string): boolean;
  /**
   * For `larder allow`: lists the addresses of this kind with this path, at each host that a pattern matches.
   * @throws INVALID_ADDRESS
   */
  listAddresses(rules: Rules, pattern: Pattern, path: string): string[];
}

export const KIND_RULES: Record<KindName, KindRules> = {
  provider: {
    notMirrored: (rules, subject) => {
      const { providers } = rules.ownNamespaces;
      if (providers.isPublishedHere(subject.address)) return undefined;
      return providers.refusalAtPublicRegistry(subject.address) ?? notIncluded(rules, subject);
    },
    // A block such as `*/acme/widget` is listed for the public registries too, where it would reveal the private name.
    isPrivate: ({ ownNamespaces: { providers } }, address) =>
      address.split('/').length <= 3 && (providers.findMeant(address)?.isPrivate || providers.isPrivate(address)),
    hasPrivate: ({ ownNamespaces }, host) => ownNamespaces.providers.listPrivate(host).length > 0,
    listMirrored: (rules, host) => [
      ...listIncluded(rules, host),
      ...rules.ownNamespaces.providers.all.flatMap((own) => (own.hostname === host ? new Pattern(own.name) : [])),
    ],
    forwardsToken: (rules, address) => {
      const { providers } = rules.ownNamespaces;
      return !providers.isPublishedHere(address) && registryForwardsToken(rules, address);
    },
    listAddresses: (rules, pattern, path) => (path.split('/').length === 2 ? atRegistries(rules, pattern, path) : []),
  },
  module: {
    notMirrored: (rules, subject) =>
      rules.ownNamespaces.refusalAtPublicRegistry(subject.address) ?? notIncluded(rules, subject),
    isPrivate: ({ ownNamespaces }, address) => ownNamespaces.isPrivate(address),
    hasPrivate: ({ ownNamespaces }, host) => ownNamespaces.hasPrivate(host),
    listMirrored: listIncluded,
    forwardsToken: registryForwardsToken,
    listAddresses: (rules, pattern, path) => (path.split('/').length === 3 ? atRegistries(rules, pattern, path) : []),
  },
  repository: {
    notMirrored: notServed,
    isPrivate: (rules, address) => !isServed(rules, address) && rules.ownNamespaces.isPrivateRepository(address),
    hasPrivate: (rules, host) => rules.served.has(host) && !isServed(rules, host),
    listMirrored: ({ served }, host) => served.get(host) ?? [],
    forwardsToken: () => false,
    listAddresses: () => [], // a repository has no versions, and so no cooldown
  },
  tool: {
    notMirrored: notListed,
    isPrivate: ({ tools }, address) => tools.isPrivate(address),
    hasPrivate: ({ tools }, host) =>
      host === TOOL_HOST && tools.patterns.some(({ parts }) => tools.isPrivate(parts.join('/'))),
    listMirrored: ({ tools }, host) => (host === TOOL_HOST ? tools.patterns : []),
    forwardsToken: () => false,
    listAddresses: ({ tools }, pattern, path) => {
      const address = `${TOOL_HOST}/${path}`;
      const isListed = pattern.matchesHost(TOOL_HOST) && isToolAddress(address) && tools.includes(address);
      return isListed ? [`${Tool.parse(address)}`] : [];
    },
  },
};

export function nameOf({ address, version }: Subject): string {
  return version ? `${address} ${version}` : address;
}

/**
 * Whether a pattern would tell anonymous clients a private name at a host. That is so if it names something private, or
 * if the host has private addresses and the pattern matches none of its public ones.
 */
export function revealsPrivate(rules: Rules, pattern: Pattern, host: string): boolean {
  if (pattern.parts.slice(1).every((part) => part === '*')) return false;
  const kinds = Object.values(KIND_RULES);
  const isPrivate = ({ parts }: Pattern): boolean =>
    kinds.some((kind) => kind.isPrivate(rules, [host, ...parts.slice(1)].join('/')));
  if (isPrivate(pattern)) return true;
  if (!kinds.some((kind) => kind.hasPrivate(rules, host))) return false;
  return !kinds
    .flatMap((kind) => kind.listMirrored(rules, host))
    .some((one) => !isPrivate(one) && overlap(one, pattern));
}

function listIncluded({ registries }: Rules, host: string): Pattern[] {
  const { filters = [] } = registries.get(host) ?? {};
  return filters.flatMap(({ include }) => (include.length > 0 ? include : new Pattern(host)));
}

function notIncluded({ registries, clis }: Rules, subject: Subject): LarderError | undefined {
  const { address, version } = subject;
  const host = hostOf(address);
  const registry = registries.get(host);
  const orOwn = subject.kind === 'provider' ? ', or an own namespace to providers.namespaces' : '';
  if (!registry) return refuse(host, `an operator can add it to upstreams.hosts${orOwn}`);
  if (address === host) return undefined; // the registry itself, as for a search
  const cli = Cli.at(address);
  if (cli && !clis.some(({ path }) => path === cli.path))
    return refuse(address, `an operator can add ${cli.name} to clis.${host}.products`);
  const includes = (pattern: Pattern) => (version === undefined ? pattern.matches(address) : pattern.covers(subject));
  const passes = ({ include, exclude }: Filter): boolean =>
    (include.length === 0 || include.some(includes)) && !exclude.some((pattern) => pattern.covers(subject));
  if (registry.filters.every(passes)) return undefined;
  return refuse(nameOf(subject), 'see include and exclude of the registry');
}

function isServed({ served }: Rules, address: string): boolean {
  return served.get(hostOf(address))?.some((pattern) => pattern.matches(address)) ?? false;
}

function notServed(rules: Rules, { address }: Subject): LarderError | undefined {
  if (isServed(rules, address)) return undefined;
  const host = hostOf(address);
  const remedy = rules.served.has(host) ? `add it to git.${host}.serve` : `add ${host} to git`;
  return refuse(address, `an operator can ${remedy}`);
}

function notListed({ tools }: Rules, subject: Subject): LarderError | undefined {
  const { address, version } = subject;
  if (tools.includes(address, version)) return undefined;
  const isNamed = tools.patterns.some((pattern) => pattern.matches(address));
  if (isNamed) return refuse(nameOf(subject), 'see tools.releases and tools.exclude');
  return refuse(address, 'an operator can add it to tools.releases');
}

function registryForwardsToken({ registries }: Rules, address: string): boolean {
  return registries.get(hostOf(address))?.forwardsToken === true;
}

function atRegistries({ registries, clis }: Rules, pattern: Pattern, path: string): string[] {
  const canHave = (host: string): boolean => {
    const published = clis.filter(({ hostname }) => hostname === host); // a publisher has nothing but its CLIs
    return published.length === 0 || published.some((cli) => cli.path === path.toLowerCase());
  };
  const hosts = [...registries.keys()].filter((host) => pattern.matchesHost(host) && canHave(host));
  return hosts.map((host) => `${parseAddress(`${host}/${path}`)}`);
}

function refuse(name: string, hint: string): LarderError {
  return new WithheldError('NOT_ALLOWED', name, 'not mirrored here', { hint });
}

function hostOf(address: string): string {
  const end = address.indexOf('/');
  return end < 0 ? address : address.slice(0, end);
}
