import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  Counter,
  type CounterConfiguration,
  Gauge,
  type GaugeConfiguration,
  Histogram,
  type HistogramConfiguration,
  Registry,
} from 'prom-client';
import { hasCode, LarderError } from './errors.ts';

/**
 * The Prometheus metrics of one Larder. The label `host` is always a configured registry, also for the hosts of its
 * files, so that an upstream's answers cannot add labels.
 */
export class Metrics {
  readonly registry = new Registry();
  /**
   * The `served` and `fetched` bytes, and how many requests had each outcome, until `Traffic` collects them. By the
   * beginning of the minute, in milliseconds since the epoch.
   */
  readonly minutes = new Map<number, Record<string, number>>();

  // Requests of clients
  readonly requests = this.counter({
    name: 'larder_requests_total',
    help:
      'Answers to clients. hit: a stored archive or package; miss: one that had to be fetched; ok: anything else that ' +
      'succeeded; stale: an old answer, because its registry is in trouble; refused: 4xx; error: 5xx; aborted: the ' +
      'connection ended too early.',
    labelNames: ['door', 'outcome'],
  });
  readonly servedBytes = this.counter({ name: 'larder_served_bytes_total', help: 'Sent to clients.' });
  readonly responseBytes = this.counter({
    name: 'larder_response_bytes_total',
    help: 'Sent to clients.',
    labelNames: ['door'],
  });
  readonly requestSeconds = this.histogram({
    name: 'larder_request_seconds',
    help: 'From a request to the end of its answer. Answers that are ready in memory are not timed.',
    labelNames: ['door'],
    buckets: [0.005, 0.025, 0.1, 0.5, 2, 10, 60],
  });
  readonly authFailures = this.counter({
    name: 'larder_auth_failures_total',
    help: 'kind: unauthenticated for 401, forbidden for 403.',
    labelNames: ['kind'],
  });
  readonly cacheLookups = this.counter({
    name: 'larder_cache_lookups_total',
    help: 'cache: metadata, archives or packages. result: hit or miss.',
    labelNames: ['cache', 'result'],
  });

  // Requests to upstreams
  readonly upstreamRequests = this.counter({
    name: 'larder_upstream_requests_total',
    help: 'Requests for a registry, each with its retries. code: OK, or that of the error.',
    labelNames: ['registry', 'code'],
  });
  readonly upstreamSeconds = this.histogram({
    name: 'larder_upstream_seconds',
    help: 'From a request for a registry to the headers of its answer. Each attempt counts.',
    labelNames: ['host'],
  });
  readonly receivedBytes = this.counter({
    name: 'larder_upstream_received_bytes_total',
    help: 'Of documents and archives. What git fetches and what is passed on is not counted.',
    labelNames: ['host'],
  });
  readonly upstreamFailures = this.counter({
    name: 'larder_upstream_failures_total',
    help: 'Requests that failed after all retries. reason: connection, timeout, busy (429), failing (5xx), refused or invalid.',
    labelNames: ['host', 'reason'],
  });
  readonly troubledHosts = this.gauge({
    name: 'larder_circuit_open',
    help: 'How many hosts of a registry are slow, silent or failing. No client waits for them for what is known.',
    labelNames: ['host'],
  });
  readonly waitingRequests = this.gauge({
    name: 'larder_upstream_requests_waiting',
    help: 'Requests for a registry that wait for their turn. Only downloads do.',
    labelNames: ['host'],
  });
  readonly refreshedLists = this.counter({
    name: 'larder_refreshed_lists_total',
    help: 'Lists of versions that were asked for before they expired. code: OK, or that of the error.',
    labelNames: ['code'],
  });
  readonly changedReleases = this.counter({
    name: 'larder_changed_releases_total',
    help: 'How often a registry listed other bytes for a known version.',
  });

