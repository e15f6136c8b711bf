import { existsSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { InventoryEntry } from '../../../src/inventory/inventory.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });

async function list(pattern: string): Promise<string[]> {
  const entries: InventoryEntry[] = await larder.admin('GET', `/inventory?pattern=${pattern}`);
  return entries.map(({ address, version, platforms }) => [version || address, ...platforms].join(' '));
}

test('purge selects by platform and last use, spares pins then, and can only show what it would do', async () => {
  const [versions, platforms] = [
    ['1.0.0', '2.0.0', '3.0.0'],
    ['darwin_arm64', 'linux_amd64'],
  ];
  const provider = registry.provider('acme/selected', { versions, platforms });
  const directory = join(larder.data, `providers/${provider}`);
  const names = versions.flatMap((version) => platforms.map((platform) => provider.archive(version, platform).name));
  await Promise.all(names.map((name) => larder.get(`/providers/${provider}/${name}`)));
  await larder.stored(6);
  for (const name of names.slice(0, 4)) utimesSync(join(directory, `${name}.h1`), 1, 1);
  await larder.admin('PUT', '/pins', { patterns: [`${provider} 2.0.0`] });
  const patterns = [`${provider}`];

  const { output } = await larder.command(['purge', `${provider}`, '--unused', '90d', '--dry-run']);
  expect(output).toMatch(/^\S+ 1.0.0 +would be removed\n\S+ 2.0.0 +is pinned and stays.*\n$/);
  expect((await larder.command(['purge', `${provider}`, '--dry-run'])).output).toMatch(
    /2.0.0 +would be removed, although it is pinned\n/,
  );
  expect(await list(`${provider}`)).toHaveLength(3);
  expect(await list(`${provider}&unused=90d`)).toHaveLength(2);
  await larder.admin('POST', '/purge', { patterns, unused: '90d' });
  expect(existsSync(join(directory, '1.0.0.release.json'))).toBe(true);
  await expect(larder.admin('POST', '/purge', { patterns, unused: '90' })).rejects.toThrow('write it like');
  await expect(larder.admin('POST', '/purge', { patterns, platform: '' })).rejects.toThrow('write it like');

  // By itself, beside the running server.
  await larder.command(['purge', `${provider}`, '--platform', 'darwin_arm64', '--pinned'], '');
  expect(await list(`${provider}`)).toEqual(['2.0.0 linux_amd64', '3.0.0 linux_amd64']);
});
