import { Agent } from 'node:https';
import { beforeAll, expect, vi } from 'vitest';
import { type Larder, startLarder } from '../support/larder.ts';
import { type PublishedProvider, startRegistry, wrongBit } from '../support/registry.ts';
import { atEnd, testWith } from '../support/resources.ts';
import { startS3, unreachable } from '../support/s3.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const test = testWith('terraform', 'minio');

const [registry, s3] = await Promise.all([startRegistry(), startS3()]);
const token = 'secret-of-ci';
const start = (redirect: boolean): Promise<Larder> => {
  const access = { tokens: [{ name: 'ci', token }] };
  return startLarder({
    registry,
    env: s3.env,
    config: { s3: { ...s3.settings, redirect }, access, listen: { keepAlive: '620s' } },
  });
};
const source = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': Buffer.from('') }));
const [hot, cold] = [registry.provider('acme/hot'), registry.provider('acme/cold')];
const modules = [registry.module('acme/net/aws', { '1.0.0': source })];

let larder: Larder, redirecting: Larder;
beforeAll(async () => {
  [larder, redirecting] = await Promise.all([start(false), start(true)]);
  const { job } = await redirecting.admin('POST', '/warm', { providers: [`${hot}`, `${cold}`], modules });
  await vi.waitUntil(async () => (await larder.admin('GET', `/jobs/${job}`)).state === 'done', 20_000);
});

const DOWNLOADS = /^GET .*\.(?:zip|gz)$/;
const pathOf = (provider: PublishedProvider): string => `/providers/${provider}/${provider.archive().name}`;
const readMetrics = async (): Promise<string> => `${(await larder.get('/metrics')).body}`;

async function install(from: Larder, door: 'mirror' | 'host', providers = [hot], more: string[] = []): Promise<void> {
  const { exitCode, output } = await init({ door, larder: from, token, providers, modules: [...modules, ...more] });
  expect(exitCode, output).toBe(0);
}

test('a warm init moves no bytes from the bucket', async () => {
  await install(larder, 'mirror');
  const before = s3.count(DOWNLOADS);
  await install(larder, 'host');
  expect({ before, after: s3.count(DOWNLOADS) }).toEqual({ before: 2, after: 2 });
  expect(registry.count(hot.archive().name)).toBe(1);
});

test('with redirect, clients download from the bucket', async () => {
  const { status, headers } = await redirecting.get(pathOf(hot));
  expect(status).toBe(307);
  expect(headers['cache-control']).toBe('no-store');
  expect(headers.location).toContain(s3.settings.endpoint);
  const before = s3.count(DOWNLOADS);
  await Promise.all([install(redirecting, 'mirror'), install(redirecting, 'host')]);
  expect(s3.count(DOWNLOADS) - before).toBe(4);
  expect((await redirecting.get(pathOf(hot), { method: 'HEAD' })).status).toBe(200);
  const atSameHost = { host: '127.0.0.1', authorization: `Bearer ${token}` };
  expect((await redirecting.get(pathOf(hot), { headers: atSameHost })).status).toBe(200);
});

test('pins that are set at once on two replicas are all kept', async () => {
  const patterns = Array.from({ length: 20 }, (_, index) => `registry.terraform.io/acme/p${index}`);
  await Promise.all(
    patterns.map((pattern, index) => (index % 2 ? larder : redirecting).admin('PUT', '/pins', { patterns: [pattern] })),
  );
  await expect.poll(async () => (await larder.admin('GET', '/pins')).patterns.sort()).toEqual(patterns.sort());
});

test('idle connections stay open for listen.keepAlive', async () => {
  const agent = new Agent({ keepAlive: true });
  atEnd(() => agent.destroy());
  expect((await larder.get('/healthz', { agent })).headers['keep-alive']).toBe('timeout=620');
});

