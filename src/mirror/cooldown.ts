import type { Version } from '../address/version.ts';
import { explain, LarderError } from '../common/errors.ts';
import type { Policy } from '../policy/rules/policy.ts';
import { WithheldError } from '../policy/rules/withheld-error.ts';
import type { ListedVersion } from '../upstream/registry/version-list.ts';
import type { ClientRules } from './client-rules.ts';
import { type DatedAddress, type DateParts, readDates } from './dates.ts';
import type { FirstSeenRecords } from './first-seen.ts';

/** The time from which the age of each version counts for the cooldown. */
export interface Ages {
  /** In milliseconds since the epoch. A version with 0 counts as old. */
  readonly since: Record<Version, number>;
  /** The versions without a publication date. They may be old, but their age counts from when they were first seen. */
  readonly undated?: readonly Version[];
  /** Why publication dates could not be read. Set only if a version is held back for that reason. */
  readonly missingDates?: LarderError | undefined;
}

export interface CooldownParts extends DateParts {
  readonly policy: Policy;
  readonly firstSeen: FirstSeenRecords;
}

interface AgesQuery {
  readonly rules: ClientRules;
  readonly directory: string;
  readonly listed: readonly ListedVersion[];
  readonly listStored: () => Promise<readonly ListedVersion[]>;
  /** When the client's request began, by `performance.now()`. */
  readonly startedAt: number;
}

/**
 * Returns the ages of the listed versions of an address that has a cooldown. A version's age counts from when the
 * mirror first saw it, or from its publication date if that is earlier. So a failed lookup of dates never shortens a
 * cooldown, and dates are fetched only for versions that would otherwise be held back.
 * @throws STORAGE
 */
export async function readAges(parts: CooldownParts, dated: DatedAddress, query: AgesQuery): Promise<Ages> {
  const { rules, directory, listed, listStored, startedAt } = query;
  const { policy, firstSeen: records } = parts;
  const { source, address } = dated;
  const firstSeen = await records.note(directory, listed);
  if (listed.length === 0 || (!source && !policy.holdsUndated)) return { since: firstSeen };

  const firstListAt = await records.findFirstList(directory, firstSeen);
  const seenAt = (version: Version): number => firstSeen[version] || firstListAt;
  const isHeld = (version: Version): boolean => rules.heldUntil(version, seenAt(version)) > Date.now();
  const held = listed.map(({ version }) => version).filter(isHeld);
  const since = { ...firstSeen, ...Object.fromEntries(held.map((version) => [version, seenAt(version)])) };
  // If publishers can backdate versions, use publication dates only for the versions of the first list (`firstSeen` is
  // 0). For later versions, the mirror has seen when they appeared.
  const datable = held.filter((version) => !firstSeen[version] || !source?.canBeBackdated);
  const withoutDates = { since, undated: held.filter((version) => !firstSeen[version]) };
  if (datable.length === 0 || !source) return withoutDates;

  const stored = new Set((await listStored()).map(({ version }) => version));
  const wanted = datable.filter((version) => !stored.has(version));
  if (wanted.length === 0) return { since };
  const canDoWithout = stored.size > 0 || held.length < listed.length;
  const publication = await readDates(parts, dated, { wanted, startedAt, canDoWithout });
  if (!publication.hasDates) return policy.holdsUndated ? withoutDates : { since: firstSeen };
  const { dates, problem } = publication;
  for (const version of wanted) since[version] = Math.min(dates[version] ?? seenAt(version), seenAt(version));
  const undated = wanted.filter((version) => !dates[version]);
  if (!problem || undated.length === 0) return { since, undated };
  const message = `versions of ${address} are held back while their dates of publication cannot be read: ${problem}`;
  return { since, undated, missingDates: new LarderError('UPSTREAM_UNREACHABLE', message, { hint: source.hint }) };
}

/**
 * Applies all rules to a version. If the cooldown holds it back only because it has no publication date, the refusal
 * says so, instead of claiming that the version is new.
 */
export function findRefusal(rules: ClientRules, version: Version, ages: Ages): LarderError | undefined {
  const { since, undated, missingDates } = ages;
  const refusal = rules.refusal(version, since[version]);
  if (!(refusal instanceof WithheldError && refusal.isCooldown && undated?.includes(version))) return refusal;
  const day = new Date(rules.heldUntil(version, since[version] ?? 0)).toISOString().slice(0, 10);
  const reason = `held back until ${day}, because no date of publication could be read`;
  const hint = missingDates && explain(missingDates);
  return new WithheldError(refusal.code, refusal.subject, reason, { hint, isCooldown: true });
}
