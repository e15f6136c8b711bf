import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import type { InventoryEntry } from '../../../src/inventory/inventory.ts';
import { removeOld } from '../../../src/inventory/retention.ts';
import type { ItemProgress } from '../../../src/jobs/jobs.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type PublishedProvider, startRegistry, status } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();

test('operators see what is stored, and purge it', async () => {
  const audit = join(temporaryDirectory(), 'audit.log');
  const larder = await startInProcess({ registry, config: { log: { audit } } });
  const provider = registry.provider('acme/widget', { versions: ['1.0.0', '1.1.0', '2.0.0'] });
  for (const version of ['1.0.0', '1.1.0', '2.0.0']) await download(larder, provider, version);
  await download(larder, provider, '1.0.0', 'darwin_arm64');
  const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  const module = registry.module('acme/widget/aws', { '1.0.0': location });
  const modules = '/registry/registry.terraform.io/v1/modules/acme/widget/aws/1.0.0';
  await larder.get(`${modules}/download`);
  await larder.get(`${modules}/package.tar.gz`);
  await larder.admin('PUT', '/pins', { patterns: [`${provider} ~> 1.0, != 1.1.0`] });

  const list = async () => (await larder.admin('GET', '/inventory')) as InventoryEntry[];
  await expect.poll(list).toHaveLength(4);
  const item = { bytes: expect.any(Number), usedAt: expect.stringMatching(/^20/), pinned: false };
  const ofProvider = { kind: 'provider', address: `${provider}` };
  expect((await list()).sort((a, b) => a.version.localeCompare(b.version))).toEqual([
    { ...item, ...ofProvider, version: '1.0.0', platforms: ['darwin_arm64', 'linux_amd64'], pinned: true },
    { ...item, kind: 'module', address: module, version: '1.0.0', platforms: [] },
    { ...item, ...ofProvider, version: '1.1.0', platforms: ['linux_amd64'] },
    { ...item, ...ofProvider, version: '2.0.0', platforms: ['linux_amd64'] },
  ]);

  registry.on('acme/broken', status(503));
  await larder.get('/providers/registry.terraform.io/acme/broken/index.json');
  expect(await larder.admin('GET', '/status')).toMatchObject({
    sealed: false,
    registries: expect.arrayContaining([
      {
        hostname: 'registry.terraform.io',
        isAsked: true,
        lastTrouble: { at: expect.any(String), message: expect.stringContaining('answered 503 for') },
      },
    ]),
    stored: { providers: 1, modules: 1, files: 5, limit: null },
  });

  await expect(larder.admin('POST', '/purge', { patterns: ['acme/widget'] })).rejects.toThrow(
    'begin with the registry',
  );
  await expect(larder.admin('PUT', '/blocks', { patterns: ['*/acme/widget', '2.1.0'], reason: 'bad' })).rejects.toThrow(
    'a version belongs inside the quotes',
  );
  const { purged } = await larder.admin('POST', '/purge', { patterns: [`${provider} < 2`] });
  expect(purged.sort()).toEqual([`${provider} 1.0.0`, `${provider} 1.1.0`]);
  expect((await list()).map(({ version }) => version).sort()).toEqual(['1.0.0', '2.0.0']);
  expect(await larder.admin('DELETE', '/pins', await larder.admin('GET', '/pins'))).toMatchObject({ patterns: [] });
  const change = { event: 'changed', client: 'admin', method: 'POST', path: '/admin/purge' };
  const events = () =>
    readFileSync(audit, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  await expect
    .poll(events)
    .toContainEqual(expect.objectContaining({ ...change, body: { patterns: [`${provider} < 2`] } }));
});

test('whoever reads an archive while it is purged gets all of it', async () => {
  const larder = await startInProcess({ registry });
  const provider = registry.provider('acme/large', { platforms: ['linux_amd64'], size: 20_000_000 });
  await download(larder, provider);
  const reading = await larder.open(`/providers/${provider}/${provider.archive().name}`);
  expect(await larder.admin('POST', '/purge', { patterns: ['*'] })).toMatchObject({ purged: [`${provider} 1.0.0`] });
  expect(existsSync(pathIn(larder, provider))).toBe(false);
  expect(Buffer.concat(await reading.toArray()).equals(provider.archive().bytes)).toBe(true);
});

test('a purged version is fetched as its registry has it now, and is complete', async () => {
  const larder = await startInProcess({ registry });
  const provider = registry.provider('acme/again', { content: 'first' });
  await larder.get(`/providers/${provider}/1.0.0.json`);
  registry.provider('acme/again', { content: 'second' });
  const purge = async () => (await larder.admin('POST', '/purge', { patterns: ['*'] })).purged.sort();
  expect(await purge()).toEqual([`${provider} 1.0.0`]);
  const location = registry.serve('https://files.example.test/again.zip', zip({ 'main.tf': '' }));
  const module = registry.module('acme/again/aws', { '1.0.0': location });
  const wanted = ['--provider', `${provider}`, '--module', module];
  for (const _ of ['new', 'purged']) {
    expect(await larder.command(['warm', ...wanted])).toMatchObject({ exitCode: 0 });
    expect(await larder.admin('POST', '/gaps', { providers: [`${provider}`], modules: [module] })).toMatchObject({
      missing: [],
      problems: [],
    });
    expect(await purge()).toEqual([`${provider} 1.0.0`, `${module} 1.0.0`]);
  }
});

test('what has expired is removed', async () => {
  const directory = temporaryDirectory();
  for (const name of ['new', 'old']) writeFileSync(join(directory, name), '');
  utimesSync(join(directory, 'old'), 0, 0);
  await removeOld(new DiskFiles(directory, directory), 60_000);
  expect(readdirSync(directory)).toEqual(['new']);
});

test('fifty archives go through a store that holds twenty; pinned and used ones stay', {
  timeout: 60_000,
}, async () => {
  const limit = 2_600_000; // with the records of all
  const larder = await startInProcess({ registry, config: { limits: { disk: '2.6MB' } } });
  const platforms = ['linux_amd64'];
  const providers = Array.from({ length: 50 }, (_, index) =>
    registry.provider(`limited/p${index}`, { platforms, size: 100_000 }),
  );
  const isStored = (index: number) => existsSync(pathIn(larder, providers[index] as PublishedProvider));
  await larder.admin('PUT', '/pins', { patterns: [`${providers[0]}`] });
  for (let index = 0; index < providers.length; index += 5) {
    await Promise.all(providers.slice(index, index + 5).map((provider) => download(larder, provider)));
    if (index === 10) {
      await download(larder, providers[1] as PublishedProvider);
      const warmed = await larder.command(['warm', '--provider', `${providers[3]}`]);
      expect(warmed.output).toContain('\n1 already cached\n');
    }
    if (index === 25) expect([1, 2, 3].filter(isStored)).toEqual([1, 3]);
    expect(sizeOf(join(larder.data, 'providers'))).toBeLessThanOrEqual(limit);
  }
  expect(isStored(0)).toBe(true);
  expect(isStored(1)).toBe(false);
  expect(isStored(49)).toBe(true);

  const huge = registry.provider('limited/huge', { platforms, size: 3_000_000 });
  mkdirSync(dirname(pathIn(larder, huge)), { recursive: true });
  writeFileSync(pathIn(larder, huge), 'a wrong copy');
  for (const attempt of [1, 2]) {
    const { body } = await larder.get(`/providers/${huge}/${huge.archive().name}`);
    expect(body.equals(huge.archive().bytes)).toBe(true);
    await expect.poll(() => larder.output().split('limits.disk leaves no room')).toHaveLength(attempt + 1);
  }
  expect(isStored(49)).toBe(true);

  const { output } = await larder.command(['warm', ...providers.slice(0, 40).flatMap((p) => ['--provider', `${p}`])]);
  expect(output).toContain('it was removed again; is limits.disk too small?');
  const [, failed = 0] = /(\d+) failed/.exec(output) ?? [];
  expect(providers.slice(0, 40).filter((_, index) => !isStored(index))).toHaveLength(Number(failed));
});

test('damaged archives are found, moved aside and fetched again', async () => {
  const larder = await startInProcess({ registry });
  const [whole, damaged] = [registry.provider('acme/whole'), registry.provider('acme/damaged')];
  for (const provider of [whole, damaged]) await download(larder, provider);
  const item = `providers/${damaged}/${damaged.archive().name}`;
  const present = { item: `providers/${whole}/${whole.archive().name}`, state: 'present' };
  expect(await verify(larder)).toMatchObject([{ item, state: 'present' }, present]);
  const file = pathIn(larder, damaged);
  const harm = () => writeFileSync(file, 'x'.repeat(statSync(file).size));
  harm();
  expect(await verify(larder)).toMatchObject([{ item, state: 'stored' }, present]);
  expect(readFileSync(file).equals(damaged.archive().bytes)).toBe(true);
  expect(readFileSync(join(larder.data, 'damaged', item), 'utf8')).toMatch(/^x+$/);

  harm();
  await larder.admin('PUT', '/seal', { sealed: true });
  const refusal = `the mirror is sealed and has no ${damaged} 1.0.0 for linux_amd64`;
  const reason = `it is damaged and cannot be fetched again: ${refusal}`;
  expect(await verify(larder)).toMatchObject([{ item, state: 'failed', reason }, present]);
  writeFileSync(file, 'a wrong copy');
  expect((await larder.get(`/${item}`)).status).toBe(503);
});

test('a package whose hash is damaged stays until it is replaced, and is not served', async () => {
  const larder = await startInProcess({ registry });
  const location = registry.serve('https://files.example.test/kept.zip', zip({ 'main.tf': '' }));
  const path = `modules/${registry.module('acme/kept/aws', { '1.0.0': location })}/1.0.0.tar.gz`;
  const get = () => larder.get('/registry/registry.terraform.io/v1/modules/acme/kept/aws/1.0.0/package.tar.gz');
  const { body } = await get();
  const [file, aside] = [join(larder.data, path), join(larder.data, 'damaged', path)];
  await expect.poll(() => existsSync(`${file}.sha256`)).toBe(true);
  const hash = readFileSync(`${file}.sha256`, 'utf8');
  writeFileSync(`${file}.sha256`, '0'.repeat(64));
  await larder.admin('PUT', '/seal', { sealed: true });

  expect(await verify(larder)).toMatchObject([{ item: path, state: 'failed' }]);
  expect(readFileSync(file)).toEqual(body);
  expect(readFileSync(aside)).toEqual(body);
  expect(readFileSync(`${aside}.sha256`, 'utf8')).toBe('0'.repeat(64));
  expect((await get()).status).toBe(503);

  await larder.admin('PUT', '/seal', { sealed: false });
  expect(await verify(larder)).toMatchObject([{ item: path, state: 'stored' }]);
  expect(readFileSync(`${file}.sha256`, 'utf8')).toBe(hash);
});

async function verify(larder: Larder): Promise<ItemProgress[]> {
  const { job } = await larder.admin('POST', '/verify');
  await expect.poll(() => larder.admin('GET', `/jobs/${job}`)).toMatchObject({ state: 'done' });
  const { items } = await larder.admin('GET', `/jobs/${job}`);
  return items.sort((a: ItemProgress, b: ItemProgress) => a.item.localeCompare(b.item));
}

/** Downloads an archive as clients do. Resolves when it is stored. */
async function download(larder: Larder, provider: PublishedProvider, version?: string, platform?: string) {
  const { name, bytes } = provider.archive(version, platform);
  const { body } = await larder.get(`/providers/${provider}/${name}`);
  expect(body.equals(bytes)).toBe(true);
  await expect.poll(() => existsSync(`${pathIn(larder, provider, version, platform)}.h1`), { interval: 10 }).toBe(true);
}

function pathIn(larder: Larder, provider: PublishedProvider, version?: string, platform?: string): string {
  return join(larder.data, `providers/${provider}/${provider.archive(version, platform).name}`);
}

function sizeOf(directory: string): number {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
}
