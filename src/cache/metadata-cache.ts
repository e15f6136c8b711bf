import { LRUCache } from 'lru-cache';
import { joinWork, unlessLate, within } from '../common/async.ts';
import { hasCode, type LarderError } from '../common/errors.ts';
import type { Metrics } from '../common/metrics.ts';
import { upTo } from '../common/remember.ts';
import { lostMs, withinResponsive } from '../common/responsive-time.ts';
import type { MetadataStore } from '../storage/metadata-store.ts';
import { CHECK_EVERY_MS, DeadlineError, type HostState, isOutage, type Trouble } from './host-state.ts';
import type { Validity } from './validity.ts';

/** How long a client waits to learn whether another replica has cached a newer value. The disk or Redis may stall. */
const REREAD_MS = 100;
/** How many other cached values a fetch may need: a release needs the discovery document and the list of versions. */
const MAX_NESTED_READS = 2;
/** If Larder itself has lost this share of a request's time, a missed deadline is not the registry's fault. */
const OVERLOADED_SHARE = 0.5;

/** A value from an upstream, and when it was fetched. */
export interface Fetched<T> {
  readonly value: T;
  /** Milliseconds since the epoch. */
  readonly fetchedAt: number;
  /** Set if the value is no longer fresh: the reason why it could not be fetched again. */
  readonly stale?: LarderError;
  /**
   * Set if a background `refresh` has found new versions. The value is not fresh until a client's fetch confirms it.
   */
  readonly isUnconfirmed?: true;
}

/**
 * Fetches a value from the upstream. If the value has an `asOf` field, its age counts from that time.
 * @param earlier the cached value, for a conditional request
 */
type Load<T> = (earlier: T | undefined) => Promise<T>;

interface CacheOptions {
  /** How long a caller waits for a fetch if there is no stale value. */
  readonly deadlineMs: number;
  /** How long a client waits for a fetch before it gets a stale value. */
  readonly patienceMs: number;
  /** A job takes a stale value only if the host is failing, or if the fetch fails or outlasts `deadlineMs`. */
  readonly isForJobs?: boolean;
  /** How long "not found" is cached. */
  readonly absentMs: number;
  readonly keepMs: number;
  /** How long an incomplete or doubtful value is fresh. */
  readonly incompleteMs: number;
}

interface ReadOptions<T> {
  /** When the client's request began, by `performance.now()`. All reads for one request share one deadline. */
  startedAt?: number;
  /** The validity of the caller's response. The read makes it end when the value expires or is replaced. */
  validity?: Validity;
  /** Whether a value has what the caller wants. An incomplete value expires soon, and is never served stale. */
  isComplete?: (value: T) => boolean;
  /** Whether a value may come from a temporary fault, such as an empty list. It expires soon. */
  isDoubtful?: (value: T) => boolean;
  /** False if the value is known to have changed. It is then stale, however young it is. */
  isCurrent?: (value: T) => boolean;
  /** Builds a fallback value from the stored files. It is used when no cached value can be served stale. */
  findStored?: () => Promise<T | undefined>;
  /** Whether that fallback lacks what is not stored. A host that is only slow is then awaited until the deadline. */
  isStoredPartial?: boolean;
  /** While one of these hosts is in trouble, a stale value is served immediately. */
  hosts?: HostState;
}

interface Fetch<T> {
  readonly result: Promise<Fetched<T>>;
  /** By `performance.now()`. `patienceMs` counts from here, also for clients that join the fetch later. */
  readonly startedAt: number;
}

/** How long a client waits for a fetch before it gets a stale value. */
interface Patience {
  /** By `performance.now()`. */
  readonly until: number;
  readonly hosts: HostState | undefined;
  /** Whether this trouble of the hosts ends the wait early. */
  readonly endsWait: (trouble: Trouble) => boolean;
}

