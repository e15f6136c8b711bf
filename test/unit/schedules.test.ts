import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { Jobs } from '../../src/jobs/jobs.ts';
import { ScheduleRuns } from '../../src/jobs/schedule-runs.ts';
import { Schedules } from '../../src/jobs/schedules.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { silentLogger } from '../support/parts.ts';
import { atEnd, temporaryDirectory } from '../support/resources.ts';

test('one of two replicas starts a scheduled job, and a sealed mirror starts none', async () => {
  vi.useFakeTimers({ now: new Date(2030, 0, 1, 2, 29, 59), toFake: ['Date'], shouldAdvanceTime: true });
  atEnd(() => vi.useRealTimers());
  const files = new DiskFiles(temporaryDirectory(), temporaryDirectory());
  const file = join(temporaryDirectory(), 'list.txt');
  const logger = silentLogger();
  const warmed: unknown[] = [];
  const jobs = new Jobs(
    files,
    logger,
    { warm: async (needs) => void warmed.push(needs), verify: async () => {} },
    async () => ({}),
  );
  for (const isSealed of [true, false, false]) {
    const schedules = new Schedules(files, jobs, () => isSealed, logger, new ScheduleRuns([], files, jobs));
    schedules.start([{ file, cron: '30 2 * * *', platforms: [isSealed ? 'darwin_arm64' : 'linux_arm64'] }]);
    atEnd(() => schedules.close());
  }
  writeFileSync(file, 'acme/widget');
  await expect.poll(() => jobs.list(), { timeout: 20_000, interval: 500 }).toMatchObject([{ state: 'done' }]);
  expect(warmed).toEqual([{ files: [{ path: 'list.txt', text: 'acme/widget' }], platforms: ['linux_arm64'] }]);
});

test("a schedule reads mise's config.toml, without its secrets", async () => {
  vi.useFakeTimers({ now: new Date(2030, 0, 1, 2, 29, 59), toFake: ['Date'], shouldAdvanceTime: true });
  atEnd(() => vi.useRealTimers());
  const files = new DiskFiles(temporaryDirectory(), temporaryDirectory());
  const file = join(temporaryDirectory(), 'mise/config.toml');
  mkdirSync(dirname(file));
  writeFileSync(file, '[env]\nTOKEN = "hunter2"\n[tools]\ntflint = "0.61.0"');
  const warm = vi.fn(async () => {});
  const jobs = new Jobs(files, silentLogger(), { warm, verify: warm }, async () => ({}));
  const schedules = new Schedules(files, jobs, () => false, silentLogger(), new ScheduleRuns([], files, jobs));
  schedules.start([{ file, cron: '30 2 * * *' }]);
  atEnd(() => schedules.close());
  await vi.waitFor(() => expect(warm).toHaveBeenCalled(), 20_000);
  expect(warm.mock.calls[0][0].files).toEqual([
    { path: 'mise.config.toml', text: '[[tools.tflint]]\nversion = "0.61.0"\n' },
  ]);
});
