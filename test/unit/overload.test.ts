import { performance as nodePerformance } from 'node:perf_hooks';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Overload } from '../../src/activity/overload.ts';
import { Background } from '../../src/common/background.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { responsiveTimeoutSignal, sampleEventLoop } from '../../src/common/responsive-time.ts';
import { pass, useFakeClock } from './clock.ts';

useFakeClock();

/** Returns the controls of a simulated event loop, whose load an `Overload` watches. */
function watch() {
  const loop = { activeMs: 0, delayedMs: 0 };
  const startedAt = Date.now();
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now() - startedAt + loop.delayedMs);
  vi.spyOn(nodePerformance, 'eventLoopUtilization').mockImplementation(() => ({ active: loop.activeMs }));
  onTestFinished(() => void vi.restoreAllMocks());
  onTestFinished(sampleEventLoop());
  const logger = { info: vi.fn(), warn: vi.fn() };
  const metrics = new Metrics();
  const overload = new Overload(logger, metrics);
  overload.start(new Background(logger));
  const run = async (seconds: number, load?: keyof typeof loop) => {
    for (let second = 0; second < seconds; second += 1) {
      if (load) loop[load] += 1_100;
      vi.advanceTimersByTime(1_000);
      await pass(0);
    }
  };
  const state = async () => [overload.listWarnings().length, (await metrics.overloaded.get()).values[0].value];
  return { run, state, logger };
}

test.for(['activeMs', 'delayedMs'] as const)('lasting overload is one warning, and a burst none: %s', async (load) => {
  const { run, state, logger } = watch();
  await run(30, load);
  await run(60);
  expect(logger.warn).not.toHaveBeenCalled();

  await run(60, load);
  await run(10);
  await run(60, load);
  expect(await state()).toEqual([1, 1]);
  expect(logger.warn).toHaveBeenCalledOnce();

  await run(30);
  expect(await state()).toEqual([0, 0]);
  expect(logger.info).toHaveBeenCalledOnce();
});

test('a timeout still ends while the event loop is always delayed', async () => {
  const { run } = watch();
  const signal = responsiveTimeoutSignal(3_000);
  await run(2, 'delayedMs');
  expect(signal.aborted).toBe(false);
  await run(2, 'delayedMs');
  expect(signal.aborted).toBe(true);
});
