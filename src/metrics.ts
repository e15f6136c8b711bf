import type { IncomingMessage, ServerResponse } from 'node:http';
import { Counter, Gauge, Histogram } from 'prom-client';
import { LarderError } from './errors.ts';

const requests = new Counter({
  name: 'larder_requests_total',
  help:
    'Answers to clients. hit: a stored archive or package; miss: one that had to be fetched; ok: anything else that ' +
    'succeeded; stale: an old answer, because its registry is in trouble; refused: 4xx; error: 5xx; aborted: the ' +
    'connection ended too early.',
  labelNames: ['door', 'outcome'],
});
const servedBytes = new Counter({ name: 'larder_served_bytes_total', help: 'Sent to clients.' });
const responseBytes = new Counter({
  name: 'larder_response_bytes_total',
  help: 'Sent to clients.',
  labelNames: ['door'],
});
const requestSeconds = new Histogram({
  name: 'larder_request_seconds',
  help: 'From a request to the end of its answer. Answers that are ready in memory are not timed.',
  labelNames: ['door'],
  buckets: [0.005, 0.025, 0.1, 0.5, 2, 10, 60],
});
const authFailures = new Counter({
  name: 'larder_auth_failures_total',
  help: 'kind: unauthenticated for 401, forbidden for 403.',
  labelNames: ['kind'],
});
export const cacheLookups = new Counter({
  name: 'larder_cache_lookups_total',
  help: 'cache: metadata, archives or packages. result: hit or miss.',
  labelNames: ['cache', 'result'],
});
export const info = new Gauge({ name: 'larder_info', help: 'Always 1.', labelNames: ['version'] });
const fetchedBytes = new Counter({ name: 'larder_fetched_bytes_total', help: 'Of archives and packages.' });
export const upstreamRequests = new Counter({
  name: 'larder_upstream_requests_total',
  help: 'Requests for a registry, each with its retries. code: OK, or that of the error.',
  labelNames: ['registry', 'code'],
});
export const downloads = new Counter({
  name: 'larder_downloads_total',
  help: 'Archives and packages that were fetched. code: OK, or that of the error.',
  labelNames: ['code'],
});
for (const code of ['INTEGRITY', 'STORAGE', 'INTERNAL']) downloads.inc({ code }, 0); // or alerts miss the first one
export const refreshedLists = new Counter({
  name: 'larder_refreshed_lists_total',
  help: 'Lists of versions that were asked for before they expired. code: OK, or that of the error.',
  labelNames: ['code'],
});
export const runningDownloads = new Gauge({ name: 'larder_downloads_running', help: 'Downloads that have not ended.' });
export const runningPackages = new Gauge({
  name: 'larder_packages_in_progress',
  help: 'Module packages that are being fetched or packed.',
});
/** By the name of the task. */
export const waitingTasks: Partial<Record<string, Gauge>> = {
  repack: new Gauge({ name: 'larder_packages_waiting', help: 'Module packages that wait for a worker thread.' }),
  hashZip: new Gauge({ name: 'larder_hashes_waiting', help: 'Archives whose h1: hash waits for a worker thread.' }),
};
export const changedReleases = new Counter({
  name: 'larder_changed_releases_total',
  help: 'How often a registry listed other bytes for a known version.',
});
export const storedBytes = new Gauge({ name: 'larder_stored_bytes', help: 'Of providers, modules and repositories.' });
export const evictions = new Counter({ name: 'larder_evictions_total', help: 'Files removed because of limits.disk.' });
export const storedLimit = new Gauge({ name: 'larder_stored_limit_bytes', help: 'limits.disk, or 0.' });
export const freeDisk = new Gauge({ name: 'larder_disk_free_bytes', help: 'On the disk of the data directory.' });
export const sealed = new Gauge({ name: 'larder_sealed', help: '1 while the mirror is sealed.' });

/**
 * What this process has done: `served` and `fetched` bytes, and how many requests had each outcome. By the beginning of
 * the minute, in milliseconds since the epoch.
 */
export const minutes = new Map<number, Record<string, number>>();

/** Returns the label for what a promise was rejected with. */
export function codeOf(error: unknown): string {
  return error instanceof LarderError ? error.code : 'INTERNAL';
}

/** Counts a request when its answer ends. @param door the label of its protocol */
export function countRequest({ socket }: IncomingMessage, res: ServerResponse, door: string): void {
  const before = socket.bytesWritten;
  const stopTimer = requestSeconds.startTimer({ door });
  res.once('close', () => {
    stopTimer();
    if (res.statusCode === 401) authFailures.inc({ kind: 'unauthenticated' });
    if (res.statusCode === 403) authFailures.inc({ kind: 'forbidden' });
    countAnswers(1, door, res.writableFinished ? outcomeOf(res) : 'aborted', socket.bytesWritten - before);
  });
}

/** Counts answers with the same protocol and outcome. @param bytes their total size */
export function countAnswers(answers: number, door: string, outcome: string, bytes: number): void {
  requests.inc({ door, outcome }, answers);
  servedBytes.inc(bytes);
  responseBytes.inc({ door }, bytes);
  if (outcome === 'hit' || outcome === 'miss') {
    cacheLookups.inc({ cache: door === 'modules' ? 'packages' : 'archives', result: outcome }, answers);
  }
  if (door === 'other') return; // such as a health check
  count('served', bytes);
  count(outcome, answers);
}

export function countFetched(bytes: number): void {
  fetchedBytes.inc(bytes);
  count('fetched', bytes);
}

function count(name: string, amount: number): void {
  const now = Date.now();
  const minute = now - (now % 60_000);
  const counts = minutes.get(minute) ?? {};
  counts[name] = (counts[name] ?? 0) + amount;
  minutes.set(minute, counts);
}

export function outcomeOf(res: ServerResponse): string {
  if (res.statusCode >= 400) return res.statusCode >= 500 ? 'error' : 'refused';
  if (res.hasHeader('Warning')) return 'stale';
  return /^larder; (?:fwd=)?(hit|miss)$/.exec(`${res.getHeader('Cache-Status')}`)?.[1] ?? 'ok';
}
