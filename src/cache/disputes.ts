import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { explain, type LarderError } from '../common/errors.ts';
import { upTo } from '../common/remember.ts';
import type { Catalog } from '../storage/catalog.ts';

const MAX_WARNINGS = 20;

interface Dispute {
  readonly warning: string;
  readonly record: string;
  /** The SHA-256 of the record. A purge or a restore changes it, and so ends the warning at every replica. */
  readonly digest: Promise<string | undefined>;
}

/**
 * Remembers the disputes that this process has found: records that are damaged, or that contradict a file or another
 * record. `status` lists them, because only an operator can decide which side is right.
 */
export class Disputes {
  /** By the path of the file that is in dispute. */
  private readonly known = new LRUCache<string, Dispute>(upTo(1_000));

  constructor(private readonly catalog: Pick<Catalog, 'readText'>) {}

  /**
   * Remembers a dispute, and returns `error`.
   * @param path the record itself, or the file that contradicts it
   * @param error its hint names the command that resolves the dispute
   */
  note(path: string, record: string, error: LarderError): LarderError {
    this.known.set(path, { warning: explain(error), record, digest: this.findDigest(record) });
    return error;
  }

  settle(path: string): void {
    this.known.delete(path);
  }

  /** Returns warnings for `status`, the latest first. */
  async describe(): Promise<string[]> {
    const warnings: string[] = [];
    for (const { warning, record, digest } of [...this.known.values()]) {
      if (warnings.length === MAX_WARNINGS) return [...warnings, 'more files differ from their records; see the log'];
      const current = await this.findDigest(record);
      if (current !== undefined && current === (await digest)) warnings.push(warning);
    }
    return warnings;
  }

  /** Returns the SHA-256 of a record, or undefined if it cannot be read. `status` reports store outages separately. */
  private async findDigest(record: string): Promise<string | undefined> {
    const text = await this.catalog.readText(record).catch(() => undefined);
    return text === undefined ? undefined : hash('sha256', text);
  }
}
