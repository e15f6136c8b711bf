import { hash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { type Handler, over, startRegistry, status } from '../support/registry.ts';
import { atEnd, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const test = testWith('terraform', 'redis-server');

const registry = await startRegistry();
const silent: Handler = () => {};

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on('.git/', repositories.serve);
const ca = join(inject('identity'), 'ca.pem');
const git = Object.fromEntries(['git', 'busy', 'silent'].map((name) => [`${name}.example.test`, { ca }]));
const withGit = await startLarder({ registry, config: { git, freshness: { versions: '0s' } } });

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

test('an init that succeeded before an outage succeeds during it, whoever has seen the new releases', async () => {
  const larder = await startLarder({ registry, config: { freshness: { versions: '1s' } } });
  const publish = (versions: string[]) => ({
    providers: [0, 1, 2, 3, 4, 5].map((index) => registry.provider(`outage${index}/demo`, { versions })),
    modules: ['seen', 'unseen'].map((name) => publishModule(`outage/${name}/aws`, versions)),
  });
  const { providers, modules } = publish(['1.0.0']);
  const run = () => init({ door: 'host', larder, providers, modules: modules.map((module) => `${module} ~> 1.0`) });
  const before = await run();
  expect(before.exitCode).toBe(0);
  publish(['1.0.0', '1.1.0']);
  await expect.poll(() => versionsOf(larder, `${modules[0]}`)).toContain('1.1.0'); // as a bot would

  const repair = registry.on('GET', silent);
  await delay(1_000); // the lists expire
  const asked = registry.requests.length;
  const during = await run();
  expect([during.exitCode, during.lock]).toEqual([0, before.lock]);
  expect(registry.requests.length - asked, 'not each list is asked for').toBeLessThan(8);
  await expect.poll(async () => (await larder.admin('GET', '/status')).warnings.join()).toContain('terraform.io');

  repair();
  await expect.poll(() => isTroubled(larder)).toBe(false);
  await expect.poll(() => versionsOf(larder, `${modules[1]}`)).toEqual(['1.0.0', '1.1.0']);
});

test('while the host of its files fails, a new version does not displace the stored one', async () => {
  const larder = await startLarder({ registry, config: { freshness: { versions: '0s' } } });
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

test('two idle replicas with 500 used lists send their registry one conditional request a second', async () => {
  const redis = await startRedis();
  const config = { redis: { url: redis.url }, freshness: { versions: '30s' } };
  const first = await startLarder({ registry, config: { ...config, limits: { refreshesPerSecond: 0 } } });
  const modules = Array.from({ length: 500 }, (_, index) => registry.module(`idle/m${index}/aws`, { '1.0.0': '' }));
  const agent = new Agent({ keepAlive: true, maxSockets: 8 });
  const mostUsed = modules.slice(250, 252);
  const used = [...modules, ...mostUsed.flatMap((module) => Array(20).fill(module))];
  await Promise.all(used.map((module) => first.get(pathOf(module), { agent })));
  agent.destroy();
  await delay(1_100); // answers from memory are counted each second
  await first.stop();

  const startedAt = Date.now();
  const asked = registry.requests.length;
  const idle = { ...config, data: first.data, freshness: { versions: '1s' } };
  await Promise.all([1, 2].map(() => startLarder({ registry, config: idle })));
  const listRequests = () => registry.requests.slice(asked).filter(({ path }) => path.includes('/idle/'));
  await expect.poll(() => listRequests().filter(({ status }) => status === 304).length).toBeGreaterThanOrEqual(5);
  // Replicas that start at the same moment may both take the first turn.
  expect(listRequests().length).toBeLessThanOrEqual((Date.now() - startedAt) / 1_000 + 2);
  expect(listRequests().filter(({ status }) => status === 200)).toEqual([]);
  expect(listRequests()[0]?.path).toMatch(/\/m25[01]\//);
});

test('warm.follow fetches new releases for the platforms in use, when their cooldown has ended', async () => {
  const config = {
    freshness: { versions: '1s' },
    limits: { refreshesPerSecond: 10 },
    cooldown: { patterns: [{ address: 'registry.terraform.io/follow/held', age: '7d' }] },
    warm: { follow: ['registry.terraform.io/follow/*'] },
  };
  const larder = await startLarder({ registry, config });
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
  const larder = await startLarder({ registry });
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
  const larder = await startLarder({ registry, config: { freshness: { versions: '0s' } } });
  const module = publishModule('acme/unfailed/aws', ['1.0.0']);
  await versionsOf(larder, module);
  registry.on('registry.terraform.io', silent);
  await versionsOf(larder, module);
  const findRow = async () =>
    (await larder.admin('GET', '/status')).registries.find(({ hostname }) => hostname === 'registry.terraform.io');
  await expect.poll(findRow).toMatchObject({ lastTrouble: { message: expect.stringContaining('more than 1.5 s') } });
});
