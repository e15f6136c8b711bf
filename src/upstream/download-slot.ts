import { unlessLate } from '../common/async.ts';
import { MIN_BYTES_PER_SECOND } from './response.ts';

/**
 * Resolves when a download no longer needs its slot: it has ended, or has received almost nothing for `idleMs`. A dead
 * download looks like one that a proxy scans, so both go on for minutes, and other downloads must not wait that long.
 * @param countBytes returns how many bytes have arrived so far
 */
export async function holdSlot(download: Promise<unknown>, countBytes: () => number, idleMs: number): Promise<void> {
  const ended = Promise.allSettled([download]);
  for (;;) {
    const before = countBytes();
    if (await unlessLate(idleMs, ended)) return;
    if (countBytes() - before < (MIN_BYTES_PER_SECOND * idleMs) / 1_000) return;
  }
}
