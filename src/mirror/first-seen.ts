import type { Version } from '../address/version.ts';
import type { ListedVersion } from '../upstream/version-list.ts';
import type { Parts } from './mirrored.ts';

/** When a registry first listed each version, in milliseconds since the epoch. Those of the first list have 0. */
export type FirstSeen = Record<Version, number>;

/**
 * Returns the dates of all listed versions, and stores the new ones. The dates are not part of the cached list, which a
 * process without a cooldown may have written.
 * @throws STORAGE when they cannot be read
 */
export async function noteFirstSeen(
  { catalog, logger }: Parts,
  directory: string,
  listed: readonly ListedVersion[],
): Promise<FirstSeen> {
  const record = `${directory.toLowerCase()}/first-seen.json`; // most registries accept any spelling of a module
  const text = await catalog.readText(record);
  const seen: FirstSeen = {};
  try {
    Object.assign(seen, JSON.parse(text ?? '{}'));
  } catch (error) {
    logger.warn('a record is damaged, so all versions count as new; remove it to count them as old', { record, error });
  }
  const added = listed.filter(({ version }) => seen[version] === undefined);
  if (added.length === 0) return seen;
  for (const { version } of added) seen[version] = text === undefined ? 0 : Date.now();
  // A lost write makes a cooldown longer. If it was the first one, the next list counts as the first.
  await catalog.writeText(record, JSON.stringify(seen)).catch((error) => {
    logger.warn('a record could not be written', { record, error });
  });
  return seen;
}
