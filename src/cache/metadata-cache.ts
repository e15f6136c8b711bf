import { LRUCache } from 'lru-cache';
import { hasCode, LarderError } from '../errors.ts';
import { cacheLookups } from '../metrics.ts';
import type { Documents } from '../storage/documents.ts';
import { within } from '../storage/guard.ts';
import type { Validity } from './validity.ts';

/** How old an answer may be that lacks what a client wants. Not 0, because it may not exist. */
export const INCOMPLETE_MS = 10_000;

/** What an upstream said, and when. */
export interface Answer<T> {
  readonly value: T;
  /** Milliseconds since the epoch. */
  readonly fetchedAt: number;
  /** Why the upstream could not confirm an answer that is no longer fresh. */
  readonly stale?: LarderError;
}

interface ReadOptions<T> {
  startedAt?: number;
  validity?: Validity;
  isComplete?: (value: T) => boolean;
  findStored?: () => Promise<T | undefined>;
}

interface Loading<T> {
  readonly answer: Promise<Answer<T>>;
  /** By `performance.now()`: whoever comes later does not wait for `patienceMs` again. */
  readonly since: number;
}

/**
 * Caches answers of upstreams that may change. Serves a fresh answer from the cache, and asks for an old one again,
 * once for all who wait. Serves the old answer when the upstream is slow, unreachable or does not answer in its
 * protocol.
 */
export class MetadataCache {
  private readonly loading = new Map<string, Loading<unknown>>();
  /** When the answer that was last read for a key had been fetched. */
  private readonly latest = new LRUCache<string, number>({ max: 10_000 });
  /** What upstreams do not have. Only in memory, because clients can ask for any name. */
  private readonly absent: LRUCache<string, LarderError>;

  constructor(
    private readonly documents: Pick<Documents, 'get' | 'set'>,
    private readonly options: {
      deadlineMs: number;
      /** How long an upstream may take when something else can stand in for its answer. */
      patienceMs: number;
      absentMs: number;
      keepMs: number;
    },
  ) {
    this.absent = new LRUCache({ max: 10_000, ttl: Math.max(1, options.absentMs) }); // 0 means no limit
  }

  /**
   * Returns an answer within `deadlineMs`. A load that takes longer goes on, and its answer is cached.
   * @param startedAt when the client asked, by `performance.now()`, if this is not the first answer that it waits for
   * @param key what is asked and the address, such as `versions registry.example.com/acme/widget`; details may follow
   * @param freshMs how long an answer is served without asking again, in milliseconds
   * @param isComplete tells whether an answer has what the client wants; if not, it is soon asked for again
   * @param findStored finds what stands in when there is no old answer
   * @param validity ends when the answer is no longer fresh, or is replaced
   * @throws what `load` throws, unless something can stand in
   */
  async read<T>(
    key: string,
    freshMs: number,
    load: () => Promise<T>,
    options: ReadOptions<T> = {},
  ): Promise<Answer<T>> {
    const answer = await this.choose(key, freshMs, load, options);
    const { fetchedAt, stale } = answer;
    if (stale?.code === 'SEALED') return answer; // nothing replaces it until the seal is lifted
    this.latest.set(key, fetchedAt);
    options.validity?.until(stale ? 0 : fetchedAt + freshMs);
    options.validity?.while(() => this.latest.get(key) === fetchedAt);
    return answer;
  }

  private async choose<T>(
    key: string,
    freshMs: number,
    load: () => Promise<T>,
    { startedAt = performance.now(), isComplete = () => true, findStored }: ReadOptions<T>,
  ): Promise<Answer<T>> {
    const known = await this.documents.get<Answer<T>>(key);
    const maxAgeMs = known && isComplete(known.value) ? freshMs : Math.min(freshMs, INCOMPLETE_MS);
    // The time is in the future when the clock has been wrong.
    const isFresh = known && Math.abs(Date.now() - known.fetchedAt) < maxAgeMs;
    cacheLookups.inc({ cache: 'metadata', result: isFresh ? 'hit' : 'miss' });
    if (isFresh) return known;
    const { answer, since } = this.load(key, load);
    const [, address] = key.split(' ');
    const tooLate = () =>
      new LarderError('UPSTREAM_UNREACHABLE', `the registry takes too long to answer for ${address}`);
    try {
      return await within(since + this.options.patienceMs - performance.now(), answer, tooLate);
    } catch (error) {
      const stale = error as LarderError;
      const isTrouble = !hasCode(error, 'NOT_FOUND', 'NOT_ALLOWED', 'BLOCKED', 'INTEGRITY');
      if (known && isComplete(known.value) && isTrouble) return { ...known, stale };
      const value = await findStored?.();
      if (value !== undefined && isComplete(value)) return { value, fetchedAt: 0, stale };
      return within(startedAt + this.options.deadlineMs - performance.now(), answer, tooLate);
    }
  }

  private load<T>(key: string, load: () => Promise<T>): Loading<T> {
    const present = this.loading.get(key) as Loading<T> | undefined;
    if (present) return present;
    const answer = this.fetch(key, load).finally(() => this.loading.delete(key));
    const loading = { answer, since: performance.now() };
    this.loading.set(key, loading);
    return loading;
  }

  private async fetch<T>(key: string, load: () => Promise<T>): Promise<Answer<T>> {
    const absent = this.absent.get(key);
    if (absent) throw absent;
    try {
      const answer = { fetchedAt: Date.now(), value: await load() };
      void this.documents.set(key, answer, this.options.keepMs); // clients need not wait for the disk
      return answer;
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) this.absent.set(key, error);
      throw error;
    }
  }
}
