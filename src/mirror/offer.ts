import type { Version } from '../address/version.ts';
import type { Validity } from '../cache/validity.ts';
import { explain, type LarderError } from '../common/errors.ts';
import { WithheldError } from '../policy/rules/withheld-error.ts';
import type { ListedVersion, VersionList } from '../upstream/registry/version-list.ts';
import type { ClientRules } from './client-rules.ts';
import { type Ages, findRefusal } from './cooldown.ts';
import type { News } from './new-versions.ts';
import { describeWithheld, readWithheld, type Withheld } from './withheld.ts';

const SEALED_WARNING = 'This mirror is sealed and lists only what is stored.';
export const OUTAGE_WARNING = 'Not stored, and left out while';

/** The versions that are listed for a client, and those that the policy withholds from it. */
export interface Offer extends VersionList, News {
  readonly withheld: readonly Withheld[];
  /** The stored versions that are offered without the origin, because it does not list them or the mirror is sealed. */
  readonly unlisted: readonly Version[];
  /** Why publication dates could not be read. Set only if versions are held back for that reason. */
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
 * Merges the origin's versions with the stored ones, and applies the policy. Makes `validity` end when the next
 * cooldown ends.
 */
export function makeOffer(
  { list, stored, ages, isSealed, listsBlocked }: Sources,
  rules: ClientRules,
  validity: Validity,
): Offer {
  const { since, missingDates } = ages;
  const versions = new Map((isSealed ? [] : list.versions).map((listed) => [listed.version, listed]));
  const unlisted = stored.map(({ version }) => version).filter((version) => !versions.has(version));
  for (const entry of stored) {
    const listed = versions.get(entry.version) ?? entry;
    const platforms = new Set([...listed.platforms, ...entry.platforms]);
    versions.set(entry.version, { ...listed, platforms: [...platforms] });
    delete since[entry.version]; // a stored version has no cooldown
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

/** Returns the warning with which another Larder says that its list omits versions, because it is sealed or in an outage. */
export function findOmission({ warnings }: VersionList): string | undefined {
  return warnings.find((warning) => warning === SEALED_WARNING || warning.startsWith(OUTAGE_WARNING));
}
