import { compareVersions, isPrerelease, type Version } from '../address/version.ts';
import type { ListedVersion, VersionList } from '../upstream/registry/version-list.ts';

export interface News {
  readonly stored: readonly ListedVersion[];
  /** The versions that are offered now, are not stored, and were not offered when the mirror first had the list. */
  readonly newcomers: readonly Version[];
}

/**
 * Returns the list `later`, with `added` set to the versions that were not in the first list that the mirror fetched.
 */
export function noteAdditions(earlier: VersionList | undefined, later: VersionList): VersionList {
  if (!earlier) return { ...later, knownSince: Date.now(), added: [] };
  const original = new Set(earlier.versions.map(({ version }) => version));
  for (const version of earlier.added ?? []) original.delete(version);
  const added = later.versions.map(({ version }) => version).filter((version) => !original.has(version));
  return { ...later, knownSince: earlier.knownSince ?? Date.now(), added };
}

export function hasAdditions(earlier: VersionList, later: VersionList): boolean {
  const known = new Set(earlier.versions.map(({ version }) => version));
  return later.versions.some(({ version }) => !known.has(version));
}

/** Returns the new versions that a constraint such as `~> 1.0` may choose instead of a stored one. */
export function selectDisplacing({ stored, newcomers }: News): Version[] {
  const [oldest] = stored.map(({ version }) => version).sort(compareVersions);
  if (oldest === undefined) return [];
  return newcomers.filter((version) => !isPrerelease(version) && compareVersions(version, oldest) > 0);
}

/**
 * Returns the new versions that clients will probably choose next: the newest overall, and the newest in each major and
 * minor series that has a stored version.
 */
export function selectSuccessors(news: News): Version[] {
  const stored = news.stored.map(({ version }) => version).filter((version) => !isPrerelease(version));
  const newestFirst = [...selectDisplacing(news), ...stored].sort((a, b) => compareVersions(b, a));
  const prefixes = stored.flatMap((version) => {
    const [major, minor] = version.split('.');
    return ['', `${major}.`, `${major}.${minor}.`];
  });
  const newest = Array.from(new Set(prefixes), (prefix) => newestFirst.find((version) => version.startsWith(prefix)));
  return news.newcomers.filter((version) => newest.includes(version));
}
