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
import { remember } from './remember.ts';
import { DAY_MS } from './timing.ts';

const MINUTE_MS = 60_000;

/** `redirectedBytes` is the size of a cached file that the client downloads from the bucket, and not from Larder. */
type CountedResponse = ServerResponse & { readonly locals?: { readonly redirectedBytes?: number | undefined } };

/** Named counts for each minute or day. A period is known by its start, in milliseconds since the epoch. */
class PeriodCounts {
  private readonly periods = new Map<number, Record<string, number>>();

  constructor(private readonly periodMs: number) {}

  add(name: string, amount: number): void {
    const now = Date.now();
    const counts = remember(this.periods, now - (now % this.periodMs), (): Record<string, number> => ({}));
    counts[name] = (counts[name] ?? 0) + amount;
  }

  /** Returns all counts, and forgets them. */
  *take(): Iterable<[key: [start: number, name: string], count: number]> {
    for (const [start, counts] of this.periods)
      for (const [name, count] of Object.entries(counts)) yield [[start, name], count];
    this.periods.clear();
  }
}

/**
 * The Prometheus metrics of one Larder. The label `host` is always a configured registry, also for the hosts of its
 * files, so that an upstream's responses cannot add labels.
 */
export class Metrics {
  readonly registry = new Registry();
  /** The `served` and `fetched` bytes, and how many requests had each outcome, until `Traffic` collects them. */
  readonly minutes = new PeriodCounts(MINUTE_MS);
  /** The same by day, until `Days` collects them: the `sent` and `fetched` bytes of files, and each `hit` and `miss`. */
  readonly days = new PeriodCounts(DAY_MS);

  // Requests of clients
  readonly requests = this.counter({
    name: 'larder_requests_total',
    help:
      'The number of responses sent to clients. The outcome is hit for a cached archive or package, miss for one ' +
      'that had to be fetched, ok for any other success, stale for an expired response that was served because ' +
      'its registry is failing, refused for 4xx, error for 5xx, and aborted if the connection closed early.',
    labelNames: ['door', 'outcome'],
  });
  readonly servedBytes = this.counter({
    name: 'larder_served_bytes_total',
    help: 'The total size of all responses sent to clients, in bytes.',
  });
  readonly responseBytes = this.counter({
    name: 'larder_response_bytes_total',
    help: 'The total size of the responses sent to clients, in bytes, by protocol.',
    labelNames: ['door'],
  });
  readonly requestSeconds = this.histogram({
    name: 'larder_request_seconds',
    help:
      'The time from receiving a request to the end of its response, in seconds. Responses that are served ' +
      'straight from memory are not timed.',
    labelNames: ['door'],
    buckets: [0.005, 0.025, 0.1, 0.5, 2, 10, 60],
  });
  readonly authFailures = this.counter({
    name: 'larder_auth_failures_total',
    help:
      'The number of requests that were refused for lack of a valid token or of rights. The kind is ' +
      'unauthenticated for 401 and forbidden for 403.',
    labelNames: ['kind'],
  });
  readonly cacheLookups = this.counter({
    name: 'larder_cache_lookups_total',
    help:
      'The number of lookups in the caches. The cache is metadata, archives (providers, CLIs and tools) or ' +
      'packages (modules), and the result is hit or miss.',
    labelNames: ['cache', 'result'],
  });

  // Requests to upstreams
  readonly upstreamRequests = this.counter({
    name: 'larder_upstream_requests_total',
    help:
      'The number of requests sent to each upstream registry and its file hosts. A request and its retries count ' +
      'once. The code is OK or the error code.',
    labelNames: ['registry', 'code'],
  });
  readonly upstreamSeconds = this.histogram({
    name: 'larder_upstream_seconds',
    help:
      'The time from sending a request to an upstream until its response headers arrive, in seconds. Each retry ' +
      'is timed separately.',
    labelNames: ['host'],
  });
  readonly receivedBytes = this.counter({
    name: 'larder_upstream_received_bytes_total',
    help:
      'The total size of the metadata and archives received from upstreams, in bytes. Git fetches and requests ' +
      'that are only passed through are not counted.',
    labelNames: ['host'],
  });
  readonly upstreamFailures = this.counter({
    name: 'larder_upstream_failures_total',
    help:
      'The number of requests to upstreams that still failed after all retries. The reason is connection, ' +
      'timeout, busy (429), failing (5xx), refused or invalid.',
    labelNames: ['host', 'reason'],
  });
  readonly troubledHosts = this.gauge({
    name: 'larder_circuit_open',
    help:
      'The number of hosts of a registry that are slow, unreachable or failing. While a host is in this state, ' +
      'clients get cached responses without waiting for it.',
    labelNames: ['host'],
  });
  readonly waitingRequests = this.gauge({
    name: 'larder_upstream_requests_waiting',
    help: 'The number of downloads that are queued because of limits.downloads, by registry.',
    labelNames: ['host'],
  });
  readonly refreshedLists = this.counter({
    name: 'larder_refreshed_lists_total',
    help:
      'The number of version lists that were refreshed in the background before they expired. The code is OK or ' +
      'the error code.',
    labelNames: ['code'],
  });
  readonly changedReleases = this.counter({
    name: 'larder_changed_releases_total',
    help:
      'The number of times that a registry listed a different checksum or content for a version that the mirror ' +
      'already knew.',
  });

