import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { earlierRelease } from './earlier.ts';
import { cpuSecondsOf, cpuSecondsOfPrograms, recordUnder, repeat, report } from './figures.ts';
import { shell } from './shell.ts';

recordUnder('Start and commands');

test('CPU time', async () => {
  const earlier = await earlierRelease();
  const registry = await startRegistry();
  const providers = Array.from({ length: 10 }, (_, index) =>
    registry.provider(`acme/n${index}`, { platforms: ['linux_amd64'], size: 2_000_000 }),
  );
  const measure = async (main: string) => {
    const larder = await startLarder({ registry, main });
    const start = cpuSecondsOf(larder.pid);
    const { exitCode, output } = await init({ door: 'host', larder, providers, timeoutMs: 120_000 });
    expect(exitCode, output).toBe(0);
    await larder.stored(providers.length);
    const firstInit = cpuSecondsOf(larder.pid) - start;
    const env = { HOME: temporaryDirectory(), LARDER_TOKEN: LARDER_ADMIN_TOKEN };
    const args = [process.execPath, main, 'status', '--server', larder.url, '--ca', join(inject('identity'), 'ca.pem')];
    const command = await cpuSecondsOfPrograms(() => shell('exec "$@"', args, { env }));
    await larder.stop();
    return { start, firstInit, command };
  };
  const cpu = await repeat(5, async () => {
    const [now, then] = [await measure(MAIN), await measure(earlier)];
    return { ...now, earlierStart: then.start, earlierInit: then.firstInit, earlierCommand: then.command };
  });
  report('`larder serve` until it responds, CPU s', cpu.start, cpu.earlierStart);
  report("The server's share of the first `init`, CPU s", cpu.firstInit, cpu.earlierInit);
  report('`larder status --server`, CPU s', cpu.command, cpu.earlierCommand);
});
