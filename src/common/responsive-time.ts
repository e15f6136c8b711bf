/**
 * A clock that stands still while Larder's own event loop is delayed, because the process is busy or gets no CPU time.
 * A response may have arrived meanwhile, unread. So the timeouts that judge an upstream host, Redis, the bucket or a disk
 * count this "responsive time". Deadlines toward clients count real time.
 *
 * The state is global, because a process has one event loop.
 */

const SAMPLE_EVERY_MS = 20;
/** The timers of an idle process can be this late too. */
const USUAL_DELAY_MS = 5;

let sampledLostMs = 0;
let nextSampleAt = Number.POSITIVE_INFINITY;

/**
 * Begins to sample the event loop's delay. Until then, responsive time is real time.
 * Returns a function that stops the sampling and resets the lost time.
 */
export function sampleEventLoop(): () => void {
  const sample = (): void => {
    sampledLostMs = lostMs();
    nextSampleAt = performance.now() + SAMPLE_EVERY_MS;
  };
  const timer = setInterval(sample, SAMPLE_EVERY_MS).unref();
  sample();
  return () => {
    clearInterval(timer);
    sampledLostMs = 0;
    nextSampleAt = Number.POSITIVE_INFINITY;
  };
}

/** Returns the total delay of the event loop so far, in milliseconds. */
export function lostMs(): number {
  return sampledLostMs + Math.max(0, performance.now() - nextSampleAt - USUAL_DELAY_MS);
}

/** Like `performance.now()`, without the lost time. It advances with each sample, so every timeout still ends. */
export function responsiveNow(): number {
  return performance.now() - lostMs();
}

export interface ResponsiveTimer {
  clear(): void;
  /** Lets the process exit before the time is over. */
  unref(): ResponsiveTimer;
}

/** Like `setTimeout`, in responsive time. */
export function setResponsiveTimeout(callback: () => void, ms: number): ResponsiveTimer {
  const dueAt = responsiveNow() + ms;
  let lostBefore = lostMs();
  const check = (): void => {
    const remainingMs = dueAt - responsiveNow();
    if (lostMs() === lostBefore || remainingMs <= 0) return void callback();
    lostBefore = lostMs();
    timer = timer.hasRef() ? setTimeout(check, remainingMs) : setTimeout(check, remainingMs).unref();
  };
  let timer = setTimeout(check, Math.max(0, ms));
  return {
    clear: () => clearTimeout(timer),
    unref() {
      timer.unref();
      return this;
    },
  };
}

/** Like `AbortSignal.timeout`, in responsive time. */
export function responsiveTimeoutSignal(ms: number): AbortSignal {
  const timeout = new AbortController();
  const abort = (): void => timeout.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  setResponsiveTimeout(abort, ms).unref();
  return timeout.signal;
}

/** Like `within`, in responsive time. */
export function withinResponsive<T>(ms: number, promise: Promise<T>, tooLate: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setResponsiveTimeout(() => setImmediate(() => reject(tooLate())), ms);
    promise.then(resolve, reject).finally(timer.clear);
  });
}
