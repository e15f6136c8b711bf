import { Counter, Gauge } from 'prom-client';
import type { Progress } from './jobs.ts';

const running = new Gauge({ name: 'larder_warm_jobs', help: 'Warm jobs that this process is running.' });
const ended = new Counter({
  name: 'larder_warm_jobs_ended_total',
  help: 'Warm jobs that have ended. state: finished, cancelled or failed.',
  labelNames: ['state'],
});
const items = new Counter({
  name: 'larder_warm_items_total',
  help: 'Items of the warm jobs that have ended. outcome: present, stored or failed.',
  labelNames: ['outcome'],
});

/** Runs a warm job, and counts it and its items. */
export async function countJob(progress: Progress, signal: AbortSignal, run: () => Promise<void>): Promise<void> {
  let state = 'failed';
  running.inc();
  try {
    await run();
    state = 'finished';
  } finally {
    running.dec();
    ended.inc({ state: signal.aborted ? 'cancelled' : state });
    for (const { state: outcome } of progress.items) if (outcome !== 'waiting') items.inc({ outcome });
  }
}
