import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';

test('the built program starts, runs a command, and stores what it has just downloaded before SIGTERM stops it', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  await expect.poll(() => larder.output()).toContain('Larder is ready');
  expect(await larder.command(['status'])).toEqual({ exitCode: 0, output: expect.stringMatching(/^sealed +no$/m) });

  const provider = registry.provider('hashicorp/last', { platforms: ['linux_amd64'], size: 20_000_000 });
  const { name, bytes } = provider.archive();
  const path = `/providers/${provider}/${name}`;
  await larder.get(path);
  expect(await larder.stop('SIGTERM')).toBe(0);
  const stored = join(larder.data, path);
  expect(readFileSync(stored).equals(bytes)).toBe(true);
  expect(readFileSync(`${stored}.h1`, 'utf8')).toMatch(/^h1:/);
});
