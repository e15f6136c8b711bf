import type { Subject } from '../../address/pattern.ts';
import type { Background } from '../../common/background.ts';
import { LarderError } from '../../common/errors.ts';
import type { Client } from '../identity/client.ts';
import type { Allowances } from './allowances.ts';
import type { Blocks } from './blocks.ts';
import { KIND_RULES, nameOf } from './kind-rules.ts';
import type { Rules } from './rules.ts';
import { WithheldError } from './withheld-error.ts';

const NOTE_AGAIN_MS = 60_000;

/** Decides what clients may have, for every protocol and every operation. */
export class Policy {
  constructor(
    private readonly rules: Rules,
    readonly blocks: Blocks,
    private readonly allowances: Allowances,
  ) {}

  /** Notes the names of own namespaces in the store, so that their blocks and their privacy outlast a change of the settings. */
  async start(background: Background): Promise<void> {
    const { ownNamespaces } = this.rules;
    if (!ownNamespaces.hostname) return;
    const note = (): Promise<void> => ownNamespaces.noteSettings(this.blocks.listStrays());
    await note().catch(() => {}); // a full store can still serve; the task below tries again, and reports a failure
    background.every('noting the names of own namespaces', NOTE_AGAIN_MS, note, 0);
  }

  /** Names the blocks that may be meant for own modules and do not apply to them, because their hostname is unknown. */
  listWarnings(): string[] {
    const { ownNamespaces } = this.rules;
    if (!ownNamespaces.hostname) return [];
    return this.blocks
      .listStrays()
      .filter((pattern) => !ownNamespaces.fitsAnyHostname(pattern))
      .map(
        ({ text, parts }) =>
          `the block ${text} has no effect, because ${parts[0]} is not mirrored here; if it is meant for own modules, block them under their present name, and remove it`,
      );
  }

  /** Returns a function that tells whether the blocks, the allowances and the private namespaces are still the same. */
  watch(): () => boolean {
    const watches = [this.blocks.watch(), this.allowances.watch(), this.rules.ownNamespaces.watch()];
    return () => watches.every((isSame) => isSame());
  }

  /**
   * Returns why the client may not have something: NOT_ALLOWED, UNAUTHENTICATED, FORBIDDEN or BLOCKED. Returns undefined
   * when it may. A registry that gets the client's own token has to agree as well.
   * @param firstSeen for a version that is not stored: when its cooldown began, in milliseconds since the epoch
   */
  refusal(client: Client, subject: Subject, firstSeen?: number): LarderError | undefined {
    return (
      KIND_RULES[subject.kind].notMirrored(this.rules, subject) ??
      this.notGranted(client, subject) ??
      this.blocked(subject) ??
      this.tooNew(subject, firstSeen)
    );
  }

  /** Like `refusal`, for a public repository that a served one has moved to. It need not be listed in `serve`. */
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

  /** Whether the cooldown applies to the first version list from a registry that gives no release dates. */
  get holdsUndated(): boolean {
    return this.rules.holdsUndated;
  }

  /** Returns whether all addresses of a registry are mirrored. */
  mirrorsAll(hostname: string): boolean {
    const { filters = [] } = this.rules.registries.get(hostname) ?? {};
    return filters.every(({ include, exclude }) => {
      const isIncluded = include.length === 0 || include.some((pattern) => pattern.covers({ address: hostname }));
      return isIncluded && exclude.length === 0;
    });
  }

  /** Whether the registry of an address gets each client's own token, and so decides what the client may have. */
  forwardsToken({ kind, address }: Subject): boolean {
    return KIND_RULES[kind].forwardsToken(this.rules, address);
  }

  /** Returns whether the client may have anything at all. */
  admits({ addresses, token }: Client): boolean {
    if (addresses.length > 0) return true;
    return token !== undefined && [...this.rules.registries.values()].some(({ forwardsToken }) => forwardsToken);
  }

  private notGranted(
    { name, addresses, token, isAnonymous, refusal }: Client,
    { kind, address }: Subject,
  ): LarderError | undefined {
    const needsToken = isAnonymous && KIND_RULES[kind].isPrivate(this.rules, address);
    if (!needsToken && addresses.some((pattern) => pattern.matches(address))) return undefined;
    if (!isAnonymous) return new LarderError('FORBIDDEN', `${name} may not read ${address}`);
    if (token && this.forwardsToken({ kind, address })) return undefined;
    if (refusal) return refusal;
    const message = token ? 'this mirror does not know the token' : 'this mirror needs a token';
    const forGit = kind === 'repository' ? ', or give it to git as the password' : '';
    const hint = `get one on the mirror's page Connect, and run setup.sh with it${forGit}`;
    return new LarderError('UNAUTHENTICATED', message, { hint });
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