function describeLateness(key: string, trouble: Trouble | undefined, isOverloaded: boolean): string {
  const [, address] = key.split(' ');
  const reason = trouble ? ` (${trouble.error.message})` : '';
  return isOverloaded
    ? `the mirror is overloaded, and has not fetched ${address} in time${reason}; try again`
    : `the registry takes too long to answer for ${address}${reason}`;
}

/**
 * Caches upstream metadata that can change, such as lists of versions. A cached value is "fresh" until its maximum age,
 * and is then "stale": it is served only if the upstream is slow or failing. `freshStaleOrFetch` makes that choice.
 *
 * Callers that need the same value share one fetch. The fetch goes on when they stop waiting, so its result is in the
 * cache when they retry.
 */
export class MetadataCache {
  private readonly fetches = new Map<string, Fetch<unknown>>();
  /** The `fetchedAt` of the value that was last returned for each key. */
  private readonly lastRead: LRUCache<string, number>;
  /** The NOT_FOUND errors of upstreams. They are only in memory, because clients can ask for any name. */
  private readonly notFoundErrors: LRUCache<string, LarderError>;
  /** The `fetchedAt` of each cached value that its upstream no longer has. Such a value is never served stale. */
  private readonly deletedUpstream: LRUCache<string, number>;

  constructor(
    private readonly metadataStore: Pick<MetadataStore, 'get' | 'set'>,
    readonly options: CacheOptions,
    private readonly metrics: Metrics,
    parent?: MetadataCache,
  ) {
    this.lastRead = parent?.lastRead ?? new LRUCache(upTo(10_000));
    // To LRUCache, a `ttl` of 0 means no expiry.
    this.notFoundErrors =
      parent?.notFoundErrors ?? new LRUCache({ ...upTo(10_000), ttl: Math.max(1, options.absentMs) });
    this.deletedUpstream = parent?.deletedUpstream ?? new LRUCache(upTo(10_000));
  }

  /** Returns a cache that shares this one's values, but runs its own fetches and may have other options. */
  fork(changes: Partial<CacheOptions> = {}): MetadataCache {
    return new MetadataCache(this.metadataStore, { ...this.options, ...changes }, this.metrics, this);
  }

  /**
   * Returns a fresh value, a stale one or a newly fetched one within `deadlineMs`.
   * @param key the type of the value and the address, such as `versions registry.example.com/acme/widget`; more may follow
   * @param freshMs how long a value is served without fetching it again, in milliseconds
   * @throws what `load` throws, unless there is a stale value
   */
  async read<T>(key: string, freshMs: number, load: Load<T>, options: ReadOptions<T> = {}): Promise<Fetched<T>> {
    const result = await this.freshStaleOrFetch(key, freshMs, load, options);
    const { value, fetchedAt, stale } = result;
    if (stale?.code === 'SEALED') return result; // a sealed mirror fetches nothing, so the value stays valid
    this.lastRead.set(key, fetchedAt);
    options.validity?.until(stale ? 0 : fetchedAt + this.maxAgeOf(value, freshMs, options));
    options.validity?.while(() => this.lastRead.get(key) === fetchedAt && options.isCurrent?.(value) !== false);
    return result;
  }

  /** Caches a value that has been fetched. */
  put<T>(key: string, result: Fetched<T>): void {
    void this.metadataStore.set(key, result, this.options.keepMs); // clients need not wait for the disk
  }

  /** Forgets every cached "not found". */
  forgetAbsent(): void {
    this.notFoundErrors.clear();
  }

  /** Returns a cached value, however old it is. Fetches nothing. */
  async findCached<T>(key: string): Promise<T | undefined> {
    return (await this.metadataStore.get<Fetched<T>>(key))?.value;
  }

  /** Returns when any replica has last fetched a value, in milliseconds since the epoch; 0 if none is cached. */
  async findFetchedAt(key: string): Promise<number> {
    return (await this.metadataStore.get<Fetched<unknown>>(key, 0))?.fetchedAt ?? 0;
  }