  // Downloads
  readonly downloads = this.counter({
    name: 'larder_downloads_total',
    help: 'Archives and packages that were fetched. code: OK, or that of the error.',
    labelNames: ['code'],
  });
  readonly fetchedBytes = this.counter({ name: 'larder_fetched_bytes_total', help: 'Of archives and packages.' });
  readonly runningDownloads = this.gauge({ name: 'larder_downloads_running', help: 'Downloads that have not ended.' });
  readonly waitingDownloads = this.gauge({
    name: 'larder_downloads_waiting',
    help: 'Downloads that limits.downloads holds back.',
  });
  readonly runningPackages = this.gauge({
    name: 'larder_packages_in_progress',
    help: 'Module packages that are being fetched or packed.',
  });
  /** By the name of the task. */
  readonly waitingTasks: Partial<Record<string, Gauge>> = {
    repack: this.gauge({ name: 'larder_packages_waiting', help: 'Module packages that wait for a worker thread.' }),
    hashZip: this.gauge({ name: 'larder_hashes_waiting', help: 'Archives whose h1: hash waits for a worker thread.' }),
  };

  // Warm jobs
  readonly runningJobs = this.gauge({ name: 'larder_warm_jobs', help: 'Warm jobs that this process is running.' });
  readonly endedJobs = this.counter({
    name: 'larder_warm_jobs_ended_total',
    help: 'Warm jobs that have ended. state: finished, cancelled or failed.',
    labelNames: ['state'],
  });
  readonly jobItems = this.counter({
    name: 'larder_warm_items_total',
    help: 'Items of the warm jobs that have ended. outcome: present, stored or failed.',
    labelNames: ['outcome'],
  });

