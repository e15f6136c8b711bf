import { unlessLate } from '../async.ts';
import { statusOf } from './bucket-client.ts';

/** How long the bucket may be silent, before an answer and within it. */
export const SILENCE_MS = 2_000;
const MAX_ATTEMPTS = 3;
const MAX_THROTTLED_ATTEMPTS = 6;
const PAUSE_MS = 100;
/** Google Cloud Storage and R2 allow one write a second to a key. */
const THROTTLED_PAUSE_MS = 1_000;

/** One request to the bucket. It has to be safe to repeat. */
export type Call<T> = (options: { abortSignal: AbortSignal }) => Promise<T>;

type Outcome<T> = { readonly stop: AbortController } & ({ readonly answer: T } | { readonly error: unknown });

/**
 * Makes a call, and repeats it after a failure that may pass. A request that stays silent gets a second one beside it,
 * and the first answer counts. So neither a lost request nor a bucket that is slow for all of them fails the call.
 * @param ms for all attempts together
 * @param isTransfer whether the call may take long and retries by itself; it is repeated only when it is throttled
 */
export async function callWithRetries<T>(call: Call<T>, ms: number, isTransfer = false): Promise<T> {
  const deadline = performance.now() + ms;
  const underWay = new Map<AbortController, Promise<Outcome<T>>>();
  let attempts = 0;
  let nextAt = 0;
  let failure: unknown;
  try {
    while (performance.now() < deadline) {
      if (performance.now() >= nextAt) {
        const stop = new AbortController();
        const outcome = call({ abortSignal: stop.signal }).then(
          (answer) => ({ stop, answer }),
          (error) => ({ stop, error }),
        );
        underWay.set(stop, outcome);
        attempts += 1;
        nextAt = isTransfer || attempts >= MAX_ATTEMPTS ? deadline : performance.now() + SILENCE_MS;
      }
      const outcome = await unlessLate(Math.min(nextAt, deadline) - performance.now(), Promise.race(underWay.values()));
      if (!outcome) continue;
      underWay.delete(outcome.stop);
      if ('answer' in outcome) return outcome.answer;
      failure = outcome.error;
      outcome.stop.abort();
      nextAt = performance.now() + pauseAfter(failure, attempts, isTransfer);
      if (nextAt >= deadline && underWay.size === 0) break;
    }
    throw failure ?? new Error(`no answer within ${ms / 1_000} s`);
  } finally {
    for (const stop of underWay.keys()) stop.abort();
  }
}

/** Whether the bucket itself says that there is no such file, or another one than a condition names. */
export function isAbsent(error: unknown): boolean {
  return ['NoSuchKey', 'PreconditionFailed'].includes((error as Error).name);
}

/** Whether the bucket did not answer. A 404 without a code of S3 comes from a gateway that has lost its route. */
export function isUnavailable(error: unknown): boolean {
  const status = statusOf(error);
  if (status === 404) return (error as { Code?: string }).Code === undefined;
  return !isThrottled(error) && (status === undefined || status >= 500);
}

/** S3 answers 409 when two writes of one key meet. */
function isThrottled(error: unknown): boolean {
  const status = statusOf(error);
  return status === 429 || status === 409 || (error as Error).name === 'SlowDown';
}

/** Returns the time before the next attempt in milliseconds; infinity when there is none. */
function pauseAfter(error: unknown, attempts: number, isTransfer: boolean): number {
  if (isThrottled(error) && attempts < MAX_THROTTLED_ATTEMPTS) return THROTTLED_PAUSE_MS * (1 + Math.random() / 2);
  const { name, $metadata } = error as Error & { $metadata?: { clockSkewCorrected?: boolean } };
  const mayPass = isUnavailable(error) || name === 'RequestTimeout' || $metadata?.clockSkewCorrected;
  if (!mayPass || isTransfer || attempts >= MAX_ATTEMPTS) return Number.POSITIVE_INFINITY;
  return PAUSE_MS * attempts * (0.5 + Math.random());
}
