import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { over, startRegistry } from '../../support/registry.ts';
import { installProvider } from '../../support/requests-of-init.ts';

const registry = await startRegistry();
const first = await startReplica({ registry });
const second = await startInProcess({ registry, config: { data: first.data } });

test('a sealed mirror asks nobody, ends what it was downloading, and has what is stored', async () => {
  const provider = registry.provider('hashicorp/kept', { versions: ['1.0.0', '2.0.0'], size: 1_000_000 });
  const { name, bytes } = provider.archive('1.0.0');
  await first.get(`/providers/${provider}/2.0.0.json`);
  registry.on(name, over(1_000));
  const arriving = await first.open(`/providers/${provider}/${name}`);
  expect(await first.admin('PUT', '/seal', { sealed: true })).toMatchObject({ sealed: true });
  const asked = registry.requests.length;
  expect(Buffer.concat(await arriving.toArray()).equals(bytes)).toBe(true);
  await expect.poll(() => second.admin('GET', '/seal')).toMatchObject({ sealed: true });
  await first.restart();

  const use = async (door: 'host' | 'mirror', larder: Larder) => {
    const get = async (path: string) => (await larder.get(`/providers/${provider}/${path}`)).json();
    expect(await get('index.json')).toEqual({ versions: { '1.0.0': {} } });
    expect(Object.keys((await get('1.0.0.json')).archives)).toEqual(['linux_amd64']);
    expect((await get(provider.archive('2.0.0').name)).errors[0]).toContain(`${provider} 2.0.0 for linux_amd64`);
    const unknown = await larder.get('/providers/registry.terraform.io/hashicorp/never/index.json');
    expect(unknown.json().errors).toEqual(['the mirror is sealed and has no registry.terraform.io/hashicorp/never']);
    expect(await installProvider(larder, provider, { door })).toBe('1.0.0');
  };
  await Promise.all([use('host', first), use('mirror', second)]);
  expect(registry.requests.length).toBe(asked);
  await first.admin('PUT', '/seal', { sealed: false });
  expect((await first.get(`/providers/${provider}/${provider.archive('2.0.0').name}`)).status).toBe(200);
});

test('only operators use the admin API', async () => {
  const put = (authorization?: string, body = '{"sealed":true}') =>
    second.get('/admin/seal', {
      method: 'PUT',
      headers: { 'content-type': 'application/json', ...(authorization && { authorization }) },
      body,
    });
  expect((await put()).status).toBe(401);
  expect((await put('Bearer wrong')).status).toBe(401);
  await expect(second.admin('PUT', '/seal', { sealed: 'yes' })).rejects.toThrow('400');
});

test('status warns of a damaged seal, and without a server says nothing good of registries', async () => {
  const larder = await startInProcess({ registry });
  await larder.admin('PUT', '/seal', { sealed: true });
  expect((await larder.command(['status'], '')).output).toMatch(/^registry.terraform.io +not checked/m);
  writeFileSync(join(larder.data, 'state/seal.json'), '{');
  await expect.poll(async () => (await larder.admin('GET', '/status')).warnings).toHaveLength(1);
  expect((await larder.command(['status'])).output).toMatch(/^warning +state\/seal.json is damaged.*\nsealed +yes/);
});

test('a data directory that has vanished is not made again, and is not taken for an empty store', async () => {
  const [kept, fresh] = ['kept', 'fresh'].map((name) => registry.provider(`vanished/${name}`));
  const pathOf = (provider) => `/providers/${provider}/${provider.archive().name}`;
  const larder = await startInProcess({ registry });
  const { data } = larder;
  const warnings = async () => `${(await larder.admin('GET', '/status')).warnings}`;
  await larder.get(pathOf(kept));
  await larder.stored(1);
  await larder.admin('PUT', '/seal', { sealed: true });

  const vanish = async () => {
    renameSync(data, `${data}.away`);
    await expect.poll(warnings).toContain('the store is unreachable');
    rmSync(data, { recursive: true, force: true }); // what a write has left that was under way at that moment
  };

  await vanish();
  for (const path of [pathOf(kept), `/providers/${fresh}/index.json`]) {
    expect((await larder.get(path)).json().errors[0]).toContain('the store is unreachable');
  }
  expect((await larder.command(['status'])).output).toMatch(/^stored +not known$/m);
  renameSync(`${data}.away`, data);
  await larder.admin('PUT', '/seal', { sealed: false });
  await expect.poll(warnings).not.toContain('the store is unreachable');

  await vanish();
  expect((await larder.get(pathOf(fresh))).body.equals(fresh.archive().bytes)).toBe(true);
  await larder.stop();
  await expect(larder.start()).rejects.toThrow('this is not the store');
  expect((await larder.command(['doctor'], '')).output).toContain('this is not the store');
  expect((await larder.command(['warm', '--provider', `${fresh}`], '')).output).toContain('this is not the store');
  expect(existsSync(data)).toBe(false);
});
