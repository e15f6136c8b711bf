import * as z from 'zod';
import type { Version } from '../../../address/version.ts';
import { unlessLate } from '../../../common/async.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { Logger } from '../../../common/logger.ts';
import type { Files } from '../../../storage/files.ts';

const FILE = 'catalog/descriptions.json';
/** How long a search waits for descriptions that have to be read from packages. */
const DESCRIPTIONS_WAIT_MS = 1_000;
const RETRY_AFTER_MS = 300_000;
const SAVE_EVERY = 200;

/** The version of a module from which its description is read. */
export interface Described {
  readonly address: string;
  readonly version: Version;
  /** The size of its package. */
  readonly bytes: number;
}

const indexSchema = z.array(z.tuple([z.string(), z.string()]));

/**
 * Knows the description of each stored module, so that a search opens no package. An entry counts only for the version
 * and the size of the package that it was read from, so the file may be old, damaged or missing.
 */
export class DescriptionIndex {
  /** By `keyOf`. A module without a description has an empty one. */
  private readonly descriptions = new Map<string, string>();
  /** When reading a description last failed, by `performance.now()`. The keys are from `keyOf`. */
  private readonly failedAt = new Map<string, number>();
  private updating: Promise<void> | undefined;
  /** When the last update began, by `performance.now()`. */
  private startedAt = 0;
  private isClosed = false;

  /** @param describe reads the description from the package */
  constructor(
    private readonly files: Pick<Files, 'readText' | 'writeText'>,
    private readonly describe: (module: Described) => Promise<string>,
    private readonly logger: Pick<Logger, 'warn'>,
  ) {}

  /**
   * Returns the descriptions by address. Those that are not known within a second are left out, and read in the background.
   * @param all every stored module, because the index forgets the others
   */
  async read(all: readonly Described[]): Promise<Map<string, string>> {
    if (all.some((module) => this.isDue(keyOf(module)))) {
      const updating = this.update(all);
      // Only the searches in the first second of a long update wait for it.
      await unlessLate(this.startedAt + DESCRIPTIONS_WAIT_MS - performance.now(), updating);
    }
    const found = new Map<string, string>();
    for (const module of all) {
      const description = this.descriptions.get(keyOf(module));
      if (description !== undefined) found.set(module.address, description);
    }
    return found;
  }

  /**
   * Brings the index up to date, unless that is under way. Never rejects.
   * @param all as for `read`
   * @param readsPackages false only to forget what is no longer stored
   */
  update(all: readonly Described[], { readsPackages = true } = {}): Promise<void> {
    if (this.updating) return this.updating;
    this.startedAt = performance.now();
    this.updating = this.complete(all, readsPackages)
      .catch((error) => void this.logger.warn('the index of descriptions could not be updated', { error }))
      .finally(() => {
        this.updating = undefined;
      });
    return this.updating;
  }

  /** Stops a running update, and waits briefly for it to save its results. */
  async close(): Promise<void> {
    this.isClosed = true;
    await unlessLate(DESCRIPTIONS_WAIT_MS, Promise.resolve(this.updating));
  }

  private isDue(key: string): boolean {
    const failedAt = this.failedAt.get(key) ?? Number.NEGATIVE_INFINITY;
    return !this.descriptions.has(key) && performance.now() - failedAt > RETRY_AFTER_MS;
  }

  private async complete(all: readonly Described[], readsPackages: boolean): Promise<void> {
    const wanted = new Map(all.map((module) => [keyOf(module), module]));
    const saved = new Map(parseDisposable(indexSchema, await this.files.readText(FILE)));
    // Larder 0.5 took some rows of badges for descriptions. Those are read again.
    for (const [key, description] of saved) if (description.startsWith('[![')) saved.delete(key);
    for (const [key, description] of saved) this.descriptions.set(key, description);
    for (const known of [this.descriptions, this.failedAt])
      for (const key of known.keys()) if (!wanted.has(key)) known.delete(key);

    let count = 0;
    for (const [key, module] of wanted) {
      if (this.isClosed || !readsPackages) break;
      if (!this.isDue(key)) continue;
      await this.add(key, module);
      count += 1;
      if (count % SAVE_EVERY === 0) await this.save().catch(() => {}); // the last attempt reports it
    }
    const isSaved = saved.size === this.descriptions.size && [...saved.keys()].every((key) => wanted.has(key));
    if (!isSaved) await this.save();
  }

  private async add(key: string, module: Described): Promise<void> {
    try {
      this.descriptions.set(key, await this.describe(module));
    } catch (error) {
      if (this.isClosed) return;
      if (!this.failedAt.has(key))
        this.logger.warn('the description of a module could not be read', { ...module, error });
      this.failedAt.set(key, performance.now());
    }
  }

  private save(): Promise<void> {
    return this.files.writeText(FILE, JSON.stringify([...this.descriptions]));
  }
}

function keyOf({ address, version, bytes }: Described): string {
  return `${address} ${version} ${bytes}`;
}
