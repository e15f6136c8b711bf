import * as z from 'zod';
import { Cli } from '../address/cli.ts';
import { PLURALS, parsePatterns, type Subject } from '../address/pattern.ts';
import { compareVersions } from '../address/version.ts';
import { explain, hasCode, ignore } from '../common/errors.ts';
import { readWithdrawn } from '../mirror/withdrawn.ts';
import { type Infer, kind, time } from '../schemas.ts';
import type { Catalog } from '../storage/catalog.ts';
import { type Listing, WITHDRAWN_FILE } from '../storage/listing.ts';
import type { StoredFile, StoredFiles } from '../storage/stored-files.ts';
import { isPublicRegistry } from '../terraform/sources.ts';
import { nameKey } from './name-key.ts';

/** What operators see of a version or a repository that is stored. */
export const inventoryEntrySchema = z.object({
  kind,
  address: z.string(),
  version: z.string().describe('Empty for a repository'),
  platforms: z.array(z.string()).describe('Empty for a kind that has no platforms'),
  bytes: z.number(),
  usedAt: time,
  pinned: z.boolean(),
  withdrawn: z.literal(true).optional().describe('Set when its origin no longer lists it'),
  blocked: z.literal(true).optional().describe('Set by GET /admin/inventory when a block applies to it'),
});
export type InventoryEntry = Infer<typeof inventoryEntrySchema>;

/** An entry with the time at which its first file was cached, in milliseconds since the epoch. */
export type DatedEntry = InventoryEntry & { readonly cachedAt: number };

/** The catalog, and what it holds of each kind. */
export interface Store {
  readonly catalog: Catalog;
  readonly kinds: readonly StoredFiles[];
}

const computed = new WeakMap<Listing, DatedEntry[]>();

/**
 * Lists what is stored, sorted by kind, address and version, the oldest version first.
 * @param only the one address to look at
 * @throws STORAGE
 */
export async function listInventory(
  { catalog, kinds }: Store,
  pins: readonly string[],
  only?: Pick<Subject, 'kind' | 'address'>,
): Promise<DatedEntry[]> {
  const isPinned = parsePatterns(pins);
  const read = async (kind: StoredFiles, directory: string): Promise<DatedEntry[]> => {
    const listing = await (only ? catalog.list(directory) : catalog.recall(directory));
    const entries = computed.get(listing) ?? toEntries(await kind.listIn(directory, listing));
    if (kind.isSelfContained) computed.set(listing, entries);
    if (!listing.has(WITHDRAWN_FILE)) return entries;
    const marked = await markWithdrawn(catalog, directory, entries).catch(ignore('INTEGRITY'));
    return marked ?? entries; // `status` names the damaged note
  };
  const readKind = async (kind: StoredFiles): Promise<DatedEntry[]> => {
    if (only) return kind.layout.kind === only.kind ? read(kind, kind.layout.directoryOf(only.address)) : [];
    const directories = (await kind.listDirectories()).map(([directory]) => directory).sort();
    return (await Promise.all(directories.map((directory) => read(kind, directory)))).flat();
  };
  return (await Promise.all(kinds.map(readKind)))
    .flat()
    .filter(({ address }) => !only || address === only.address)
    .map((entry) => (isPinned(entry) ? { ...entry, pinned: true } : entry));
}

/** Returns the warnings of `status` about stored versions that are withdrawn and not blocked, one for each address. @throws STORAGE */
export async function describeWithdrawn(
  { catalog, kinds }: Store,
  isBlocked: (subject: Subject) => boolean,
): Promise<string[]> {
  const describe = async (kind: StoredFiles, directory: string): Promise<string[]> => {
    const stored = toEntries(await kind.listIn(directory, await catalog.recall(directory)));
    const withdrawn = (await markWithdrawn(catalog, directory, stored)).filter(
      (entry) => entry.withdrawn && !isBlocked(entry),
    );
    if (!withdrawn[0]) return [];
    const { address } = withdrawn[0];
    const versions = withdrawn.map(({ version }) => version);
    const remedy = `ask the publisher why; larder block or larder purge '${address} ${versions[0]}' stops serving it`;
    return [
      `the publisher of ${address} has withdrawn ${versions.join(', ')}, which this mirror has stored: ${remedy}`,
    ];
  };
  const warnings: string[] = [];
  for (const kind of kinds) {
    for (const [directory, { hasWithdrawn }] of await kind.listDirectories()) {
      if (!hasWithdrawn) continue;
      const describing = describe(kind, directory).catch((error) => {
        if (!hasCode(error, 'INTEGRITY')) throw error;
        return [explain(error)];
      });
      warnings.push(...(await describing));
    }
  }
  return warnings.sort();
}

