import { LarderError } from './errors.ts';
import { setResponsiveTimeout } from './responsive-time.ts';

/** Shared by all calls of `unlessLate`, because capturing a stack trace is the slowest part of a call. */
const LATE = new Error('too late');

/** Rejects with what `tooLate` returns unless the promise settles in time. @param ms may be negative */
export function within<T>(ms: number, promise: Promise<T>, tooLate: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    // `setImmediate` lets Node.js first read a response that arrived while the process was busy.
    const timer = setTimeout(() => setImmediate(() => reject(tooLate())), Math.max(0, ms));
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Like `within`, but resolves to undefined when the time is over. @param wait may be `withinResponsive` */
export function unlessLate<T>(ms: number, promise: Promise<T>, wait: typeof within = within): Promise<T | undefined> {
  return wait(ms, promise, () => LATE).catch((error) => (error === LATE ? undefined : Promise.reject(error)));
}

/** Returns a signal that aborts with the given one, or after so many milliseconds of responsive time. */
export function withTimeout(signal: AbortSignal, ms: number): AbortSignal {
  const timeout = new AbortController();
  setResponsiveTimeout(() => timeout.abort(new DOMException('it takes too long', 'TimeoutError')), ms).unref();
  return AbortSignal.any([signal, timeout.signal]);
}

/**
 * Waits for work that another caller has started. If a host has rate-limited that caller's forwarded token, the limit
 * does not apply to this caller, so `startOwn` is called.
 */
export function joinWork<T>(work: Promise<T>, startOwn: () => Promise<T>): Promise<T> {
  return work.catch((error) =>
    error instanceof LarderError && error.limited === 'client' ? startOwn() : Promise.reject(error),
  );
}

/** Lets callers share work: a call for a key whose work is already running gets the result of that run. */
export class SingleFlight<T> {
  private readonly running = new Map<string, Promise<T>>();

  run(key: string, work: () => Promise<T>): Promise<T> {
    const running = this.running.get(key);
    if (running) return joinWork(running, () => this.run(key, work));
    const result = work().finally(() => this.running.delete(key));
    this.running.set(key, result);
    return result;
  }
}

/** Runs the work for each key one after the other, in the order of the calls. A failure does not stop later work. */
export class Turns {
  private readonly last = new Map<string, Promise<unknown>>();

  run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const result = (this.last.get(key) ?? Promise.resolve()).then(work, work).finally(() => {
      if (this.last.get(key) === result) this.last.delete(key);
    });
    this.last.set(key, result);
    return result;
  }
}

/**
 * Returns a function whose result always comes from a run of `work` that began after the call, because a run that is
 * under way may miss what has just changed. Runs never overlap, and all calls during one run share the next one.
 */
export function nextRunOf<T>(work: () => Promise<T>): () => Promise<T> {
  let current: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  const begin = (): Promise<T> => {
    next = undefined;
    const result = work();
    current = result;
    return result;
  };
  return () => {
    next ??= current.then(begin, begin);
    return next;
  };
}
