import { setTimeout as delay } from 'node:timers/promises';
import { explain, hasCode } from '../common/errors.ts';
import type { Metrics } from '../common/metrics.ts';
import type { Timing } from '../common/timing.ts';
import type { ItemProgress, Progress, RunningDownload } from '../jobs/jobs.ts';
import type { Needs } from '../terraform/needs.ts';
import type { Item, StoreItem } from './findings.ts';
import { type PlanOptions, plan } from './plan.ts';
import type { WarmSlots } from './warm-slots.ts';

interface WarmOptions extends PlanOptions {
  readonly slots: WarmSlots;
  readonly metrics: Metrics;
  readonly timing: Timing;
}

const UNSEAL = '; run larder unseal first, or import it';

/**
 * Fetches what a request needs and is not stored, through the same functions as clients.
 * @param progress is updated for each item; an item that an earlier attempt has stored keeps the state `stored`
 */
export async function warm(needs: Needs, progress: Progress, options: WarmOptions): Promise<void> {
  const { metrics, signal, timing } = options;
  let state = 'failed';
  metrics.runningJobs.inc();
  try {
    for (const pauseMs of [...timing.warmPausesMs, 0]) {
      const isUnreachable = await fetchAll(needs, progress, options);
      if (isUnreachable && pauseMs > 0) await delay(pauseMs, undefined, { signal }).catch(() => {});
      if (!isUnreachable || signal.aborted) break;
    }
    state = 'finished';
  } finally {
    metrics.runningJobs.dec();
    metrics.endedJobs.inc({ state: signal.aborted ? 'cancelled' : state });
    for (const { state: outcome } of progress.items) if (outcome !== 'waiting') metrics.jobItems.inc({ outcome });
  }
}

/** Returns a function that stores items, and keeps `downloadedBytes` and `downloads` of the job current. */
function storeWithProgress(progress: Progress): StoreItem {
  progress.downloads = [];
  return async (item, download) => {
    if (download.size !== undefined) return download.store();
    const running: RunningDownload = { item, bytes: 0 };
    progress.downloads = [...(progress.downloads ?? []), running];
    try {
      await download.store((count, size) => {
        running.bytes += count;
        running.size = size;
        progress.downloadedBytes = (progress.downloadedBytes ?? 0) + count;
      });
    } finally {
      progress.downloads = progress.downloads.filter((other) => other !== running);
    }
  };
}

/** Returns whether something failed because an upstream was unreachable. */
async function fetchAll(needs: Needs, progress: Progress, options: WarmOptions): Promise<boolean> {
  const { slots, signal } = options;
  let isUnreachable = false;
  const stored = new Set(progress.items.filter(({ state }) => state === 'stored').map(({ item }) => item));
  const items: ItemProgress[] = [];
  progress.items = items;
  const store = storeWithProgress(progress);
  const fetch = async (index: number, { fields, isNew: isPlanned, isStored, find }: Item) => {
    if (signal.aborted) return;
    try {
      const download = isStored ? undefined : await find();
      if (download) await store(fields.item, download);
      const isNew = isPlanned || (download && download.size === undefined) || stored.has(fields.item);
      if (!signal.aborted) items[index] = { ...fields, state: isNew ? 'stored' : 'present' };
    } catch (error) {
      isUnreachable ||= hasCode(error, 'UPSTREAM_UNREACHABLE');
      if (!signal.aborted)
        items[index] = {
          ...fields,
          state: 'failed',
          reason: explain(error) + (hasCode(error, 'SEALED') ? UNSEAL : ''),
        };
    }
  };
  const planned: Item[] = [];
  const fetches: Promise<void>[] = [];
  const coverage = await plan(needs, { ...options, store }, (item) => {
    const index = items.push({ ...item.fields, state: 'waiting' }) - 1;
    planned.push(item);
    const countBytes = (): number => progress.downloads?.find((each) => each.item === item.fields.item)?.bytes ?? 0;
    fetches.push(slots.run(() => fetch(index, item), countBytes));
  });
  Object.assign(progress, coverage);
  await Promise.all(fetches);
  // With limits.disk, storing later items may have evicted earlier ones.
  for (const [index, { fields, find }] of planned.entries()) {
    if (signal.aborted || items[index]?.state === 'failed') continue;
    const reason = await find().then(
      ({ size }) => (size === undefined ? 'it was removed again; is limits.disk too small?' : undefined),
      (error) => {
        isUnreachable ||= hasCode(error, 'UPSTREAM_UNREACHABLE');
        return `it could not be checked whether it is still stored: ${explain(error)}`;
      },
    );
    if (reason && !signal.aborted) items[index] = { ...fields, state: 'failed', reason };
  }
  if (isUnreachable)
    progress.notes = [...coverage.notes, 'to find out why a host cannot be reached, run larder doctor'];
  return isUnreachable;
}