/** @throws INTEGRITY, STORAGE */
async function markWithdrawn(
  catalog: Catalog,
  directory: string,
  entries: readonly DatedEntry[],
): Promise<DatedEntry[]> {
  const withdrawn = await readWithdrawn(catalog, directory);
  return entries.map((entry) => (withdrawn.includes(entry.version) ? { ...entry, withdrawn: true } : entry));
}

const countNames = [...Object.values(PLURALS), 'clis', 'files', 'bytes'] as const;
type CountName = (typeof countNames)[number];

/** How many addresses of each kind are stored, and the number and size of all artifacts. `providers` includes `clis`. */
export const storedCountsSchema = z.object({
  ...(Object.fromEntries(countNames.map((name) => [name, z.number()])) as Record<CountName, z.ZodNumber>),
  names: z
    .object({ providers: z.number(), modules: z.number() })
    .optional()
    .describe('Counted as in the search: a name at both public registries counts once, and CLIs do not count'),
});
export type StoredCounts = Infer<typeof storedCountsSchema>;

export const NOTHING_STORED = Object.fromEntries(countNames.map((name) => [name, 0])) as Record<CountName, number>;

/** @throws STORAGE */
export async function countStored({ catalog, kinds }: Store): Promise<StoredCounts> {
  const counts = { ...NOTHING_STORED, bytes: (await catalog.survey()).bytes };
  const duplicates = { ...NOTHING_STORED };
  const publicNames = new Set<string>();
  for (const kind of kinds) {
    const plural = PLURALS[kind.layout.kind];
    const counting = (await kind.listDirectories()).map(async ([directory, summary]) => {
      const addresses = await kind.countIn(directory, summary);
      const address = directory.slice(kind.layout.root.length + 1);
      counts[plural] += addresses;
      if (Cli.at(address)) counts.clis += addresses;
      counts.files += summary.artifacts;
      if (addresses === 0 || !isPublicRegistry(address.split('/')[0])) return;
      const key = nameKey({ kind: kind.layout.kind, address });
      if (publicNames.has(key)) duplicates[plural] += addresses;
      publicNames.add(key);
    });
    await Promise.all(counting);
  }
  const providers = counts.providers - counts.clis - duplicates.providers;
  return { ...counts, names: { providers, modules: counts.modules - duplicates.modules } };
}

/** Adds up the files of each version in one directory. */
function toEntries(files: readonly StoredFile[]): DatedEntry[] {
  const entries = new Map<string, DatedEntry>();
  for (const { contents, platform, size, usedAt, cachedAt } of files.filter(({ size }) => size > 0)) {
    const used = new Date(usedAt).toISOString();
    for (const { kind, address, version } of contents) {
      const known = entries.get(version || address);
      entries.set(version || address, {
        kind,
        address,
        version,
        platforms: [...new Set((known?.platforms ?? []).concat(platform ?? []))].sort(),
        bytes: (known?.bytes ?? 0) + size,
        usedAt: known && known.usedAt > used ? known.usedAt : used,
        cachedAt: Math.min(known?.cachedAt ?? cachedAt, cachedAt),
        pinned: false,
      });
    }
  }
  return [...entries.values()].sort((a, b) =>
    a.address === b.address ? compareVersions(a.version, b.version) : a.address.localeCompare(b.address, 'en'),
  );
}
