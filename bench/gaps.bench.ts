import { expect, test } from 'vitest';
import { GIT, needsIn, startUpstreams, warm, writeFiles } from '../test/support/freeze.ts';
import { startLarder } from '../test/support/larder.ts';
import { IS_SMALL, recordUnder, repeat, report, seconds } from './figures.ts';

recordUnder('`larder gaps`');

/** Writes root modules that call one git module. Their texts differ, so that each has to be parsed. */
function writeRoots(count: number): string {
  const text = (index: number): string => `module "net${index}" { source = "git::${GIT}/acme/leaf.git?ref=v1" }\n`;
  return writeFiles(
    Object.fromEntries(Array.from({ length: count }, (_, index) => [`r${index}/main.tf`, text(index)])),
  );
}

test('root modules that call one git module', async () => {
  const { registry, config } = await startUpstreams();
  const larder = await startLarder({ registry, config });
  await warm(larder, await needsIn(writeRoots(1)));
  const directory = writeRoots(IS_SMALL ? 20 : 2_000);
  const { elapsed, megabytes } = await repeat(2, async () => {
    await larder.restart();
    const elapsed = await seconds(async () => {
      const { exitCode, output } = await larder.command(['gaps', directory]);
      expect(exitCode, output).toBe(0);
    });
    return { elapsed, megabytes: larder.memory().peak / 1e6 };
  });
  report('2,000 root modules, s', elapsed);
  report("The server's peak memory, MB", megabytes);
});
