import type { Platform } from '../address/address.ts';
import { parsePatterns } from '../address/pattern.ts';
import type { Content } from '../storage/layout.ts';
import type { StoredFile } from '../storage/stored-files.ts';
import { listStoredFiles, removeStored } from '../storage/stored-files.ts';
import type { Store } from './inventory.ts';

interface PurgeRequest {
  readonly patterns: readonly string[];
  /** Only the archives of this platform. */
  readonly platform?: Platform | undefined;
  /** Only files that nobody has used for so many milliseconds. */
  readonly unused?: number | undefined;
  /** Whether to remove what is pinned, too. By default a purge of whole versions does, and a narrower one does not. */
  readonly pinned?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface Purged {
  readonly dryRun: boolean;
  /** The versions and repositories that lose something. */
  readonly purged: readonly string[];
  /** Those that stay because they are pinned. */
  readonly pinned: readonly string[];
  /** Those of `purged` that are pinned. */
  readonly despitePins: readonly string[];
  readonly files: readonly string[];
  readonly bytes: number;
}

/**
 * Removes what the request selects. Without `platform` and `unused` it also removes the records of the versions, so that
 * one which its registry has published again can be fetched. A package stays while another version needs it.
 * @throws INVALID_ADDRESS, STORAGE
 */
export async function purge(
  { catalog, kinds }: Store,
  pins: readonly string[],
  request: PurgeRequest,
): Promise<Purged> {
  const { patterns, platform, unused, dryRun = false } = request;
  const isWhole = platform === undefined && unused === undefined;
  const isNamed = parsePatterns(patterns);
  const isSpared = parsePatterns((request.pinned ?? isWhole) ? [] : pins);
  const isMeant = ({ contents, platform: built, usedAt }: StoredFile): boolean =>
    contents.length > 0 &&
    contents.every(isNamed) &&
    (platform === undefined || built?.replace('.tar.gz', '') === platform.replace('.tar.gz', '')) &&
    (unused === undefined || usedAt <= Date.now() - unused);

  catalog.expireAll(); // for what was copied in, and for the latest uses at other replicas
  const meant = (await listStoredFiles(kinds)).filter(isMeant);
  const named = isWhole ? (await Promise.all(kinds.map((kind) => kind.listRecords()))).flat().filter(isNamed) : [];
  const files = meant.filter(({ contents }) => !contents.some(isSpared));
  const records = named.filter((record) => !isSpared(record));
  const purged = [...records, ...files.flatMap(({ contents }) => contents)];
  if (!dryRun) {
    await removeStored(catalog, files);
    // The records last: after an interruption, only they tell whose packages are left.
    await catalog.removeAll(records.map(({ path }) => path));
    catalog.announcePurge();
  }
  return {
    dryRun,
    purged: namesOf(purged),
    despitePins: namesOf(purged.filter(parsePatterns(pins))),
    pinned: namesOf([...named, ...meant.flatMap(({ contents }) => contents)].filter(isSpared)),
    files: files.map(({ path }) => path).sort(),
    bytes: files.reduce((sum, { size }) => sum + size, 0),
  };
}

function namesOf(contents: readonly Content[]): string[] {
  const names = new Set(contents.map(({ address, version }) => `${address} ${version}`.trimEnd()));
  return [...names].sort(new Intl.Collator('en', { numeric: true }).compare);
}
