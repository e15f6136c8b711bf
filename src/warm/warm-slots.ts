import { type BulkheadPolicy, bulkhead } from 'cockatiel';
import type { Config } from '../settings/schema.ts';
import { holdSlot } from '../upstream/download-slot.ts';

/**
 * Limits how many items all warm jobs fetch at the same time. A stalled item lets the next one start, but only up to
 * twice `warm.concurrency`. Behind a virus scanner every download stalls, and a job must not pile them all up there.
 */
export class WarmSlots {
  private readonly receiving: BulkheadPolicy;
  private readonly running: BulkheadPolicy;

  constructor(
    { limits, warm }: Pick<Config, 'limits' | 'warm'>,
    private readonly idleMs: number,
  ) {
    const concurrency = warm.concurrency ?? Math.ceil(limits.downloads / 2);
    const maximum = Math.max(1, limits.downloads - 1); // leaves a download for clients
    this.receiving = bulkhead(concurrency, Number.POSITIVE_INFINITY);
    this.running = bulkhead(Math.min(2 * concurrency, maximum), Number.POSITIVE_INFINITY);
  }

  /**
   * Calls `fetch` when a slot is free, and waits until it has ended.
   * @param countBytes returns how many bytes of the item have arrived so far
   */
  run(fetch: () => Promise<void>, countBytes: () => number): Promise<void> {
    return this.running.execute(async () => {
      let fetching: Promise<void> | undefined;
      await this.receiving.execute(() => {
        fetching = fetch();
        return holdSlot(fetching, countBytes, this.idleMs);
      });
      await fetching;
    });
  }
}
