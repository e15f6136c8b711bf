import { afterEach, beforeEach, vi } from 'vitest';

/** Gives each test of a file a fake clock, for timers, `Date` and `performance`. */
export function useFakeClock(): void {
  beforeEach(() => void vi.useFakeTimers({ now: Date.UTC(2030, 0, 1) }));
  afterEach(() => void vi.useRealTimers());
}

export const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
export const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** Lets time pass until a promise settles. Returns its value or its error, and the milliseconds that it took. */
export async function timed<T>(promise: Promise<T>) {
  const startedAt = Date.now();
  let outcome: { value?: T; error?: Error; ms: number } | undefined;
  const end = (result: object) => {
    outcome = { ...result, ms: Date.now() - startedAt };
  };
  promise.then(
    (value) => end({ value }),
    (error) => end({ error }),
  );
  await pass(0);
  while (!outcome) await pass(10);
  return outcome;
}
