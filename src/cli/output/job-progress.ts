/** Shows how far a job has come: a line for each item that has ended, and below them the status. */

import type { ItemProgress, Job, RunningDownload } from '../../jobs/jobs.ts';
import { bytes, ITEM_WORDS } from '../command.ts';
import { hasLiveProgress, LOG_EVERY_MS, printError, showProgress } from './print.ts';

const SHOWN_DOWNLOADS = 5;
/** The rate is the average over this time. */
const RATE_WINDOW_MS = 5_000;

export class JobProgress {
  /** The state in which each item was last logged. */
  private readonly logged = new Map<string, ItemProgress['state']>();
  private loggedAt = performance.now();
  private samples: { at: number; bytes: number }[] = [];

  /** @param isLogged whether to write lines that stay, which `--json` turns off */
  constructor(private readonly isLogged: boolean) {}

  update(job: Job): void {
    const status = describeProgress(job, this.measureRate(job));
    if (this.isLogged) this.logItems(job);
    if (hasLiveProgress()) showProgress(...status);
    else if (this.isLogged && job.state === 'running' && performance.now() - this.loggedAt >= LOG_EVERY_MS)
      this.log(status);
  }

  /** A terminal gets these lines too, because only they tell which registry and which version were chosen. */
  private logItems(job: Job): void {
    // A store has thousands of files, so verify logs only its status.
    const ended = job.operation === 'warm' ? job.items.filter(({ state }) => state !== 'waiting') : [];
    const changed = ended.filter(({ item, state }) => this.logged.get(item) !== state);
    const total = isStillSearching(job) ? '?' : job.items.length;
    let count = ended.length - changed.length;
    for (const { item, state } of changed) {
      this.logged.set(item, state);
      this.log([`[${++count}/${total}] ${item}: ${ITEM_WORDS.warm[state]}`]);
    }
  }

  private log(lines: string[]): void {
    showProgress();
    printError(lines);
    this.loggedAt = performance.now();
  }

  /** Returns bytes per second, once there is something to compare with. */
  private measureRate({ downloadedBytes = 0 }: Job): number | undefined {
    const now = { at: performance.now(), bytes: downloadedBytes };
    this.samples = [...this.samples.filter(({ at }) => now.at - at < RATE_WINDOW_MS), now];
    const [first = now] = this.samples;
    return first === now ? undefined : (Math.max(0, now.bytes - first.bytes) * 1_000) / (now.at - first.at);
  }
}

/** Returns a line for the whole job, and a line for each of its downloads. @param rate in bytes per second */
export function describeProgress(job: Job, rate?: number): string[] {
  const { downloadedBytes, downloads = [] } = job;
  const speed = rate === undefined || downloads.length === 0 ? '' : ` at ${bytes(rate)}/s`;
  const others = downloads.length - SHOWN_DOWNLOADS;
  return [
    describeCounts(job) + (downloadedBytes ? `; ${bytes(downloadedBytes)}${speed}` : ''),
    ...downloads.slice(0, SHOWN_DOWNLOADS).map(describeDownload),
    ...(others > 0 ? [`  and ${others} more`] : []),
  ];
}

function describeCounts(job: Job): string {
  const { items, operation } = job;
  const waiting = items.filter(({ state }) => state === 'waiting').length;
  const done = items.length - waiting;
  if (isStillSearching(job)) return `${done} done, ${waiting} waiting, still looking for more`;
  if (waiting > 0) return `${done} of ${items.length} done`;
  if (operation === 'verify') return `${done} checked`;
  const failed = items.filter(({ state }) => state === 'failed').length;
  return failed > 0 ? `${done - failed} done, ${failed} failed and may be tried again` : `${done} done, checking them`;
}

function describeDownload({ item, bytes: received, size }: RunningDownload): string {
  if (size) return `  ${bytes(received)} of ${bytes(size)}  ${item}`;
  return `  ${received > 0 ? bytes(received) : 'fetching'}  ${item}`;
}

/** A module's needs are known only once it has been downloaded. A warm job gets its clients when it knows all items. */
function isStillSearching({ operation, state, clients }: Job): boolean {
  return operation === 'warm' && state === 'running' && !clients;
}