  // Downloads
  readonly downloads = this.counter({
    name: 'larder_downloads_total',
    help:
      'The number of downloads of provider archives, module packages and tools from upstreams. The code is OK or ' +
      'the error code.',
    labelNames: ['code'],
  });
  readonly fetchedBytes = this.counter({
    name: 'larder_fetched_bytes_total',
    help: 'The total size of the provider archives, module packages and tools downloaded from upstreams, in bytes.',
  });
  readonly runningDownloads = this.gauge({
    name: 'larder_downloads_running',
    help: 'The number of downloads from upstreams that are in progress.',
  });
  readonly waitingDownloads = this.gauge({
    name: 'larder_downloads_waiting',
    help: 'The number of downloads that are queued because of limits.downloads, for all registries together.',
  });
  readonly runningPackages = this.gauge({
    name: 'larder_packages_in_progress',
    help: 'The number of module packages that are being fetched or packed.',
  });
  /** The gauges of the tasks that wait for a worker thread, by the name of the task. */
  readonly waitingTasks: Partial<Record<string, Gauge>> = {
    repack: this.gauge({
      name: 'larder_packages_waiting',
      help: 'The number of module packages that are waiting for a worker thread to pack them.',
    }),
    hashZip: this.gauge({
      name: 'larder_hashes_waiting',
      help: 'The number of provider archives that are waiting for a worker thread to compute their h1: hash.',
    }),
  };

  // Warm jobs
  readonly runningJobs = this.gauge({
    name: 'larder_warm_jobs',
    help: 'The number of warm jobs that this replica is running.',
  });
  readonly endedJobs = this.counter({
    name: 'larder_warm_jobs_ended_total',
    help:
      'The number of warm jobs that have ended. The state is finished, cancelled or failed. A finished job can ' +
      'have failed items, which larder_warm_items_total counts.',
    labelNames: ['state'],
  });
  readonly jobItems = this.counter({
    name: 'larder_warm_items_total',
    help:
      'The number of items of the warm jobs that have ended. The outcome is present if the item was already ' +
      'cached, stored if the job fetched it, or failed.',
    labelNames: ['outcome'],
  });

