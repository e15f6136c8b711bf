/** Lateness decides how soon clients get a response. Only a failure or a long silence changes what they get. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { type Handler, startRegistry, status } from '../../support/registry.ts';

const HIDING = /are hidden during an outage/g;
const silent: Handler = () => {};
/** Sends the first bytes at once, and the rest after the wait. */
const holdRest =
  (wait: () => Promise<unknown>, bytes = 4_000): Handler =>
  (_req, _res, next) =>
    next(async function* (body) {
      yield body.subarray(0, bytes);
      await wait();
      yield body.subarray(bytes);
    });

/** Each test has hosts of its own, because Larder remembers how a host has responded. */
async function start({ timing = {}, limits = {}, warm = {} } = {}) {
  const registry = await startRegistry();
  const config = { freshness: { versions: '0s' }, limits: { refreshesPerSecond: 0, ...limits }, warm };
  const larder = await startInProcess({ registry, config, timing });
  const publish = (versions: string[], name = 'acme/demo') =>
    registry.provider(name, { versions, platforms: ['linux_amd64'], size: 60_000 });
  const provider = publish(['1.0.0']);
  const list = async () => Object.keys((await larder.get(`/providers/${provider}/index.json`)).json().versions);
  const download = (wanted = provider) => larder.get(`/providers/${wanted}/${wanted.archive().name}`);
  const listWarnings = async () => (await larder.admin('GET', '/status')).warnings.join();
  return { registry, larder, provider, publish, list, download, listWarnings };
}

/** 1.0.0 is cached, and 1.1.0 is new. */
async function startWithNewVersion(timing: object) {
  const mirror = await start({ timing: { slowMs: 100, ...timing } });
  await expect.poll(async () => (await mirror.download()).status).toBe(200);
  await mirror.larder.stored(1);
  mirror.publish(['1.0.0', '1.1.0']);
  await expect.poll(mirror.list).toContain('1.1.0');
  return mirror;
}

test('no version is hidden while the list of another provider, or the own one, is late', async () => {
  const { registry, larder, publish, list } = await startWithNewVersion({});
  registry.on('/versions', (_req, _res, next) => delay(700).then(() => next()));
  const other = `/providers/${publish(['1.0.0'], 'acme/other')}/index.json`;
  const requests: Promise<unknown>[] = [];
  // Repeat the request, because a fast response to the prefetch of 1.1.0 can mark the host as healthy again.
  await vi.waitFor(() => {
    requests.push(larder.get(other));
    expect(larder.output()).toContain('a host is slow');
  }, 15_000);
  expect(await list()).toEqual(['1.0.0', '1.1.0']);
  await Promise.all(requests);
  expect(larder.output()).not.toMatch(HIDING);
});

test('a slow registry is awaited if only the stored versions are known', async () => {
  const { registry, larder, list } = await startWithNewVersion({});
  await larder.stop();
  rmSync(join(larder.data, 'metadata'), { recursive: true });
  await larder.start();
  registry.latencyMs = 200;
  expect(await list()).toEqual(['1.0.0', '1.1.0']);
});

test('a silence hides the new version, and the log says so once', async () => {
  const { registry, larder, list } = await startWithNewVersion({ silentMs: 500 });
  const before = larder.output().length;
  registry.on('/', silent);
  await expect.poll(list, { timeout: 30_000 }).toEqual(['1.0.0']);
  expect(await list()).toEqual(['1.0.0']);
  await expect.poll(() => larder.output().slice(before).match(HIDING)).toHaveLength(1);
});

test.for(['headers', 'body'])(
  'a download whose %s a scanner holds back passes, and holds up no other',
  async (held) => {
    const { registry, provider, publish, download } = await start({
      timing: { idleDownloadMs: 100 },
      limits: { downloads: 1 },
    });
    const other = publish(['1.0.0'], 'acme/other');
    const scan = async () => expect((await download(other)).status).toBe(200);
    const { name, bytes } = provider.archive();
    registry.on(name, held === 'body' ? holdRest(scan) : (_req, _res, next) => scan().then(() => next()));
    expect((await download()).body.equals(bytes)).toBe(true);
    expect(registry.count(name)).toBe(1);
  },
);

