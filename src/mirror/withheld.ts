import { isVersion, type Version } from '../address/version.ts';
import type { LarderError } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import { WithheldError } from '../policy/rules/withheld-error.ts';
import type { VersionList } from '../upstream/registry/version-list.ts';

/** A version that the policy refuses to a client. */
export interface Withheld {
  readonly version: Version;
  readonly refusal: LarderError;
  /** When the cooldown ends, in milliseconds since the epoch. Set only if the cooldown is the reason. */
  readonly heldUntil?: number;
}

/**
 * Returns one warning for each reason, with the versions that are refused for it. Never reword the warning: every
 * release of Larder that uses this mirror as its upstream parses it with `readWithheld`.
 */
export function describeWithheld(withheld: readonly Withheld[]): string[] {
  const byReason = new Map<string, Version[]>();
  for (const { version, refusal } of withheld) {
    const reason = refusal instanceof WithheldError ? refusal.reason : refusal.message;
    remember(byReason, reason, () => []).push(version);
  }
  return Array.from(byReason, ([reason, versions]) => `This mirror does not offer ${versions.join(', ')} (${reason}).`);
}

/**
 * Parses the warnings of another Larder's `describeWithheld`. The registry protocol has no other field for a reason.
 */
export function readWithheld(address: string, { warnings }: VersionList): readonly Withheld[] {
  return warnings.flatMap((warning) => {
    const [, versions = '', reason = ''] = /^This mirror does not offer ([^(]+) \((.+)\)\.$/.exec(warning) ?? [];
    const code = reason.startsWith('blocked: ') ? 'BLOCKED' : 'NOT_ALLOWED';
    const hint = 'this is a rule of the mirror that this one asks';
    return versions
      .split(', ')
      .filter(isVersion)
      .map((version) => ({ version, refusal: new WithheldError(code, `${address} ${version}`, reason, { hint }) }));
  });
}
