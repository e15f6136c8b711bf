import { LRUCache } from 'lru-cache';
import type { Version } from '../address/version.ts';
import type { Logger } from '../logger.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { ListedVersion } from '../upstream/version-list.ts';

/** When a registry first listed each version, in milliseconds since the epoch. Those of the first list have 0. */
export type FirstSeen = Record<Version, number>;

/** The dates for cooldowns. They are not part of the cached list, which a process without a cooldown may have written. */
export class FirstSeenRecords {
  /** What the store does not have yet. Without it, the next list would count as the first, and have no cooldown. */
  private readonly unwritten = new LRUCache<string, FirstSeen>({ max: 10_000 });

  constructor(
    private readonly catalog: Catalog,
    private readonly logger: Logger,
  ) {}

  /** Returns the dates of all listed versions, and stores the new ones. @throws STORAGE when they cannot be read */
  async note(directory: string, listed: readonly ListedVersion[]): Promise<FirstSeen> {
    const record = `${directory.toLowerCase()}/first-seen.json`; // most registries accept any spelling of a module
    const earlier = this.unwritten.get(record); // the read may miss a write that ends meanwhile
    const stored = await this.read(record);
    const unwritten = this.unwritten.get(record) ?? earlier;
    const seen = { ...unwritten, ...stored };
    const added = listed.filter(({ version }) => seen[version] === undefined);
    if (added.length === 0 && !unwritten) return seen;
    for (const { version } of added) seen[version] = stored || unwritten ? Date.now() : 0;
    await this.write(record, { ...seen });
    return seen;
  }

  private async write(record: string, seen: FirstSeen): Promise<void> {
    this.unwritten.set(record, seen);
    try {
      await this.catalog.writeText(record, JSON.stringify(seen));
      if (this.unwritten.get(record) === seen) this.unwritten.delete(record);
    } catch (error) {
      this.logger.warn('a record could not be written', { record, error });
    }
  }

  private async read(record: string): Promise<FirstSeen | undefined> {
    const text = await this.catalog.readText(record);
    try {
      return text === undefined ? undefined : { ...JSON.parse(text) };
    } catch (error) {
      const message = 'a record is damaged, so all versions count as new; remove it to count them as old';
      this.logger.warn(message, { record, error });
      return {};
    }
  }
}