test('while the bucket is down, local copies are served and the rest comes verified from the registry', async () => {
  await install(larder, 'mirror');
  const repair = s3.on('', unreachable);
  await expect.poll(readMetrics).toContain('\nlarder_store_up 0');
  const ready = await larder.get('/readyz');
  expect(ready.status).toBe(200);
  expect(ready.json().warnings).toEqual([expect.stringContaining('ECONNRESET')]);

  const [fresh, tampered] = [registry.provider('acme/fresh'), registry.provider('acme/tampered')];
  const other = registry.serve('https://files.example.test/other.zip', zip({ 'other.tf': Buffer.from('') }));
  const freshModule = registry.module('acme/other/aws', { '1.0.0': other });
  for (const door of ['mirror', 'host'] as const) await install(larder, door, [hot, cold, fresh], [freshModule]);
  expect([hot, cold, fresh].map((provider) => registry.count(provider.archive().name))).toEqual([1, 2, 1]);
  expect(registry.count('net.zip')).toBe(1);
  registry.on(tampered.archive().name, wrongBit);
  expect(
    await larder.get(pathOf(tampered)).then(
      ({ status }) => status,
      () => 'cut off',
    ),
  ).toBeOneOf(['cut off', 502]);
  expect((await redirecting.get(pathOf(hot))).body.equals(hot.archive().bytes)).toBe(true);
  await expect(larder.admin('PUT', '/seal', { sealed: true })).rejects.toThrow('the bucket larder-tests failed');
  await expect(larder.admin('POST', '/gaps', { providers: [`${hot}`] })).rejects.toThrow(
    'the bucket larder-tests failed',
  );

  repair();
  await expect.poll(readMetrics).toContain('\nlarder_store_up 1');
  await larder.get(pathOf(fresh));
  await expect
    .poll(() => s3.open().list(`providers/${fresh}`))
    .toEqual(expect.arrayContaining([`${fresh.archive().name}.h1`, '1.0.0.release.json']));
});

test('a replica that has been idle gives out links and OCI manifests while the bucket is down', async () => {
  const headers = { authorization: `Bearer ${token}` };
  const idle = await start(false);
  await idle.admin('GET', '/status');
  const repair = s3.on('', unreachable);
  const { status, body } = await idle.get(`/providers/${hot}/1.0.0.json`, { headers });
  expect.soft(status).toBe(200);
  expect.soft(`${body}`).toContain('/get/');
  const index = await idle.get(`/v2/providers/${hot}/manifests/1.0.0`);
  expect.soft(index.status, `${index.body}`).toBe(200);
  const blob = await idle.get(`/v2/providers/${hot}/blobs/sha256:${hot.archive().sha256}`);
  expect(blob.body).toEqual(hot.archive().bytes);
  repair();
  await expect.poll(() => larder.admin('PUT', '/seal', { sealed: false })).toMatchObject({ sealed: false });
});

test('a bucket that falls silent leaves the registry time to answer', async () => {
  const provider = registry.provider('acme/unanswered');
  s3.on('acme/unanswered', () => {});
  const { status, json } = await redirecting.get(`/providers/${provider}/1.0.0.json`);
  expect(status).toBe(200);
  expect(json().archives?.linux_amd64.hashes).toEqual([`zh:${provider.archive().sha256}`]);
});

test('a download gives a slow registry its full time, however long the bucket was silent before', async () => {
  const provider = registry.provider('acme/late');
  await larder.get(`/providers/${provider}/1.0.0.json`); // the other replica gets the record, but not the list
  let isBucketSilent = false;
  s3.on(provider.archive().name, () => {
    isBucketSilent = true;
  });
  registry.on('acme/late/versions', (_req, res, next) =>
    isBucketSilent ? setTimeout(next, 3_500) : res.writeHead(403).end(),
  );
  const { status, body } = await redirecting.get(pathOf(provider));
  expect(status, `${body}`).toBe(200);
  expect(body).toEqual(provider.archive().bytes);
});

test('a sealed mirror stays sealed while the bucket is down, and serves its local copies', async () => {
  await larder.admin('PUT', '/seal', { sealed: true });
  await install(larder, 'mirror');
  const asked = registry.count('');
  s3.on('', unreachable);
  const unknown = await larder.get('/providers/registry.terraform.io/acme/unknown/index.json');
  expect(unknown.status).toBeGreaterThanOrEqual(500);
  await install(larder, 'mirror');
  expect(registry.count('')).toBe(asked);
});
