import type { Version } from '../address/version.ts';
import { explain, LarderError } from '../errors.ts';
import type { Policy } from '../policy/policy.ts';
import { WithheldError } from '../policy/withheld-error.ts';
import type { ListedVersion } from '../upstream/version-list.ts';
import type { ClientRules } from './client-rules.ts';
import type { DatedAddress, DateParts } from './dates.ts';
import { readDates } from './dates.ts';
import type { FirstSeenRecords } from './first-seen.ts';

/** From when the age of each version counts. */
export interface Ages {
  /** In milliseconds since the epoch. A version with 0 counts as old. */
  readonly since: Record<Version, number>;
  /** The versions that may be old, but count from when the mirror first saw them because they have no date. */
  readonly undated?: readonly Version[];
  /** Why dates of publication are missing, if a version is held back for lack of one. */
  readonly missingDates?: LarderError | undefined;
}

export interface CooldownParts extends DateParts {
  readonly policy: Policy;
  readonly firstSeen: FirstSeenRecords;
}

interface Question {
  readonly rules: ClientRules;
  readonly directory: string;
  readonly listed: readonly ListedVersion[];
  readonly listStored: () => Promise<readonly ListedVersion[]>;
  /** When the client asked, by `performance.now()`. */
  readonly startedAt: number;
}

/**
 * Returns the ages of the listed versions of an address that has a cooldown. A version is at least as old as the list in
 * which the mirror first saw it, and only its date of publication can make it older. So a missing date never shortens a
 * cooldown, and dates are looked up only for versions that would otherwise be held back.
 * @throws STORAGE
 */
export async function readAges(parts: CooldownParts, dated: DatedAddress, question: Question): Promise<Ages> {
  const { rules, directory, listed, listStored, startedAt } = question;
  const { policy, firstSeen: records } = parts;
  const { source, address } = dated;
  const firstSeen = await records.note(directory, listed);
  if (listed.length === 0 || (!source && !policy.holdsUndated)) return { since: firstSeen };

  const firstListAt = await records.findFirstList(directory, firstSeen);
  const seenAt = (version: Version): number => firstSeen[version] || firstListAt;
  const isHeld = (version: Version): boolean => rules.heldUntil(version, seenAt(version)) > Date.now();
  const held = listed.map(({ version }) => version).filter(isHeld);
  const since = { ...firstSeen, ...Object.fromEntries(held.map((version) => [version, seenAt(version)])) };
  // If the mirror has seen a version appear, that time wins over a date of publication that the publisher could
  // backdate.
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

/** Applies all rules to a version. The cooldown does not call a version new whose date could not be read. */
export function findRefusal(rules: ClientRules, version: Version, ages: Ages): LarderError | undefined {
  const { since, undated, missingDates } = ages;
  const refusal = rules.refusal(version, since[version]);
  if (!(refusal instanceof WithheldError && refusal.isCooldown && undated?.includes(version))) return refusal;
  const day = new Date(rules.heldUntil(version, since[version] ?? 0)).toISOString().slice(0, 10);
  const reason = `held back until ${day}, because no date of publication could be read`;
  const hint = missingDates && explain(missingDates);
  return new WithheldError(refusal.code, refusal.subject, reason, { hint, isCooldown: true });
}
