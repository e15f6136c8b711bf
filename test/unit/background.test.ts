import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';

const logger = { info: vi.fn(), warn: vi.fn() };
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers().clearAllMocks());

test('the runs of a slow task do not overlap', async () => {
  const run = vi.fn(() => sleep(9_000));
  new Background(logger).every('waiting', 1_000, run);
  await vi.advanceTimersByTimeAsync(30_500);
  expect(run).toHaveBeenCalledTimes(3);
});

test('a failure is logged once, and listed until a run succeeds', async () => {
  const background = new Background(logger);
  const run = vi.fn().mockRejectedValue(new Error('the disk is full'));
  background.every('saving', 1_000, run);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(background.failures()).toEqual(['saving failed: the disk is full']);
  expect(logger.warn).toHaveBeenCalledTimes(1);
  run.mockResolvedValue(undefined);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(background.failures()).toEqual([]);
});

test('close aborts the run under way, waits for it, and starts no other', async () => {
  const background = new Background(logger);
  const events: string[] = [];
  background.every('waiting', 1_000, async (signal) => {
    await sleep(500);
    events.push(signal.aborted ? 'aborted' : 'ran');
  });
  await vi.advanceTimersByTimeAsync(1_100);
  void background.close().then(() => events.push('closed'));
  await vi.advanceTimersByTimeAsync(10_000);
  expect(events).toEqual(['aborted', 'closed']);
});
