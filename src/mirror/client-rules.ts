import type { Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import { LarderError } from '../common/errors.ts';
import type { Client } from '../policy/identity/client.ts';
import { nameOf } from '../policy/rules/kind-rules.ts';
import type { Policy } from '../policy/rules/policy.ts';
import { WithheldError } from '../policy/rules/withheld-error.ts';

/** The policy, as it applies to one client and one address. */
export class ClientRules {
  /** The addresses that the content has moved to. Their rules apply too. */
  readonly movedTo = new Set<string>();
  /** The addresses that the content had before. Only their blocks apply. */
  private readonly movedFrom = new Set<string>();

  /**
   * @param client undefined for maintenance, to which no rule applies
   * @param subject what the client wants: the address, with the version once `select` has been called
   * @throws a refusal of the policy
   */
  constructor(
    private readonly policy: Policy,
    private readonly client: Client | undefined,
    public subject: Subject,
  ) {
    this.select(undefined);
  }

  /** Makes a version the subject, if all rules but the cooldown allow it. @throws a refusal of the policy */
  select(version: Version | undefined): void {
    const refusal = this.refusal(version);
    if (refusal) throw refusal;
    this.subject = { ...this.subject, version };
  }

  /** Applies the rules of other addresses from now on, except their cooldowns. @throws a refusal of the policy */
  follow(movedTo: readonly string[], movedFrom: readonly string[] = []): void {
    for (const address of movedTo) this.movedTo.add(address);
    for (const address of movedFrom) this.movedFrom.add(address);
    if (movedTo.length > 0 || movedFrom.length > 0) this.select(this.subject.version);
  }

  /**
   * Returns the policy's refusal of a version, if any, under the current address and those given to `follow`.
   * @param since the time from which the version's age counts; without it, no cooldown applies
   */
  refusal(version: Version | undefined, since?: number): LarderError | undefined {
    const { client, policy, subject } = this;
    if (!client) return undefined;
    for (const address of this.movedTo) {
      const refusal = policy.refusal(client, { ...subject, address, version });
      if (!refusal) continue;
      const moved = `${subject.address} has moved to ${address}, and`;
      if (!(refusal instanceof WithheldError))
        return new LarderError(refusal.code, `${moved} ${refusal.message}`, refusal);
      return new WithheldError(refusal.code, `${moved} ${refusal.subject}`, refusal.reason, refusal);
    }
    for (const address of this.movedFrom) {
      const block = policy.blocks.find({ ...subject, address, version });
      if (!block) continue;
      const reason = `blocked under an earlier name: ${block.reason}`; // that name may be private
      return new WithheldError('BLOCKED', nameOf({ ...subject, version }), reason);
    }
    return policy.refusal(client, { ...subject, version }, since);
  }

  /** Returns when the cooldown of a version ends; 0 when it has none. Times are in milliseconds since the epoch. */
  heldUntil(version: Version, since: number): number {
    return this.policy.heldUntil({ ...this.subject, version }, since);
  }

  /** Whether any version of the address may have a cooldown. */
  get hasCooldown(): boolean {
    return this.policy.hasCooldown(this.subject.address);
  }
}