  /**
   * Fetches a value in the background before it expires. Has no deadline.
   * @param needsConfirmation whether the new value adds something that must be downloaded, such as a version. If so, it is
   * cached as stale, so the next client fetches it again and learns whether the upstream is still up.
   * @throws what `load` throws
   */
  async refresh<T>(key: string, load: Load<T>, needsConfirmation: (earlier: T, later: T) => boolean): Promise<void> {
    const cached = await this.metadataStore.get<Fetched<T>>(key);
    const isUnconfirmed = (value: T): boolean =>
      !cached || cached.isUnconfirmed || needsConfirmation(cached.value, value);
    await this.startOrJoin(key, () => this.fetchAndCache(key, cached, load, isUnconfirmed)).result;
  }

  private async freshStaleOrFetch<T>(
    key: string,
    freshMs: number,
    load: Load<T>,
    options: ReadOptions<T>,
  ): Promise<Fetched<T>> {
    const { startedAt = performance.now(), hosts } = options;
    const lostBefore = lostMs();

    // 1. A fresh value is served from the cache.
    const cached = await this.readCached(key, freshMs, options);
    const isHit = cached && this.isFresh(cached, freshMs, options);
    this.metrics.cacheLookups.inc({ cache: 'metadata', result: isHit ? 'hit' : 'miss' });
    if (isHit) return cached;

    // 2. While the host is in trouble, a stale value is served immediately, and fetched again in the background.
    const startFetch = (): Fetch<T> => this.startOrJoin(key, () => this.fetchAndCache(key, cached, load));
    const trouble = hosts?.findTrouble();
    const isPatient = !cached && options.isStoredPartial === true;
    const endsWait = (found: Trouble): boolean => !isPatient || isOutage(found);
    const prefersStale = trouble && (this.options.isForJobs ? trouble.kind === 'failing' : endsWait(trouble));
    const stale = prefersStale && (await this.findStale(key, cached, trouble.error, options));
    if (stale) {
      if (!this.fetches.has(key) && hosts?.mayRefresh()) startFetch().result.catch(() => {});
      return stale;
    }

    // 3. Otherwise the value is fetched, and served if it arrives promptly.
    const fetch = startFetch();
    const deadlineError = (): LarderError => {
      const isOverloaded = lostMs() - lostBefore > (performance.now() - startedAt) * OVERLOADED_SHARE;
      return new DeadlineError(describeLateness(key, hosts?.findTrouble(), isOverloaded), fetch.result);
    };
    const until = isPatient ? startedAt + this.options.deadlineMs : fetch.startedAt + this.options.patienceMs;
    try {
      return await this.waitBeforeFallback(fetch, { until, hosts, endsWait }, deadlineError);
    } catch (reason) {
      // 4. If the fetch is slow or has failed, a stale value is served.
      const fallback = await this.findStale(key, cached, reason as LarderError, options);
      if (fallback) return fallback;
    }

    // 5. Without a stale value, the caller waits until its deadline for the result or the error of the fetch.
    return within(startedAt + this.options.deadlineMs - performance.now(), fetch.result, deadlineError);
  }

  /** Returns the cached value. If the copy in memory has expired, another replica may have cached a newer one. */
  private async readCached<T>(key: string, freshMs: number, options: ReadOptions<T>): Promise<Fetched<T> | undefined> {
    const cached = await this.metadataStore.get<Fetched<T>>(key);
    if (!cached || freshMs === 0 || this.isFresh(cached, freshMs, options)) return cached;
    return (await unlessLate(REREAD_MS, this.metadataStore.get<Fetched<T>>(key, 0))) ?? cached;
  }

  private isFresh<T>(
    { value, fetchedAt, isUnconfirmed }: Fetched<T>,
    freshMs: number,
    options: ReadOptions<T>,
  ): boolean {
    if (isUnconfirmed || options.isCurrent?.(value) === false) return false;
    return Math.abs(Date.now() - fetchedAt) < this.maxAgeOf(value, freshMs, options); // `fetchedAt` may be in the future
  }

