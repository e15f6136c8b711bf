import type { Platform } from '../address/address.ts';
import { parsePatterns, type Subject } from '../address/pattern.ts';
import { compareVersions } from '../address/version.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Listing } from '../storage/listing.ts';
import { type Content, filesIn, packagesOf, type StoredFile } from './stored-files.ts';

/** What operators see of a version or a repository that is stored. */
export interface InventoryEntry extends Content {
  /** Of a provider. */
  readonly platforms: readonly Platform[];
  readonly bytes: number;
  /** In ISO 8601. */
  readonly usedAt: string;
  readonly pinned: boolean;
}

const computed = new WeakMap<Listing, InventoryEntry[]>();

/**
 * Lists what is stored, sorted by kind, address and version, the oldest version first.
 * @param only the one provider, module or repository to look at
 * @throws STORAGE
 */
export async function listInventory(
  catalog: Catalog,
  pins: readonly string[],
  only?: Pick<Subject, 'kind' | 'address'>,
): Promise<InventoryEntry[]> {
  const isPinned = parsePatterns(pins);
  const directories = only ? [directoryOf(only)] : [...(await catalog.survey()).directories.keys()].sort();
  const read = async (directory: string): Promise<InventoryEntry[]> => {
    const listing = await (only ? catalog.list(directory) : catalog.recall(directory));
    if (directory.startsWith('modules/')) return toEntries(await packagesOf(catalog, directory, listing));
    const entries = computed.get(listing) ?? toEntries(filesIn(catalog, directory, listing));
    computed.set(listing, entries);
    return entries;
  };
  const inOrder = ['providers/', 'modules/', 'repositories/'].flatMap((root) =>
    directories.filter((directory) => directory.startsWith(root)),
  );
  return (await Promise.all(inOrder.map(read)))
    .flat()
    .filter(({ address }) => !only || address === only.address)
    .map((entry) => (isPinned(entry) ? { ...entry, pinned: true } : entry));
}

function directoryOf({ kind, address }: Pick<Subject, 'kind' | 'address'>): string {
  return kind === 'repository' ? `repositories/${address.replace(/\/[^/]*$/, '')}` : `${kind}s/${address}`;
}

/** Adds up the files of each version in one directory. */
function toEntries(files: readonly StoredFile[]): InventoryEntry[] {
  const entries = new Map<string, InventoryEntry>();
  for (const { contents, archive, size, usedAt } of files.filter(({ size }) => size > 0)) {
    const used = new Date(usedAt).toISOString();
    for (const { kind, address, version } of contents) {
      const known = entries.get(version || address);
      entries.set(version || address, {
        kind,
        address,
        version,
        platforms: (known?.platforms ?? []).concat(archive?.platform ?? []).sort(),
        bytes: (known?.bytes ?? 0) + size,
        usedAt: known && known.usedAt > used ? known.usedAt : used,
        pinned: false,
      });
    }
  }
  return [...entries.values()].sort((a, b) =>
    a.kind === 'repository' ? a.address.localeCompare(b.address, 'en') : compareVersions(a.version, b.version),
  );
}
