import { setMaxListeners } from 'node:events';
import { atStep } from '../common/connection-errors.ts';
import { hasCode } from '../common/errors.ts';
import { setResponsiveTimeout, withinResponsive } from '../common/responsive-time.ts';

/** How often an overdue request is sent again at most. */
const MAX_REPEATS = 5;

interface Steps<T> {
  /** Sends the request. The signal aborts at the deadline, and when the response is no longer needed. */
  readonly send: (signal: AbortSignal) => Promise<T>;
  /** Runs one wait, and reports its outcome to the host's health. */
  readonly watch: (wait: () => Promise<T>, isOverdue: boolean) => Promise<T>;
  /** Makes the error for a wait that has timed out. */
  readonly describe: (timeout: Error) => Error;
}

/**
 * Waits for a document until `deadlineMs`. When `timeoutMs` has passed, the request is overdue: it counts as a timeout
 * of its host, but is not cancelled, because the host may only be slow. It may also be lost, so it is sent again now
 * and then, and the first response wins.
 */
export async function waitPastTimeouts<T>(
  { send, watch, describe }: Steps<T>,
  timeoutMs: number,
  deadlineMs: number,
): Promise<T> {
  const createTimeout = (): Error => new DOMException('The operation was aborted due to timeout', 'TimeoutError');
  const stop = new AbortController();
  setMaxListeners(0, stop.signal); // each repeat listens
  const timer = setResponsiveTimeout(() => stop.abort(createTimeout()), deadlineMs);
  const sent: Promise<T>[] = [];
  let overdue: Error | undefined;
  const wait = (): Promise<T> => {
    const [first] = sent;
    const next = send(stop.signal);
    // If the host cannot take a second request, it may still respond to the first.
    sent.push(first ? next.catch((error) => (hasCode(error, 'UPSTREAM_UNREACHABLE') ? first : next)) : next);
    return withinResponsive(
      first ? Math.max(timeoutMs, deadlineMs / MAX_REPEATS) : timeoutMs,
      Promise.race(sent),
      () => {
        overdue = describe(createTimeout());
        return overdue;
      },
    );
  };
  try {
    for (;;) {
      try {
        return await watch(wait, sent.length > 0);
      } catch (error) {
        if (error !== overdue || stop.signal.aborted) throw error;
      }
    }
  } finally {
    timer.clear();
    if (overdue) stop.abort();
  }
}

/** Rejects when the signal of a request aborts. undici itself does so only once the request has a connection. */
export function abortWhileConnecting<T>(sent: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    let immediate: NodeJS.Immediate | undefined;
    const abort = (): void => {
      immediate = setImmediate(() => reject(atStep('connect', signal.reason)));
    };
    signal.addEventListener('abort', abort);
    sent.then(resolve, reject).finally(() => {
      clearImmediate(immediate);
      signal.removeEventListener('abort', abort);
    });
  });
}