  // The store and Redis
  readonly storedBytes = this.gauge({ name: 'larder_stored_bytes', help: 'Of providers, modules and repositories.' });
  readonly storedLimit = this.gauge({ name: 'larder_stored_limit_bytes', help: 'limits.disk, or 0.' });
  readonly evictions = this.counter({ name: 'larder_evictions_total', help: 'Files removed because of limits.disk.' });
  readonly freeDisk = this.gauge({ name: 'larder_disk_free_bytes', help: 'On the disk of the data directory.' });
  readonly storeUp = this.gauge({
    name: 'larder_store_up',
    help: '1 while the data directory or the bucket can be read.',
  });
  readonly storeIsNew = this.gauge({
    name: 'larder_store_new',
    help: '1 for a day after a start has found the store empty, unless storeId names the store.',
  });
  readonly stateProblems = this.gauge({
    name: 'larder_state_problems',
    help: 'Files of seal, blocks, tokens, keys, pins and first-seen dates that are not good. condition: unreadable, damaged, or unreachable, which is 1 for the whole store.',
    labelNames: ['condition'],
  });
  readonly bucketRequests = this.counter({
    name: 'larder_bucket_requests_total',
    help: 'Calls to the bucket, each with its retries. operation: read or write. outcome: ok or error.',
    labelNames: ['operation', 'outcome'],
  });
  readonly localCopyBytes = this.gauge({
    name: 'larder_bucket_cache_bytes',
    help: 'Of local copies, which s3.cache limits.',
  });
  readonly metadataUp = this.gauge({
    name: 'larder_metadata_store_up',
    help: '1 while the store of cached answers works. kind: redis, or embedded for the local directory.',
    labelNames: ['kind'],
  });
  readonly metadataSeconds = this.histogram({
    name: 'larder_metadata_store_seconds',
    help: 'How long Redis and the local directory of cached answers take.',
    labelNames: ['operation'],
    buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2],
  });
  readonly metadataFailures = this.counter({
    name: 'larder_metadata_store_failures_total',
    help: 'Failed calls to Redis and the local directory of cached answers.',
    labelNames: ['operation'],
  });
  readonly unsharedLeases = this.counter({
    name: 'larder_leases_unshared_total',
    help: 'Leases that were taken while Redis failed, so that another replica may have done the same work.',
  });

  // The mirror
  readonly info = this.gauge({ name: 'larder_info', help: 'Always 1.', labelNames: ['version'] });
  readonly sealed = this.gauge({ name: 'larder_sealed', help: '1 while the mirror is sealed.' });

  constructor() {
    // A series has to exist before its first event, or alerts miss that event.
    for (const code of ['INTEGRITY', 'STORAGE', 'INTERNAL']) this.downloads.inc({ code }, 0);
    this.bucketRequests.inc({ operation: 'write', outcome: 'error' }, 0);
  }

  /** Counts a request when its answer ends. @param door the label of its protocol */
  countRequest({ socket }: IncomingMessage, res: ServerResponse, door: string): void {
    const before = socket.bytesWritten;
    const stopTimer = this.requestSeconds.startTimer({ door });
    res.once('close', () => {
      stopTimer();
      if (res.statusCode === 401) this.authFailures.inc({ kind: 'unauthenticated' });
      if (res.statusCode === 403) this.authFailures.inc({ kind: 'forbidden' });
      this.countAnswers(1, door, res.writableFinished ? outcomeOf(res) : 'aborted', socket.bytesWritten - before);
    });
  }

  /** Counts answers with the same protocol and outcome. @param bytes their total size */
  countAnswers(answers: number, door: string, outcome: string, bytes: number): void {
    this.requests.inc({ door, outcome }, answers);
    this.servedBytes.inc(bytes);
    this.responseBytes.inc({ door }, bytes);
    if (outcome === 'hit' || outcome === 'miss') {
      this.cacheLookups.inc({ cache: door === 'modules' ? 'packages' : 'archives', result: outcome }, answers);
    }
    if (door === 'other') return; // such as a health check
    this.addToMinute('served', bytes);
    this.addToMinute(outcome, answers);
  }

  countFetched(bytes: number): void {
    this.fetchedBytes.inc(bytes);
    this.addToMinute('fetched', bytes);
  }

  /** Counts a download that begins or ends waiting for its turn. */
  countWaiting(host: string, change: 1 | -1): void {
    this.waitingRequests.inc({ host }, change);
    this.waitingDownloads.inc(change);
  }

  /** Counts a request to an upstream that has failed after all retries. */
  countUpstreamError(host: string, error: unknown): void {
    this.upstreamRequests.inc({ registry: host, code: codeOf(error) });
    const reason = reasonOf(error);
    if (reason) this.upstreamFailures.inc({ host, reason });
  }

  private addToMinute(name: string, amount: number): void {
    const now = Date.now();
    const minute = now - (now % 60_000);
    const counts = this.minutes.get(minute) ?? {};
    counts[name] = (counts[name] ?? 0) + amount;
    this.minutes.set(minute, counts);
  }

  private counter<Label extends string>(configuration: CounterConfiguration<Label>): Counter<Label> {
    return new Counter({ ...configuration, registers: [this.registry] });
  }

  private gauge<Label extends string>(configuration: GaugeConfiguration<Label>): Gauge<Label> {
    return new Gauge({ ...configuration, registers: [this.registry] });
  }

  private histogram<Label extends string>(configuration: HistogramConfiguration<Label>): Histogram<Label> {
    return new Histogram({ ...configuration, registers: [this.registry] });
  }
}

/** Returns the label for what a promise was rejected with. */
export function codeOf(error: unknown): string {
  return error instanceof LarderError ? error.code : 'INTERNAL';
}

export function outcomeOf(res: ServerResponse): string {
  if (res.statusCode >= 400) return res.statusCode >= 500 ? 'error' : 'refused';
  if (res.hasHeader('Warning')) return 'stale';
  return /^larder; (?:fwd=)?(hit|miss)$/.exec(`${res.getHeader('Cache-Status')}`)?.[1] ?? 'ok';
}

/** Returns the label for an error that is the fault of an upstream; undefined for any other. */
function reasonOf(error: unknown): string | undefined {
  if (hasCode(error, 'UPSTREAM_REFUSED')) return 'refused';
  if (hasCode(error, 'UPSTREAM_INVALID')) return 'invalid';
  if (!hasCode(error, 'UPSTREAM_UNREACHABLE')) return undefined;
  if (error.answer) return error.answer.status >= 500 ? 'failing' : 'busy';
  return error.connection?.isTimeout ? 'timeout' : 'connection';
}
