import { LRUCache } from 'lru-cache';
import { explain, LarderError } from '../errors.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Artifact } from './artifact.ts';

const LISTED = 20;

interface Mismatch {
  readonly warning: string;
  /** The record that expects other bytes, and when it was written. A purge ends the warning at every replica. */
  readonly record: string;
  readonly recordedAt: number | undefined;
}

/** Remembers the downloads of this process that had other bytes than expected, because these may need an operator. */
export class Mismatches {
  /** By path. */
  private readonly known = new LRUCache<string, Mismatch>({ max: 1_000 });

  constructor(private readonly catalog: Pick<Catalog, 'find'>) {}

  /** @throws INTEGRITY unless the two digests are the same */
  async check({ path, expectedBy }: Artifact, expected: string, actual: string): Promise<void> {
    if (actual === expected) return void this.known.delete(path);
    const message = `${path} should have the SHA-256 ${expected} but has ${actual}`;
    const error = new LarderError('INTEGRITY', message, { hint: expectedBy?.hint });
    if (!expectedBy) throw error;
    const { record } = expectedBy;
    this.known.set(path, { warning: explain(error), record, recordedAt: await this.findTime(record) });
    throw error;
  }

  /** Returns warnings for `status`, the latest first. */
  async describe(): Promise<string[]> {
    const warnings: string[] = [];
    for (const { warning, record, recordedAt } of [...this.known.values()]) {
      if (warnings.length === LISTED) return [...warnings, 'more downloads have had the wrong SHA-256; see the log'];
      if ((await this.findTime(record)) === recordedAt) warnings.push(warning);
    }
    return warnings;
  }

  /** `status` reports an outage of the store by itself. */
  private async findTime(record: string): Promise<number | undefined> {
    return (await this.catalog.find(record).catch(() => undefined))?.modifiedAt;
  }
}
