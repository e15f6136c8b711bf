import type { Version } from '../address/version.ts';
import type { Answer, HostState } from '../cache/metadata-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { explain, type LarderError } from '../errors.ts';
import { WithheldError } from '../policy/withheld-error.ts';
import type { ListedVersion, VersionList } from '../upstream/version-list.ts';
import type { ClientRules } from './client-rules.ts';
import { type Ages, findRefusal } from './cooldown.ts';
import type { News } from './new-versions.ts';
import { describeWithheld, readWithheld, type Withheld } from './withheld.ts';

const SEALED_WARNING = 'This mirror is sealed and lists only what is stored.';
const OUTAGE_WARNING = 'Not stored, and left out while';

/** The versions that a client is told about, and those that the policy refuses. */
export interface Offer extends VersionList {
  readonly withheld: readonly Withheld[];
  readonly stored: readonly ListedVersion[];
  /** The stored versions that are offered without the origin, because it does not list them or the mirror is sealed. */
  readonly unlisted: readonly Version[];
  /** Why versions are held back although they may be old enough. */
  readonly missingDates?: LarderError | undefined;
}

interface Sources {
  /** The list of the origin. While the mirror is sealed, none of its versions is offered. */
  readonly list: VersionList;
  readonly stored: readonly ListedVersion[];
  readonly ages: Ages;
  readonly isSealed: boolean;
  /** Whether blocked versions stay in the list. */
  readonly listsBlocked: boolean;
}

/**
 * Joins the versions of the origin and of the store, and applies the rules. Limits `validity` to the time when the next
 * cooldown ends.
 */
export function makeOffer(
  { list, stored, ages, isSealed, listsBlocked }: Sources,
  rules: ClientRules,
  validity: Validity,
): Offer & News {
  const { since, missingDates } = ages;
  const versions = new Map((isSealed ? [] : list.versions).map((listed) => [listed.version, listed]));
  const unlisted = stored.map(({ version }) => version).filter((version) => !versions.has(version));
  for (const entry of stored) {
    const listed = versions.get(entry.version) ?? entry;
    const platforms = new Set([...listed.platforms, ...entry.platforms]);
    versions.set(entry.version, { ...listed, platforms: [...platforms] });
    delete since[entry.version]; // what is stored has no cooldown
  }
  const now = Date.now();
  const withheld = [...versions.keys()].flatMap((version): Withheld[] => {
    const refusal = findRefusal(rules, version, ages);
    if (!(refusal instanceof WithheldError && refusal.isCooldown)) return refusal ? [{ version, refusal }] : [];
    return [{ version, refusal, heldUntil: rules.heldUntil(version, since[version] ?? 0) }];
  });
  for (const { version, refusal } of withheld) {
    const heldUntil = rules.heldUntil(version, since[version] ?? 0);
    if (heldUntil > now) validity.until(heldUntil);
    if (!listsBlocked || refusal.code !== 'BLOCKED') versions.delete(version);
  }
  const { knownSince = now, added } = list;
  const [isAdded, isStored] = [new Set(added), new Set(stored.map(({ version }) => version))];
  const wasHeld = (version: Version): boolean =>
    since[version] !== undefined && rules.heldUntil(version, since[version]) > knownSince;
  const newcomers = [...versions.keys()].filter(
    (version) => !isStored.has(version) && (isAdded.has(version) || wasHeld(version)),
  );
  const warnings = [...list.warnings, ...describeWithheld(withheld)];
  if (missingDates) warnings.push(`${explain(missingDates)}.`);
  if (isSealed) warnings.push(SEALED_WARNING);
  else withheld.push(...readWithheld(rules.subject.address, list).filter(({ version }) => !versions.has(version)));
  const { withdrawn } = list;
  return { versions: [...versions.values()], warnings, withdrawn, withheld, unlisted, missingDates, stored, newcomers };
}

/** Whether a list is that of another Larder, which says that it has left out versions that its origin has. */
export function isPartial(list: VersionList): boolean {
  return findOmission(list) !== undefined;
}

/** Returns the warning by which a list says that versions are left out. */
export function findOmission({ warnings }: VersionList): string | undefined {
  return warnings.find((warning) => warning === SEALED_WARNING || warning.startsWith(OUTAGE_WARNING));
}

interface Hosts {
  /** The hostname of the origin, for the warning. */
  readonly hostname: string;
  readonly listHost: HostState;
  readonly fileHost: HostState;
}

/**
 * Leaves versions out of an offer while the origin or its files cannot be reached. `validity` ends when such an outage
 * begins.
 */
export function leaveOutInOutage(
  answer: Answer<Offer & News>,
  unstored: readonly Version[],
  { hostname, listHost, fileHost }: Hosts,
  validity: Validity,
): Answer<Offer & News> {
  const findFailure = (): LarderError | undefined =>
    [listHost.findTrouble(), fileHost.findTrouble()].find((trouble) => trouble && trouble.kind !== 'slow')?.error;
  const outage = findFailure() ?? (listHost.findTrouble()?.kind === 'slow' ? undefined : answer.stale);
  validity.while(() => !outage && !findFailure());
  if (!outage) return answer;
  const versions = answer.value.versions.filter(({ version }) => !unstored.includes(version));
  const warning = `${OUTAGE_WARNING} ${hostname} or its files cannot be reached: ${unstored.join(', ')}.`;
  return {
    ...answer,
    stale: outage,
    value: { ...answer.value, versions, warnings: [...answer.value.warnings, warning] },
  };
}
