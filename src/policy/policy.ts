import { Cli } from '../address/cli.ts';
import type { Pattern, Subject } from '../address/pattern.ts';
import { LarderError } from '../errors.ts';
import type { Allowances } from './allowances.ts';
import type { Blocks } from './blocks.ts';
import type { Client } from './client.ts';
import type { Rules } from './rules.ts';
import { WithheldError } from './withheld-error.ts';

/** Decides what clients may have, for every protocol and every operation. */
export class Policy {
  constructor(
    private readonly rules: Rules,
    readonly blocks: Blocks,
    private readonly allowances: Allowances,
  ) {}

  /** Returns a function that tells whether what operators have blocked and let in is still the same. */
  watch(): () => boolean {
    const [hasSameBlocks, hasSameAllowances] = [this.blocks.watch(), this.allowances.watch()];
    return () => hasSameBlocks() && hasSameAllowances();
  }

  /**
   * Returns why the client may not have something: NOT_ALLOWED, UNAUTHENTICATED, FORBIDDEN or BLOCKED. Returns undefined
   * when it may. A registry that gets the client's own token has to agree as well.
   * @param firstSeen from when the age of a version counts that is not stored, in milliseconds since the epoch
   */
  refusal(client: Client, subject: Subject, firstSeen?: number): LarderError | undefined {
    return (
      this.notMirrored(subject) ??
      this.notGranted(client, subject) ??
      this.blocked(subject) ??
      this.tooNew(subject, firstSeen)
    );
  }

  /** Like `refusal`, for a repository that `serve` need not name: a public one that a served one has moved to. */
  refusalIfMirrored(client: Client, subject: Subject): LarderError | undefined {
    return this.notGranted(client, subject) ?? this.blocked(subject);
  }

  /** Returns when the cooldown of a version ends, in milliseconds since the epoch. */
  heldUntil(subject: Subject, firstSeen: number): number {
    const age = this.rules.ages.find(({ pattern }) => pattern.covers(subject))?.age;
    return age && firstSeen && !this.allowances.covers(subject) ? firstSeen + age : 0;
  }

  /** Returns whether any version of the address may have a cooldown. */
  hasCooldown(address: string): boolean {
    return this.rules.ages.some(({ pattern, age }) => age && pattern.matches(address));
  }

  /** Whether the first list of a registry without dates of publication counts as new. */
  get holdsUndated(): boolean {
    return this.rules.holdsUndated;
  }

  /** Returns whether all addresses of a registry are mirrored. */
  mirrorsAll(hostname: string): boolean {
    const { include = [], exclude = [] } = this.rules.registries.get(hostname) ?? {};
    const isIncluded = include.length === 0 || include.some((pattern) => pattern.covers({ address: hostname }));
    return isIncluded && exclude.length === 0;
  }

  /** Whether the registry of an address gets each client's own token, and so decides what the client may have. */
  forwardsToken({ kind, address }: Subject): boolean {
    const isOfRegistry = kind === 'provider' || kind === 'module';
    return isOfRegistry && this.rules.registries.get(hostOf(address))?.forwardsToken === true;
  }

  /** Returns whether the client may have anything at all. */
  admits({ addresses, token }: Client): boolean {
    if (addresses.length > 0) return true;
    return token !== undefined && [...this.rules.registries.values()].some(({ forwardsToken }) => forwardsToken);
  }

  /** A new kind does not compile until it has a branch here. A tool and a git repository can have the same address. */
  private notMirrored(subject: Subject): LarderError | undefined {
    switch (subject.kind) {
      case 'provider':
        return this.notIncluded(subject);
      case 'module':
        return this.rules.ownNamespaces.refusalAtPublicRegistry(subject.address) ?? this.notIncluded(subject);
      case 'repository':
        return this.notServed(subject);
      case 'tool':
        return this.notListed(subject);
      default:
        return subject.kind satisfies never;
    }
  }

  private notServed({ address }: Subject): LarderError | undefined {
    const host = hostOf(address);
    const served = this.rules.served.get(host);
    if (served?.some((pattern) => pattern.matches(address))) return undefined;
    const remedy = served ? `add it to git.${host}.serve` : `add ${host} to git`;
    return refuse(address, `an operator can ${remedy}`);
  }

  private notListed(subject: Subject): LarderError | undefined {
    const { address, version } = subject;
    const { tools } = this.rules;
    if (tools.includes(address, version)) return undefined;
    const isNamed = tools.patterns.some((pattern) => pattern.matches(address));
    if (isNamed) return refuse(nameOf(subject), 'see tools.releases and tools.exclude');
    return refuse(address, 'an operator can add it to tools.releases');
  }

  private notIncluded(subject: Subject): LarderError | undefined {
    const { address, version } = subject;
    const host = hostOf(address);
    const registry = this.rules.registries.get(host);
    if (!registry) return refuse(host, 'an operator can add it to upstreams.hosts');
    if (address === host) return undefined; // the registry itself, as for a search
    const cli = Cli.at(address);
    if (cli && !this.rules.clis.some(({ path }) => path === cli.path))
      return refuse(address, `an operator can add ${cli.name} to clis.${host}.products`);
    const includes = (pattern: Pattern) => (version === undefined ? pattern.matches(address) : pattern.covers(subject));
    const isIncluded = registry.include.length === 0 || registry.include.some(includes);
    if (isIncluded && !registry.exclude.some((pattern) => pattern.covers(subject))) return undefined;
    return refuse(nameOf(subject), 'see include and exclude of the registry');
  }

  private notGranted(
    { name, addresses, token, isAnonymous, refusal }: Client,
    { kind, address }: Subject,
  ): LarderError | undefined {
    const needsToken = isAnonymous && this.isPrivate({ kind, address });
    if (!needsToken && addresses.some((pattern) => pattern.matches(address))) return undefined;
    if (!isAnonymous) return new LarderError('FORBIDDEN', `${name} may not read ${address}`);
    if (token && this.forwardsToken({ kind, address })) return undefined;
    if (refusal) return refusal;
    const message = token ? 'this mirror does not know the token' : 'this mirror needs a token';
    const forGit = kind === 'repository' ? ', or give it to git as the password' : '';
    const hint = `get one on the mirror's page Connect, and run setup.sh with it${forGit}`;
    return new LarderError('UNAUTHENTICATED', message, { hint });
  }

  /** Whether something needs a token even where anonymous clients may read. */
  private isPrivate({ kind, address }: Subject): boolean {
    const { tools, ownNamespaces } = this.rules;
    return kind === 'tool' ? tools.isPrivate(address) : kind === 'module' && ownNamespaces.isPrivate(address);
  }

  private blocked(subject: Subject): LarderError | undefined {
    const block = this.blocks.find(subject);
    return block && new WithheldError('BLOCKED', nameOf(subject), `blocked: ${block.reason}`);
  }

  private tooNew(subject: Subject, firstSeen: number | undefined): LarderError | undefined {
    const until = firstSeen && this.heldUntil(subject, firstSeen);
    if (!until || until <= Date.now()) return undefined;
    const day = new Date(until).toISOString().slice(0, 10);
    return new WithheldError('NOT_ALLOWED', nameOf(subject), `new and held back until ${day}`, { isCooldown: true });
  }
}

function refuse(name: string, hint: string): LarderError {
  return new WithheldError('NOT_ALLOWED', name, 'not mirrored here', { hint });
}

function hostOf(address: string): string {
  const end = address.indexOf('/');
  return end < 0 ? address : address.slice(0, end);
}

function nameOf({ address, version }: Subject): string {
  return version ? `${address} ${version}` : address;
}
