import { parsePatterns } from '../address/pattern.ts';
import { type DatedEntry, listInventory, type Store } from './inventory.ts';

/** Like `listInventory`, but also lists the platforms and versions whose only copy is lost. @throws STORAGE */
export async function listInventoryWithLost(store: Store, pins: readonly string[]): Promise<DatedEntry[]> {
  const lost = (await Promise.all(store.kinds.map((kind) => kind.listLost()))).flat();
  const entries = await listInventory(store, pins);
  for (const { kind, address, version, platform } of lost) {
    const index = entries.findIndex((one) => one.kind === kind && one.address === address && one.version === version);
    const known = entries[index];
    if (known) {
      entries[index] = { ...known, platforms: [...known.platforms, platform].sort() };
    } else {
      const [usedAt, pinned] = [new Date(0).toISOString(), parsePatterns(pins)({ kind, address, version })];
      entries.push({ kind, address, version, platforms: [platform], bytes: 0, usedAt, cachedAt: 0, pinned });
    }
  }
  return entries;
}
