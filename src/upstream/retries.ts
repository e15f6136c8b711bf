import { setTimeout as delay } from 'node:timers/promises';
import { hasCode } from '../common/errors.ts';

/** The code of undici for a response that has not begun in time. */
export const NO_HEADERS = 'UND_ERR_HEADERS_TIMEOUT';
const MAX_ATTEMPTS = 3;
/** A timer may fire a little before a pause has ended by the clock. */
const MARGIN_MS = 10;

interface RetryOptions {
  /** The pause after the first attempt. It doubles with each further one. */
  readonly retryMs: number;
  readonly longestWaitMs: number;
  readonly signal: AbortSignal;
}

/** Calls a function up to three times while the host is unreachable. Obeys `Retry-After` up to `longestWaitMs`. */
export async function retry<T>(
  attempt: () => Promise<T>,
  { retryMs, longestWaitMs, signal }: RetryOptions,
): Promise<T> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!hasCode(error, 'UPSTREAM_UNREACHABLE') || attempts === MAX_ATTEMPTS) throw error;
      if (error.connection?.reason === NO_HEADERS) throw error; // it has had all the time that the settings allow
      const waitMs = error.retryAfter ? error.retryAfter * 1_000 + MARGIN_MS : retryMs * 2 ** (attempts - 1);
      if (waitMs > longestWaitMs) throw error;
      await delay(waitMs, undefined, { signal }).catch(() => Promise.reject(error));
    }
  }
}
