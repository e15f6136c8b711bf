import { hash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { TIMING } from '../../../src/common/timing.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type Handler, over, startRegistry } from '../../support/registry.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();
const silent: Handler = () => {};

/** Answers conditional requests for lists, as the public registries do. */
registry.on(/\/versions$/, (req, res, next) =>
  next((body) => {
    const etag = `"${hash('md5', body)}"`;
    res.setHeader('etag', etag);
    if (req.headers['if-none-match'] !== etag) return [body];
    res.statusCode = 304;
    res.removeHeader('content-length');
    return [];
  }),
);

function publishModule(name: string, versions: string[], host = 'files.example.test'): string {
  const locate = (version: string) => registry.serve(`https://${host}/${name}/${version}.zip`, zip({ 'main.tf': '' }));
  return registry.module(name, Object.fromEntries(versions.map((version) => [version, locate(version)])));
}

const pathOf = (module: string, rest = 'versions') => `/registry/${module.replace('/', '/v1/modules/')}/${rest}`;
const versionsOf = async (larder: Larder, module: string) =>
  (await larder.get(pathOf(module))).json().modules[0].versions.map(({ version }) => version);
const listFiles = (larder: Larder, end: RegExp) =>
  readdirSync(larder.data, { recursive: true, encoding: 'utf8' }).filter((path) => end.test(path));

test('while the host of its files fails, a new version does not displace the stored one', async () => {
  const larder = await startInProcess({ registry, config: { freshness: { versions: '0s' } } });
  const module = publishModule('files/gone/aws', ['1.0.0'], 'gone.example.test');
  const other = publishModule('files/other/aws', ['1.0.0']);
  for (const each of [module, other]) await larder.get(pathOf(each, '1.0.0/package.tar.gz'));
  await larder.stored(2);
  publishModule('files/gone/aws', ['1.0.0', '1.1.0'], 'gone.example.test');
  publishModule('files/other/aws', ['1.0.0', '1.1.0']);
  const repair = registry.on(' gone.example.test', (req) => req.socket.destroy());
  expect((await larder.get(pathOf(module, '1.1.0/package.tar.gz'))).status).toBe(502);
  expect(await versionsOf(larder, module)).toEqual(['1.0.0']);
  await expect.poll(() => versionsOf(larder, other)).toEqual(['1.0.0', '1.1.0']);
  repair();
  await expect.poll(() => versionsOf(larder, module)).toEqual(['1.0.0', '1.1.0']);
});

test('warm.follow fetches new releases for the platforms in use, when their cooldown has ended', async () => {
  const config = {
    freshness: { versions: '1s' },
    limits: { refreshesPerSecond: 10 },
    cooldown: { patterns: [{ address: 'registry.terraform.io/follow/held', age: '7d' }] },
    warm: { follow: ['registry.terraform.io/follow/*'] },
  };
  const larder = await startInProcess({ registry, config });
  const names = ['follow/demo', 'follow/held', 'unfollowed/demo'];
  for (const name of names) {
    const provider = registry.provider(name);
    await larder.get(`/providers/${provider}/index.json`);
    await larder.get(`/providers/${provider}/${provider.archive('1.0.0', 'darwin_arm64').name}`);
  }
  const module = publishModule('follow/net/aws', ['1.0.0']);
  await versionsOf(larder, module);
  await larder.get(pathOf(module, '1.0.0/package.tar.gz'));
  await larder.get(`/providers/${registry.provider('follow/listed')}/index.json`);
  await larder.stored(4);

  for (const name of [...names, 'follow/listed']) registry.provider(name, { versions: ['1.0.0', '1.1.0'] });
  publishModule('follow/net/aws', ['1.0.0', '1.1.0']);
  await larder.stored(6);
  const refreshed = registry.count('follow/held/versions');
  await expect.poll(() => registry.count('follow/held/versions')).toBeGreaterThan(refreshed + 1);
  expect(listFiles(larder, /1\.1\.0.*\.(?:zip|gz)$/).sort()).toEqual([
    'modules/registry.terraform.io/follow/net/aws/1.1.0.tar.gz',
    'providers/registry.terraform.io/follow/demo/terraform-provider-demo_1.1.0_darwin_arm64.zip',
  ]);
});

test('the next step of a client is begun early, and dropped when only a bot has asked', async () => {
  const larder = await startInProcess({ registry });
  const provider = registry.provider('early/demo', { versions: ['1.0.0', '2.0.0'], size: 200_000 });
  const base = `/registry/registry.terraform.io/v1/providers/early/demo`;
  const [wanted, unwanted] = [provider.archive('2.0.0', 'linux_amd64'), provider.archive('2.0.0', 'darwin_arm64')];
  let isDropped = false;
  registry.on(unwanted.name, over(600_000));
  registry.on(unwanted.name, (_req, res, next) => {
    res.once('close', () => {
      isDropped = true;
    });
    next();
  });

  await larder.get(`${base}/versions`);
  await expect.poll(() => registry.count('demo_2.0.0_SHA256SUMS.sig')).toBe(1);
  expect(listFiles(larder, /early/)).toEqual([]);
  await larder.get(`${base}/2.0.0/download/darwin/arm64`);
  await larder.get(`${base}/2.0.0/download/linux/amd64`);
  await expect.poll(() => registry.count(wanted.name)).toBe(1);
  expect((await larder.get(`${base}/2.0.0/${wanted.name}`)).body).toEqual(wanted.bytes);
  await expect.poll(() => isDropped).toBe(true);
  expect(
    ['demo_2.0.0_SHA256SUMS.sig', wanted.name, '/1.0.0/'].map((part) => registry.count(new RegExp(`early/.*${part}`))),
  ).toEqual([1, 1, 0]);
  await expect.poll(() => listFiles(larder, /\.zip$|^partial\//)).toEqual([`providers/${provider}/${wanted.name}`]);

  expect((await larder.admin('GET', '/status')).warnings, 'a dropped download is no trouble').toEqual([]);
});

test('the status names a registry that is silent, before a request to it has failed', async () => {
  const timing = { slowMs: TIMING.slowMs };
  const larder = await startInProcess({ registry, config: { freshness: { versions: '0s' } }, timing });
  const module = publishModule('acme/unfailed/aws', ['1.0.0']);
  await versionsOf(larder, module);
  registry.on('registry.terraform.io', silent);
  await versionsOf(larder, module);
  const findRow = async () =>
    (await larder.admin('GET', '/status')).registries.find(({ hostname }) => hostname === 'registry.terraform.io');
  await expect.poll(findRow).toMatchObject({ lastTrouble: { message: expect.stringContaining('more than 1.5 s') } });
});
