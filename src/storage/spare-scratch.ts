import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { storing } from './files.ts';

/** A temporary directory for downloads while the data volume is missing. They are passed to clients but not cached. */
export class SpareScratch {
  private directory: Promise<string> | undefined;

  /** @param requireData rejects while Larder must not write to the data directory */
  constructor(private readonly requireData: () => Promise<void>) {}

  /** Returns the temporary directory, or undefined if the usual scratch directory can be used. @throws STORAGE */
  async find(): Promise<string | undefined> {
    try {
      await this.requireData();
      return undefined;
    } catch (outage) {
      this.directory ??= storing(() => mkdtemp(join(tmpdir(), 'larder-partial-')));
      return this.directory.catch(() => {
        this.directory = undefined;
        throw outage;
      });
    }
  }

  async close(): Promise<void> {
    await this.directory?.then((directory) => rm(directory, { recursive: true, force: true })).catch(() => {});
  }
}
