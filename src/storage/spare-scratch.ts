import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { storing } from './files.ts';

/** A temporary directory for downloads that pass through while the data directory is not the store. */
export class SpareScratch {
  private directory: Promise<string> | undefined;

  /** @param requireData rejects while nothing may be written to the data directory */
  constructor(private readonly requireData: () => Promise<void>) {}

  /** Returns undefined while the usual scratch directory may be used. @throws STORAGE */
  readonly find = async (): Promise<string | undefined> => {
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
  };

  async close(): Promise<void> {
    await this.directory?.then((directory) => rm(directory, { recursive: true, force: true })).catch(() => {});
  }
}
