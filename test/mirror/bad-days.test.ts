import { hash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { startInProcess } from '../support/in-process.ts';
import type { Larder } from '../support/larder.ts';
import { type Handler, over, startRegistry, status } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const registry = await startRegistry();
const silent: Handler = () => {};

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on('.git/', repositories.serve);
const ca = join(inject('identity'), 'ca.pem');
const git = Object.fromEntries(['git', 'busy', 'silent'].map((name) => [`${name}.example.test`, { ca }]));
const withGit = await startInProcess({ registry, config: { git, freshness: { versions: '0s' } } });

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
const isTroubled = async (larder: Larder) =>
  /^larder_circuit_open\S+ [1-9]/m.test(`${(await larder.get('/metrics')).body}`);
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

test('stored repositories are served while their host is silent, and a probe finds it again', async () => {
  const larder = withGit;
  const names = ['a', 'b', 'c', 'd', 'e'];
  const readRefs = async (name: string) =>
    `${(await larder.get(`/git/git.example.test/acme/${name}.git/info/refs?service=git-upload-pack`)).body}`;
  const commits = names.map((name) => repositories.commit(`acme/${name}.git`, { 'main.tf': name }));
  await Promise.all(names.map(readRefs));

  const repair = registry.on('git.example.test', silent);
  const asked = registry.requests.length;
  for (const [index, name] of names.entries()) expect(await readRefs(name)).toContain(commits[index]);
  expect(registry.requests.length - asked, 'not each repository is asked for').toBeLessThan(names.length);
  await expect.poll(() => isTroubled(larder)).toBe(true);
  repair();
  await expect.poll(() => isTroubled(larder)).toBe(false);
  const later = repositories.commit('acme/a.git', { 'main.tf': 'later' });
  await expect.poll(() => readRefs('a')).toContain(later);
});

test.for<[string, Handler]>([
  ['busy', status(503)],
  ['silent', silent],
])(
  'a module at a %s git host keeps its stored version, and gets the new one when the host is back',
  async ([name, fault]) => {
    const host = `${name}.example.test`;
    const locate = (version: string) => {
      repositories.commit(`${name}/net.git`, { 'main.tf': version }, `v${version}`);
      return { [version]: `git::https://${host}/${name}/net.git?ref=v${version}` };
    };
    const first = locate('1.0.0');
    const module = registry.module(`${name}/net/aws`, first);
    await versionsOf(withGit, module);
    expect((await withGit.get(pathOf(module, '1.0.0/package.tar.gz'))).status).toBe(200);
    registry.module(`${name}/net/aws`, { ...first, ...locate('1.1.0') });

    const repair = registry.on(` ${host}`, fault);
    const waiting = withGit.get(pathOf(module, '1.1.0/package.tar.gz'));
    await expect.poll(() => versionsOf(withGit, module)).toEqual(['1.0.0']);
    const hasFailed = async () => (await withGit.admin('GET', '/status')).warnings.join().includes(`of ${host}`);
    await expect.poll(hasFailed).toBe(true);
    repair();
    await expect.poll(() => versionsOf(withGit, module)).toEqual(['1.0.0', '1.1.0']);
    expect((await waiting).status).toBe(name === 'silent' ? 200 : 502);
  },
);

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
  expect(listFiles(larder, /\.zip$|^partial\//)).toEqual([`providers/${provider}/${wanted.name}`]);

  expect((await larder.admin('GET', '/status')).warnings, 'a dropped download is no trouble').toEqual([]);
});

test('the status names a registry that is silent, before a request to it has failed', async () => {
  const larder = await startInProcess({ registry, config: { freshness: { versions: '0s' } } });
  const module = publishModule('acme/unfailed/aws', ['1.0.0']);
  await versionsOf(larder, module);
  registry.on('registry.terraform.io', silent);
  await versionsOf(larder, module);
  const findRow = async () =>
    (await larder.admin('GET', '/status')).registries.find(({ hostname }) => hostname === 'registry.terraform.io');
  await expect.poll(findRow).toMatchObject({ lastTrouble: { message: expect.stringContaining('more than 1.5 s') } });
});
