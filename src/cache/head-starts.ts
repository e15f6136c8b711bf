import { LRUCache } from 'lru-cache';
import { LarderError } from '../common/errors.ts';
import { upTo } from '../common/remember.ts';

/** After a prefetch has failed or gone unused, its key is not prefetched for this long. Bots repeat their requests. */
const SKIP_MS = 3_600_000;

interface HeadStartsOptions<T> {
  /** How long a result is held for a client to take it. */
  readonly holdMs: number;
  /** The maximum number of results that are held or being fetched. */
  readonly limit: number;
  /** Frees the resources of a result that no client has taken. */
  readonly drop?: (result: T) => void;
}

/**
 * Prefetches what a client will probably request next. A result is held only in memory, and is dropped if no client
 * takes it in time.
 */
export class HeadStarts<T> {
  private readonly held = new Map<string, { readonly result: Promise<T>; readonly timer: NodeJS.Timeout }>();
  private readonly skippedUntil = new LRUCache<string, number>(upTo(10_000));

  constructor(private readonly options: HeadStartsOptions<T>) {}

  /**
   * Starts a prefetch, unless the limit is reached or the key is already held or was recently discarded.
   * @param work gets a signal that aborts when the prefetch is dropped. A failure before `take` is ignored.
   */
  begin(key: string, work: (signal: AbortSignal) => Promise<T>): void {
    const { holdMs, limit, drop } = this.options;
    const isSkipped = Date.now() < (this.skippedUntil.get(key) ?? 0);
    if (isSkipped || this.held.has(key) || this.held.size >= limit) return;
    const dropping = new AbortController();
    const result = work(dropping.signal);
    const discard = (): void => {
      if (this.held.get(key)?.result !== result) return;
      this.take(key);
      this.skippedUntil.set(key, Date.now() + SKIP_MS);
      dropping.abort(new LarderError('UPSTREAM_UNREACHABLE', 'no client has asked for it'));
      result.then(drop).catch(() => {});
    };
    this.held.set(key, { result, timer: setTimeout(discard, holdMs).unref() });
    result.catch(discard);
  }

  /** Hands the prefetch for a key over to the caller, who must then free its result. Undefined if there is none. */
  take(key: string): Promise<T> | undefined {
    const held = this.held.get(key);
    this.held.delete(key);
    clearTimeout(held?.timer);
    return held?.result;
  }
}
