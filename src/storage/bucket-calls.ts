import { unlessLate } from '../common/async.ts';
import { responsiveNow, withinResponsive } from '../common/responsive-time.ts';
import { statusOf } from './bucket-client.ts';

/** How long the bucket may send nothing, either before a response or in the middle of it. */
export const SILENCE_MS = 2_000;
const MAX_ATTEMPTS = 3;
const MAX_THROTTLED_ATTEMPTS = 6;
const PAUSE_MS = 100;
/** Google Cloud Storage and R2 allow one write a second to a key. */
const THROTTLED_PAUSE_MS = 1_000;

/** One request to the bucket. It must be safe to repeat. */
export type Call<T> = (options: { abortSignal: AbortSignal }) => Promise<T>;

type Outcome<T> = { readonly stop: AbortController } & ({ readonly answer: T } | { readonly error: unknown });

/**
 * Sends a request, and retries it after a temporary failure. If the bucket stays silent, this sends a second request
 * without cancelling the first, and uses the response that arrives first. That way the call succeeds both when a
 * request is lost and when the bucket is slow for all requests.
 * @param ms the deadline for all attempts together
 * @param isTransfer true for an upload or a copy, which can take long and has its own retries. It is retried here only
 * when the bucket throttles it
 */
export async function callWithRetries<T>(call: Call<T>, ms: number, isTransfer = false): Promise<T> {
  const deadline = responsiveNow() + ms;
  const underWay = new Map<AbortController, Promise<Outcome<T>>>();
  let attempts = 0;
  let nextAt = 0;
  let failure: unknown;
  try {
    while (responsiveNow() < deadline) {
      if (responsiveNow() >= nextAt) {
        const stop = new AbortController();
        const outcome = call({ abortSignal: stop.signal }).then(
          (answer) => ({ stop, answer }),
          (error) => ({ stop, error }),
        );
        underWay.set(stop, outcome);
        attempts += 1;
        nextAt = isTransfer || attempts >= MAX_ATTEMPTS ? deadline : responsiveNow() + SILENCE_MS;
      }
      const waitMs = Math.min(nextAt, deadline) - responsiveNow();
      const outcome = await unlessLate(waitMs, Promise.race(underWay.values()), withinResponsive);
      if (!outcome) continue;
      underWay.delete(outcome.stop);
      if ('answer' in outcome) return outcome.answer;
      failure = outcome.error;
      outcome.stop.abort();
      nextAt = responsiveNow() + pauseAfter(failure, attempts, isTransfer);
      if (nextAt >= deadline && underWay.size === 0) break;
    }
    throw failure ?? new Error(`no answer within ${ms / 1_000} s`);
  } finally {
    for (const stop of underWay.keys()) stop.abort();
  }
}

/** Whether the bucket is down. A 404 without an S3 error code comes from a gateway that cannot reach the bucket. */
export function isUnavailable(error: unknown): boolean {
  const status = statusOf(error);
  if (status === 404) return (error as { Code?: string }).Code === undefined;
  return !isThrottled(error) && (status === undefined || status >= 500);
}

/** S3 responds with 409 when two requests write the same key at the same time. */
function isThrottled(error: unknown): boolean {
  const status = statusOf(error);
  return status === 429 || status === 409 || (error as Error).name === 'SlowDown';
}

/** Returns the milliseconds to wait before the next attempt, or infinity if the request must not be retried. */
function pauseAfter(error: unknown, attempts: number, isTransfer: boolean): number {
  if (isThrottled(error) && attempts < MAX_THROTTLED_ATTEMPTS) return THROTTLED_PAUSE_MS * (1 + Math.random() / 2);
  const { name, $metadata } = error as Error & { $metadata?: { clockSkewCorrected?: boolean } };
  const mayPass = isUnavailable(error) || name === 'RequestTimeout' || $metadata?.clockSkewCorrected;
  if (!mayPass || isTransfer || attempts >= MAX_ATTEMPTS) return Number.POSITIVE_INFINITY;
  return PAUSE_MS * attempts * (0.5 + Math.random());
}
