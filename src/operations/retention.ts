import { parsePatterns } from '../address/pattern.ts';
import { LarderError } from '../errors.ts';
import type { Files } from '../storage/files.ts';
import type { State } from '../storage/state.ts';
import { listStored, type StoredFile } from './inventory.ts';

/** How long a replica relies on its own count, because others store files, too. */
const COUNT_AGAIN_MS = 10_000;
/** How much of the limit is freed on top of what is needed, so that the next files need not wait. */
const SPARE = 0.05;

/** Keeps the store below its limit. */
export class Retention {
  /** In bytes, as far as this replica knows. */
  private free = 0;
  private countAgainAt = 0;
  private last: Promise<void> = Promise.resolve();

  constructor(
    private readonly files: Files,
    private readonly limitBytes: number | null,
    private readonly pins: State<readonly string[]>,
  ) {}

  /**
   * Moves a local file into the store when there is room for it, one after the other. Removes what was not used for the
   * longest time, but nothing that is pinned.
   * @throws STORAGE
   */
  readonly add = (localFile: string, path: string, bytes: number): Promise<void> => {
    if (this.limitBytes === null) return this.files.add(localFile, path);
    const limit = this.limitBytes;
    const turn = this.last.then(async () => {
      if (bytes > this.free || performance.now() > this.countAgainAt) await this.makeRoom(bytes, limit);
      await this.files.add(localFile, path);
      this.free -= bytes;
    });
    this.last = turn.catch(() => {});
    return turn;
  };

  private async makeRoom(bytes: number, limit: number): Promise<void> {
    const { stored, totalBytes } = await listStored(this.files);
    const isPinned = parsePatterns(this.pins.value);
    this.countAgainAt = performance.now() + COUNT_AGAIN_MS;
    this.free = limit - totalBytes;
    if (this.free >= bytes) return;
    const removable = stored.filter(({ contents }) => !contents.some(isPinned)).sort((a, b) => a.usedAt - b.usedAt);
    if (removable.reduce((sum, { size }) => sum + size, this.free) < bytes) {
      throw new LarderError('STORAGE', `limits.disk leaves no room for ${bytes} bytes`, {
        hint: 'raise it, or remove pins',
      });
    }
    for (const file of removable) {
      if (this.free >= bytes + limit * SPARE) return;
      await removeStored(this.files, file);
      this.free += file.size;
    }
  }
}

/**
 * Removes what the patterns cover, pinned or not, and what is recorded about it. A version that its registry has
 * published again can be fetched then. Returns what is gone.
 * @throws INVALID_ADDRESS
 */
export async function purge(files: Files, patterns: readonly string[]): Promise<string[]> {
  const isSelected = parsePatterns(patterns);
  const purged = new Set<string>();
  const { stored, recorded } = await listStored(files);
  for (const content of [...recorded, ...stored.flatMap(({ contents }) => contents)].filter(isSelected)) {
    await files.remove(content.record);
    purged.add(`${content.address} ${content.version}`);
  }
  for (const file of stored) {
    if (file.contents.length > 0 && file.contents.every(isSelected)) await removeStored(files, file);
  }
  return [...purged];
}

/** Removes files that were written longer ago. */
export async function removeOld(files: Files, ms: number): Promise<void> {
  for await (const { path, modifiedAt } of files.walk('.')) {
    if (Date.now() - modifiedAt > ms) await files.remove(path);
  }
}

/** Whoever reads it can go on. */
async function removeStored(files: Files, { path, hashPath }: StoredFile): Promise<void> {
  await files.remove(hashPath); // first, because it vouches for whatever is at the path
  await files.remove(path);
}
