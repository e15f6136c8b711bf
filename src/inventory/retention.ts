import * as z from 'zod';
import { parsePatterns } from '../address/pattern.ts';
import { Turns } from '../common/async.ts';
import { LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Files } from '../storage/files.ts';
import { type State, type StateFile, textAcceptedBy } from '../storage/state.ts';
import { removeStored, type StoredFile } from '../storage/stored-files.ts';

/** Eviction frees up to this fraction of the limit more than it must, to leave room for records and the next file. */
const SPARE = 0.05;

export const PINS_FILE: StateFile<readonly string[]> = {
  path: 'state/pins.json',
  schema: z.array(textAcceptedBy((text) => parsePatterns([text]))),
  initial: [],
};

/** Keeps the store below its limit. */
export class Retention {
  private readonly turns = new Turns();

  constructor(
    private readonly catalog: Catalog,
    private readonly listStored: () => Promise<StoredFile[]>,
    private readonly limitBytes: number | null,
    private readonly pins: State<readonly string[]>,
    private readonly isSealed: () => boolean,
    private readonly metrics: Metrics,
    private readonly logger: Pick<Logger, 'info'>,
  ) {}

  /**
   * Moves a local file into the store when there is room for it, one after the other. Removes what was not used for the
   * longest time, but no pinned file and no own provider, and nothing while the mirror is sealed or its pins cannot be read.
   * @throws STORAGE
   */
  readonly add = (localFile: string, path: string, bytes: number): Promise<void> => {
    if (this.limitBytes === null) return this.catalog.add(localFile, path, bytes);
    return this.turns.run('store', async () => {
      const evicted = await this.selectEvicted(bytes, path);
      await removeStored(this.catalog, evicted);
      this.metrics.evictions.inc(evicted.length);
      for (const file of evicted) this.logger.info('evicted a file to stay below limits.disk', { path: file.path });
      await this.catalog.add(localFile, path, bytes);
    });
  };

  /** Returns the files to evict for a new file. @param path of a file that it replaces @throws STORAGE if it cannot fit */
  async selectEvicted(bytes: number, path?: string): Promise<StoredFile[]> {
    // If another replica evicts a file while `findRoom` runs, the freed space is not counted. So check again before refusing.
    const evicted = (await this.findRoom(bytes, path)) ?? (await this.findRoom(bytes, path));
    if (evicted) return evicted;
    throw new LarderError('STORAGE', `limits.disk leaves no room for ${bytes} bytes`, {
      hint: this.isSealed() ? 'raise it, or purge: a sealed mirror removes nothing' : 'raise it, or remove pins',
    });
  }

  /** Returns the files to evict, or undefined if the new file would not fit even if all removable files were evicted. */
  private async findRoom(bytes: number, path?: string): Promise<StoredFile[] | undefined> {
    const { catalog, limitBytes: limit } = this;
    const replaced = path ? ((await catalog.find(path))?.size ?? 0) : 0;
    if (limit === null || bytes <= replaced) return [];
    let free = limit - (await catalog.survey()).bytes + replaced;
    if (free >= bytes) return [];
    const isPinned = parsePatterns(await this.pins.read());
    const stored = this.isSealed() ? [] : await this.listStored();
    const removable = stored.filter((file) => file.path !== path && !file.isOnlyCopy && !file.contents.some(isPinned));
    if (removable.reduce((sum, { size }) => sum + size, free) < bytes) return undefined;
    const evicted: StoredFile[] = [];
    for (const file of removable.sort((a, b) => a.usedAt - b.usedAt)) {
      if (free >= bytes + Math.min(bytes, limit * SPARE)) break;
      evicted.push(file);
      free += file.size;
    }
    return evicted;
  }
}

/** Removes the files that were last written more than `ms` milliseconds ago. */
export async function removeOld(files: Files, ms: number): Promise<void> {
  for await (const { path, modifiedAt } of files.walk('.')) {
    if (Date.now() - modifiedAt > ms) await files.remove(path);
  }
}
