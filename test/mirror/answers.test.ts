import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory } from '../support/resources.ts';

const registry = await startRegistry();

test('a document is compressed for clients that accept it, and follows its registry', async () => {
  const audit = join(temporaryDirectory(), 'audit.log');
  const larder = await startInProcess({ registry, config: { freshness: { versions: '1s' }, log: { audit } } });
  const versions = Array.from({ length: 20 }, (_, index) => `1.${index}.0`);
  const provider = registry.provider('acme/long', { versions });
  const get = (headers) => larder.get('/registry/registry.terraform.io/v1/providers/acme/long/versions', { headers });
  const compressed = await get({ 'accept-encoding': 'gzip' });
  const plain = await get({ 'accept-encoding': 'gzip;q=0' });
  expect(compressed.headers).toMatchObject({ 'content-encoding': 'gzip', vary: 'Accept-Encoding' });
  expect(gunzipSync(compressed.body)).toEqual(plain.body);
  for (const { headers } of [plain, compressed])
    expect((await get({ 'if-none-match': headers.etag })).status).toBe(304);
  registry.provider('acme/long', { versions: [...versions, '2.0.0'] });
  await expect.poll(async () => (await get({})).json().versions).toHaveLength(21);

  // Files from memory are in the audit log, too.
  for (let times = 0; times < 4; times += 1) {
    await larder.get(`/providers/${provider}/${provider.archive().name}`);
    await larder.stored(1);
  }
  await larder.stop();
  expect(readFileSync(audit, 'utf8').match(/downloaded/g)).toHaveLength(4);
});

test('after a pause, an answer is rendered again only if its directory has changed', async () => {
  const listingMs = 700;
  const larder = await startInProcess({ registry, timing: { listingMs } });
  const [kept, changed] = ['acme/kept', 'acme/changed'].map((name) => registry.provider(name));
  const get = async (provider) => `${(await larder.get(`/providers/${provider}/1.0.0.json`)).body}`;
  const countLookups = async () =>
    `${(await larder.get('/metrics')).body}`.match(/^larder_cache_lookups.*metadata.*/gm);
  for (const provider of [kept, changed]) await larder.get(`/providers/${provider}/${provider.archive().name}`);
  await larder.stored(2);
  for (const provider of [kept, changed]) await expect.poll(() => get(provider)).toContain('h1:');
  const outlastListings = () => delay(listingMs + 100);
  await outlastListings(); // the first listing from the disk replaces what the mirror has noted of its own writes
  const [rendered] = [await get(kept), await get(changed)];
  await get(kept);
  rmSync(join(larder.data, `providers/${changed}/${changed.archive().name}`));
  await outlastListings();

  const lookups = await countLookups();
  expect(await get(kept)).toBe(rendered);
  expect(await countLookups()).toEqual(lookups);
  expect(await get(changed)).not.toContain('h1:');
  expect(await countLookups()).not.toEqual(lookups);
});

test('only OpenTofu before 1.12 gets a version without h1:, whoever has asked before', async () => {
  const larder = await startInProcess({ registry });
  const provider = registry.provider('acme/hashed', { platforms: ['linux_amd64'] });
  const get = (agent: string, headers = {}) =>
    larder.get(`/providers/${provider}/1.0.0.json`, { headers: { 'user-agent': agent, ...headers } });
  const hashesFor = async (agent: string) => (await get(agent)).json().archives.linux_amd64.hashes;
  await larder.get(`/providers/${provider}/${provider.archive().name}`);
  await expect.poll(() => hashesFor('curl')).toHaveLength(2);

  const [zh, h1] = await hashesFor('curl');
  for (const older of ['OpenTofu/1.11.5', 'OpenTofu/1.6.0-rc1', 'OpenTofu/1.10.7 appended/1.0'])
    for (const other of ['OpenTofu/1.12.0-beta1', 'OpenTofu/1.110.0', 'OpenTofu/2.1.0', 'Terraform/1.9.0', ''])
      expect([await hashesFor(older), await hashesFor(other)]).toEqual([[zh], [zh, h1]]);

  const { headers } = await get('OpenTofu/1.11.5', { 'accept-encoding': 'gzip' });
  expect([headers.vary, headers['content-encoding']]).toEqual(['User-Agent', undefined]);
  expect((await get('OpenTofu/1.11.5', { 'if-none-match': headers.etag })).status).toBe(304);
  expect((await get('OpenTofu/1.12.6', { 'if-none-match': headers.etag })).status).toBe(200);

  const platforms = ['linux', 'darwin', 'windows'].flatMap((os) => [`${os}_amd64`, `${os}_arm64`, `${os}_386`]);
  const withManyPlatforms = registry.provider('acme/wide', { platforms });
  expect((await larder.get(`/providers/${withManyPlatforms}/1.0.0.json`)).headers.vary).toBe(
    'User-Agent, Accept-Encoding',
  );
});