test('a stalled download of a job lets the next one start, up to twice warm.concurrency', async () => {
  const { registry, larder, publish } = await start({ timing: { idleDownloadMs: 50 }, warm: { concurrency: 1 } });
  const providers = ['one', 'two', 'three'].map((name) => `${publish(['1.0.0'], `acme/${name}`)}`);
  const held: (() => void)[] = [];
  const endScans = registry.on(
    '.zip',
    holdRest(() => new Promise<void>((release) => held.push(release))),
  );
  const { job } = await larder.admin('POST', '/warm', { providers, platforms: ['linux_amd64'] });
  await expect.poll(() => held.length).toBe(2);
  await delay(300);
  expect(held).toHaveLength(2);
  endScans();
  for (const release of held) release();
  const listStates = async () => (await larder.admin('GET', `/jobs/${job}`)).items.map(({ state }) => state);
  await expect.poll(listStates).toEqual(['stored', 'stored', 'stored']);
});

test.for<[string, Handler, RegExp]>([
  ['never begins', silent, /cdn\.example\.test cannot be reached: timeout.*limits\.downloadStall/],
  ['stalls', holdRest(() => new Promise(() => {})), /cdn\.example\.test sends less.*limits\.downloadStall/],
  ['is reset', (req) => req.socket.destroy(), /cdn\.example\.test cannot be reached: the connection was/],
])('a download that %s ends, and the job names the host behind the redirect', async ([, fault, message]) => {
  const { registry, larder, provider } = await start({ limits: { downloadStall: '1s' }, timing: { warmPausesMs: [] } });
  const { name, bytes } = provider.archive();
  registry.on(name, status(302, { location: registry.serve('https://cdn.example.test/file', bytes) }));
  registry.on('cdn.example.test', fault);
  const { job } = await larder.admin('POST', '/warm', { providers: [`${provider}`], platforms: ['linux_amd64'] });
  await expect.poll(async () => (await larder.admin('GET', `/jobs/${job}`)).items[0]?.reason).toMatch(message);
});

test('a connection that is lost in the middle of a file is replaced long before limits.downloadStall', async () => {
  const { registry, provider, download } = await start({ timing: { idleDownloadMs: 100 } });
  const { name, bytes } = provider.archive();
  registry.on(
    name,
    holdRest(() => new Promise(() => {}), 40_000),
    1,
  );
  expect((await download()).body.equals(bytes)).toBe(true);
});

test('a stalled connection is kept if a second one fails', async () => {
  const { registry, provider, download } = await start({ timing: { idleDownloadMs: 100 } });
  const { name, bytes } = provider.archive();
  registry.on(name, status(416));
  const scan = async () => {
    while (registry.count(name) < 2) await delay(50);
    await delay(100);
  };
  registry.on(
    name,
    (_req, res) => {
      res.writeHead(200, { 'content-length': bytes.length, 'accept-ranges': 'bytes' }).write(bytes.subarray(0, 40_000));
      return scan().then(() => res.end(bytes.subarray(40_000)));
    },
    1,
  );
  expect((await download()).body.equals(bytes)).toBe(true);
});

test('the trouble of a host names the host behind its redirect', async () => {
  const { registry, download, list, listWarnings } = await start({ timing: { slowMs: 600, silentMs: 600 } });
  await download(); // otherwise the list prefetches the release, whose response shows that the host is healthy
  await list();
  registry.on('/versions', status(302, { location: 'https://cdn.example.test/list' }));
  registry.on('cdn.example.test', silent);
  await list();
  // Only the first warning counts, because the error of a later timeout names the right host anyway.
  expect(await vi.waitUntil(listWarnings, 30_000)).toContain('cdn.example.test');
});

test('a proxy that takes longer to connect than a client waits is usable at a later try', async () => {
  const { registry, larder, provider } = await start({ limits: { metadataDeadline: '300ms' } });
  registry.handshakeMs = 500;
  await expect.poll(async () => (await larder.get(`/providers/${provider}/index.json`)).status).toBe(200);
});

test('the optional requests of a page raise no alarm', async () => {
  const { registry, larder, publish, listWarnings } = await start({ timing: { slowMs: 60_000 } });
  const provider = publish(['1.0.0'], 'registry.opentofu.org/acme/page');
  registry.on(/ (?:api\.opentofu\.org|registry\.terraform\.io)/, (req) => req.socket.destroy());
  expect((await larder.admin('GET', `/dates?address=${provider}`)).problem).toContain('api.opentofu.org');
  const { warnings } = await larder.admin('GET', `/versions?address=${provider}&catalog=true`);
  expect(warnings.join()).toContain('The versions at registry.terraform.io could not be listed');
  expect(await listWarnings()).toBe('');
  expect((await larder.admin('GET', '/status')).registries.filter(({ lastTrouble }) => lastTrouble)).toEqual([]);
  expect(`${(await larder.get('/metrics')).body}`).not.toContain('UPSTREAM_UNREACHABLE"} 1');
  expect(larder.output()).not.toMatch(/could not be read|in trouble/);
});
