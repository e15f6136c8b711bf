import { LRUCache } from 'lru-cache';
import { LarderError } from '../errors.ts';
import { upTo } from '../remember.ts';

/** What nobody has come for is not begun again for this long, because bots ask the same again and again. */
const UNWANTED_MS = 3_600_000;

interface HeadStartsOptions<T> {
  /** How long a result waits for its client. */
  readonly holdMs: number;
  /** How many at the same time. */
  readonly limit: number;
  /** Frees a result that nobody has come for. */
  readonly drop?: (result: T) => void;
}

/** Begins what a client will probably ask for next. A result is only held in memory, and dropped if nobody takes it. */
export class HeadStarts<T> {
  private readonly held = new Map<string, { readonly result: Promise<T>; readonly timer: NodeJS.Timeout }>();
  private readonly unwanted = new LRUCache<string, number>(upTo(10_000));

  constructor(private readonly options: HeadStartsOptions<T>) {}

  /** @param work gets a signal that aborts when it is dropped. If it fails before it is taken, it is forgotten. */
  begin(key: string, work: (signal: AbortSignal) => Promise<T>): void {
    const { holdMs, limit, drop } = this.options;
    const isUnwanted = Date.now() < (this.unwanted.get(key) ?? 0);
    if (isUnwanted || this.held.has(key) || this.held.size >= limit) return;
    const dropping = new AbortController();
    const result = work(dropping.signal);
    const giveUp = (): void => {
      if (this.held.get(key)?.result !== result) return;
      this.take(key);
      this.unwanted.set(key, Date.now() + UNWANTED_MS);
      dropping.abort(new LarderError('UPSTREAM_UNREACHABLE', 'no client has asked for it'));
      result.then(drop).catch(() => {});
    };
    this.held.set(key, { result, timer: setTimeout(giveUp, holdMs).unref() });
    result.catch(giveUp);
  }

  /** Returns what has been begun, which belongs to the caller from now on; undefined when there is nothing. */
  take(key: string): Promise<T> | undefined {
    const held = this.held.get(key);
    this.held.delete(key);
    clearTimeout(held?.timer);
    return held?.result;
  }
}
