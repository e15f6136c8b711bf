import { LRUCache } from 'lru-cache';
import { explain, type LarderError } from '../errors.ts';
import type { Catalog } from '../storage/catalog.ts';

const LISTED = 20;

interface Dispute {
  readonly warning: string;
  readonly record: string;
  /** When the record was written. A purge or a restore changes that, and so ends the warning at every replica. */
  readonly recordedAt: Promise<number | undefined>;
}

/** Remembers where this process has found a record damaged or contradicted, because only an operator can settle that. */
export class Disputes {
  /** By the path of the file that is in dispute. */
  private readonly known = new LRUCache<string, Dispute>({ max: 1_000 });

  constructor(private readonly catalog: Pick<Catalog, 'find'>) {}

  /** Returns the error, whose hint names the command. @param path the record itself, or a file that contradicts it */
  note(path: string, record: string, error: LarderError): LarderError {
    this.known.set(path, { warning: explain(error), record, recordedAt: this.findTime(record) });
    return error;
  }

  settle(path: string): void {
    this.known.delete(path);
  }

  /** Returns warnings for `status`, the latest first. */
  async describe(): Promise<string[]> {
    const warnings: string[] = [];
    for (const { warning, record, recordedAt } of [...this.known.values()]) {
      if (warnings.length === LISTED) return [...warnings, 'more files differ from their records; see the log'];
      const time = await this.findTime(record);
      if (time !== undefined && time === (await recordedAt)) warnings.push(warning);
    }
    return warnings;
  }

  /** `status` reports an outage of the store by itself. */
  private async findTime(record: string): Promise<number | undefined> {
    return (await this.catalog.find(record).catch(() => undefined))?.modifiedAt;
  }
}
