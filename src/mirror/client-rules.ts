import type { Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import type { LarderError } from '../errors.ts';
import type { Client } from '../policy/client.ts';
import type { Policy } from '../policy/policy.ts';

/** The policy, as it applies to one client and one address. */
export class ClientRules {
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

  /** @param since from when the age of the version counts; without it, no cooldown applies */
  refusal(version: Version | undefined, since?: number): LarderError | undefined {
    return this.client && this.policy.refusal(this.client, { ...this.subject, version }, since);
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