  private maxAgeOf<T>(value: T, freshMs: number, { isComplete, isDoubtful }: ReadOptions<T>): number {
    const isReliable = isComplete?.(value) !== false && !isDoubtful?.(value);
    return isReliable ? freshMs : Math.min(freshMs, this.options.incompleteMs);
  }

  /**
   * Returns the cached value, or else the fallback from the store, marked as stale. The cached value is skipped if it is
   * incomplete or deleted upstream, or if the fetch has failed with NOT_FOUND, NOT_ALLOWED, BLOCKED or INTEGRITY.
   */
  private async findStale<T>(
    key: string,
    cached: Fetched<T> | undefined,
    reason: LarderError,
    { isComplete = () => true, findStored }: ReadOptions<T>,
  ): Promise<Fetched<T> | undefined> {
    const isTemporary = !hasCode(reason, 'NOT_FOUND', 'NOT_ALLOWED', 'BLOCKED', 'INTEGRITY');
    const isDeleted = this.deletedUpstream.get(key) === cached?.fetchedAt;
    if (cached && isComplete(cached.value) && isTemporary && !isDeleted) return { ...cached, stale: reason };
    const value = await findStored?.();
    return value !== undefined && isComplete(value) ? { value, fetchedAt: 0, stale: reason } : undefined;
  }

  /**
   * Waits for a fetch until it is time to look for a stale value, and then throws. A job waits for the whole
   * `deadlineMs` instead.
   */
  private async waitBeforeFallback<T>(
    { result }: Fetch<T>,
    { until, hosts, endsWait }: Patience,
    deadlineError: () => LarderError,
  ): Promise<Fetched<T>> {
    if (this.options.isForJobs) return withinResponsive(this.options.deadlineMs, result, deadlineError);
    for (;;) {
      const leftMs = until - performance.now();
      const arrived = await unlessLate(Math.min(leftMs, CHECK_EVERY_MS), result);
      if (arrived) return arrived;
      const trouble = hosts?.findTrouble();
      if ((trouble && endsWait(trouble)) || leftMs <= CHECK_EVERY_MS) throw trouble?.error ?? deadlineError();
    }
  }

  private startOrJoin<T>(key: string, start: () => Promise<Fetched<T>>): Fetch<T> {
    const running = this.fetches.get(key) as Fetch<T> | undefined;
    if (running) return { ...running, result: joinWork(running.result, () => this.startOrJoin(key, start).result) };
    const fetch = { result: start().finally(() => this.fetches.delete(key)), startedAt: performance.now() };
    this.fetches.set(key, fetch);
    return fetch;
  }

  /** Fetches a value and caches it. "Not found" is cached too. */
  private async fetchAndCache<T>(
    key: string,
    cached: Fetched<T> | undefined,
    load: Load<T>,
    isUnconfirmed?: (value: T) => boolean,
  ): Promise<Fetched<T>> {
    const notFound = this.notFoundErrors.get(key);
    if (notFound) throw notFound;
    try {
      const requestedAt = Date.now();
      const value = await loadPastDeadlines(() => load(cached?.value));
      const result = { fetchedAt: (value as { asOf?: number } | undefined)?.asOf ?? requestedAt, value };
      this.put(key, isUnconfirmed?.(value) ? { ...result, isUnconfirmed: true } : result);
      return result;
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND') || error.isDerived) throw error;
      this.notFoundErrors.set(key, error);
      if (cached) this.deletedUpstream.set(key, cached.fetchedAt);
      throw error;
    }
  }
}

/**
 * Runs a load that may read other cached values. Those nested reads time out at the client's deadline, but the outer
 * fetch must go on. So after such a timeout, this waits for the nested fetch and runs the load again.
 */
async function loadPastDeadlines<T>(load: () => Promise<T>, retries = MAX_NESTED_READS): Promise<T> {
  try {
    return await load();
  } catch (error) {
    if (!(error instanceof DeadlineError) || retries === 0) throw error;
    await error.fetching;
    return loadPastDeadlines(load, retries - 1);
  }
}
