import type { Platform } from '../address/address.ts';
import { parsePatterns } from '../address/pattern.ts';
import { isVersion } from '../address/version.ts';
import type { Catalog } from '../storage/catalog.ts';
import { addressOf, type Content, listStoredFiles, removeStored, type StoredFile } from './stored-files.ts';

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
export async function purge(catalog: Catalog, pins: readonly string[], request: PurgeRequest): Promise<Purged> {
  const { patterns, platform, unused, dryRun = false } = request;
  const isWhole = platform === undefined && unused === undefined;
  const isNamed = parsePatterns(patterns);
  const isSpared = parsePatterns((request.pinned ?? isWhole) ? [] : pins);
  const isMeant = ({ contents, archive, usedAt }: StoredFile): boolean =>
    contents.length > 0 &&
    contents.every(isNamed) &&
    (platform === undefined || archive?.platform.replace('.tar.gz', '') === platform.replace('.tar.gz', '')) &&
    (unused === undefined || usedAt <= Date.now() - unused);

  catalog.expireAll(); // for what was copied in, and for the latest uses at other replicas
  const meant = (await listStoredFiles(catalog)).filter(isMeant);
  const named = isWhole ? (await listRecords(catalog)).filter(isNamed) : [];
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

/** Lists the files that hold what a registry has said about a version. */
async function listRecords(catalog: Catalog): Promise<(Content & { path: string })[]> {
  const records: (Content & { path: string })[] = [];
  for (const directory of [...(await catalog.survey()).directories.keys()]) {
    if (directory.startsWith('repositories/')) continue;
    const kind = directory.startsWith('providers/') ? 'provider' : 'module';
    const suffix = kind === 'provider' ? '.release.json' : '.json';
    for (const name of (await catalog.recall(directory)).keys()) {
      const version = name.slice(0, -suffix.length);
      if (!name.endsWith(suffix) || !isVersion(version)) continue;
      records.push({ kind, address: addressOf(directory), version, path: `${directory}/${name}` });
    }
  }
  return records;
}

function namesOf(contents: readonly Content[]): string[] {
  const names = new Set(contents.map(({ address, version }) => `${address} ${version}`.trimEnd()));
  return [...names].sort(new Intl.Collator('en', { numeric: true }).compare);
}