  // The store and Redis
  readonly storedBytes = this.gauge({
    name: 'larder_stored_bytes',
    help: 'The total size of the cached providers, CLIs, modules, tools and git repositories, in bytes.',
  });
  readonly storedLimit = this.gauge({
    name: 'larder_stored_limit_bytes',
    help: 'The cache size that limits.disk allows, in bytes. It is 0 if there is no limit.',
  });
  readonly evictions = this.counter({
    name: 'larder_evictions_total',
    help: 'The number of files that were removed from the cache to stay below limits.disk.',
  });
  readonly freeDisk = this.gauge({
    name: 'larder_disk_free_bytes',
    help: 'The free space on the disk of the data directory, in bytes.',
  });
  readonly storeUp = this.gauge({
    name: 'larder_store_up',
    help: 'The value is 1 if the data directory or the bucket can be read, and otherwise 0.',
  });
  readonly storeIsNew = this.gauge({
    name: 'larder_store_new',
    help:
      'Whether Larder started with an empty store during the last day, which may mean a missing volume: 1 if it ' +
      'did. It stays 0 if the setting storeId names the store.',
  });
  readonly stateProblems = this.gauge({
    name: 'larder_state_problems',
    help:
      'The number of state files (seal, blocks, tokens, keys, pins and first-seen dates) that cannot be used. The ' +
      'condition is unreadable or damaged. The condition unreachable is 1 while the whole store is unreachable.',
    labelNames: ['condition'],
  });
  readonly bucketRequests = this.counter({
    name: 'larder_bucket_requests_total',
    help:
      'The number of requests sent to the S3 bucket. A request and its retries count once. The operation is read ' +
      'or write, and the outcome is ok or error.',
    labelNames: ['operation', 'outcome'],
  });
  readonly localCopyBytes = this.gauge({
    name: 'larder_bucket_cache_bytes',
    help: 'The total size of the local copies of files in the S3 bucket, in bytes. The setting s3.cache limits it.',
  });
  readonly metadataUp = this.gauge({
    name: 'larder_metadata_store_up',
    help:
      'The value is 1 if the cache of registry responses works, and otherwise 0. The kind is redis, or embedded ' +
      'for the local directory.',
    labelNames: ['kind'],
  });
  readonly metadataSeconds = this.histogram({
    name: 'larder_metadata_store_seconds',
    help:
      'The time that one operation on the cache of registry responses takes, in Redis or in the local directory, ' +
      'in seconds.',
    labelNames: ['operation'],
    buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2],
  });
  readonly metadataFailures = this.counter({
    name: 'larder_metadata_store_failures_total',
    help: 'The number of failed operations on the cache of registry responses, in Redis or in the local directory.',
    labelNames: ['operation'],
  });
  readonly unsharedLeases = this.counter({
    name: 'larder_leases_unshared_total',
    help:
      'The number of locks that this replica took only for itself because Redis was failing. Another replica may ' +
      'have repeated the same work.',
  });

  // The mirror
  readonly info = this.gauge({
    name: 'larder_info',
    help: 'The label version holds the version of Larder. The value is always 1.',
    labelNames: ['version'],
  });
  readonly overloaded = this.gauge({
    name: 'larder_overloaded',
    help: 'The value is 1 if this replica has been short of CPU time for about a minute, and otherwise 0.',
  });
  readonly sealed = this.gauge({
    name: 'larder_sealed',
    help: 'The value is 1 if the mirror is sealed, and otherwise 0.',
  });

  constructor() {
    // A series has to exist before its first event, or alerts miss that event.
    for (const code of ['INTEGRITY', 'STORAGE', 'INTERNAL']) this.downloads.inc({ code }, 0);
    this.bucketRequests.inc({ operation: 'write', outcome: 'error' }, 0);
  }

  /** Counts a request when its response ends. @param door the label of its protocol */
  countRequest({ socket }: IncomingMessage, res: CountedResponse, door: string): void {
    const before = socket.bytesWritten;
    const stopTimer = this.requestSeconds.startTimer({ door });
    res.once('close', () => {
      stopTimer();
      if (res.locals?.redirectedBytes) this.days.add('sent', res.locals.redirectedBytes);
      if (res.statusCode === 401) this.authFailures.inc({ kind: 'unauthenticated' });
      if (res.statusCode === 403) this.authFailures.inc({ kind: 'forbidden' });
      this.countAnswers(1, door, res.writableFinished ? outcomeOf(res) : 'aborted', socket.bytesWritten - before);
    });
  }

  /** Counts responses with the same protocol and outcome. @param bytes their total size */
  countAnswers(answers: number, door: string, outcome: string, bytes: number): void {
    this.requests.inc({ door, outcome }, answers);
    this.servedBytes.inc(bytes);
    this.responseBytes.inc({ door }, bytes);
    if (outcome === 'hit' || outcome === 'miss') {
      this.cacheLookups.inc({ cache: door === 'modules' ? 'packages' : 'archives', result: outcome }, answers);
      this.days.add(outcome, answers);
      this.days.add('sent', bytes);
    }
    if (door === 'other') return; // such as a health check
    this.minutes.add('served', bytes);
    this.minutes.add(outcome, answers);
  }

  countFetched(bytes: number): void {
    this.fetchedBytes.inc(bytes);
    this.minutes.add('fetched', bytes);
    this.days.add('fetched', bytes);
  }

  /** Counts a download that enters or leaves the queue. */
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

  /** @param countSchedules is called for each scrape, and resolves to undefined while the store cannot be read */
  addFailedSchedules(countSchedules: () => Promise<number | undefined>): void {
    const gauge: Gauge = this.gauge({
      name: 'larder_schedules_failed',
      help: 'The number of entries of warm.schedules whose last run has failed. All replicas report the same number.',
      collect: async () => {
        const count = await countSchedules();
        if (count === undefined) gauge.remove();
        else gauge.set(count);
      },
    });
  }

  /** @param countTokens is called for each scrape, and resolves to undefined while the tokens cannot be read */
  addExpiringTokens(countTokens: () => Promise<number | undefined>): void {
    const gauge: Gauge = this.gauge({
      name: 'larder_tokens_expiring',
      help:
        'The number of tokens from larder create-token that expire within 14 days. The tokens of sign-ins and CI ' +
        'jobs, and the tokens that people create for themselves, are not counted.',
      collect: async () => {
        const count = await countTokens();
        if (count === undefined) gauge.remove();
        else gauge.set(count);
      },
    });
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
