import { randomBytes } from 'node:crypto';
import { beforeAll, expect } from 'vitest';
import { GitHub, toolSettings } from '../support/github.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { allowedDownloads, startRedis } from '../support/redis.ts';
import { over, startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3, unreachable } from '../support/s3.ts';

const test = testWith('minio', 'redis-server');

const [registry, s3, redis] = await Promise.all([startRegistry(), startS3(), startRedis()]);
const github = new GitHub(registry);
const tools = toolSettings(['acme/*']);
const start = (config: object) => startLarder({ registry, env: s3.env, config: { tools, ...config } });
const shared = { s3: s3.settings, redis: { url: redis.url }, limits: { disk: '5MB' } };

let first: Larder, second: Larder;
beforeAll(async () => {
  [first, second] = await Promise.all([start(shared), start(shared)]);
});

/** Publishes 2 MB, of which the limit holds two. */
async function publish(name: string, options = {}): Promise<Buffer> {
  const program = randomBytes(2_000_000);
  await github.release(`acme/${name}`, 'v1.0.0', { [`${name}_linux_amd64`]: program }, options);
  return program;
}

const download = async (larder: Larder, name: string) =>
  (await larder.get(`/tools/github.com/acme/${name}/releases/download/v1.0.0/${name}_linux_amd64`)).body;
const listStored = async (larder: Larder) =>
  (await larder.admin('GET', '/inventory')).map(({ address }) => address.replace('github.com/acme/', ''));

test('two replicas on a bucket download a tool once, list, export, evict and purge it', async () => {
  const bare = await publish('bare', { digests: false });
  registry.on('/bare_linux_amd64?', over(500));
  const clients = Array.from({ length: 20 }, (_, index) => download(index % 2 ? first : second, 'bare'));
  expect((await Promise.all(clients)).every((body) => body.equals(bare))).toBe(true);
  expect(registry.count('/bare_linux_amd64?')).toBeLessThanOrEqual(allowedDownloads([first, second]));
  const summed = await publish('summed', { checksums: 'SHA256SUMS' });
  await download(first, 'summed');
  await expect.poll(() => listStored(second)).toEqual(['bare', 'summed']);
  expect((await second.command(['ls'])).output).toMatch(/acme\/summed 1\.0\.0 .* linux_amd64/);

  const directory = temporaryDirectory();
  expect(await second.command(['export', directory])).toEqual({ exitCode: 0, output: '2 exported\n' });
  const closed = await start({ s3: { ...s3.settings, prefix: 'closed' }, sealed: true });
  expect(await closed.command(['import', directory])).toMatchObject({ exitCode: 0 });
  expect((await download(closed, 'summed')).equals(summed)).toBe(true);

  await first.admin('PUT', '/pins', { patterns: ['github.com/acme/summed'] });
  await publish('third');
  await download(first, 'third');
  await expect.poll(() => listStored(second)).toEqual(['summed', 'third']);
  const replaced = await publish('bare', { digests: false });
  const isReplaced = async () => (await download(second, 'bare').catch(() => undefined))?.equals(replaced) === true;
  expect(await isReplaced(), 'the first bytes outlast an eviction').toBe(false);
  expect(await first.command(['purge', 'github.com/acme/bare 1.0.0'])).toMatchObject({ exitCode: 0 });
  await expect.poll(isReplaced).toBe(true);
  // A download ends before its file is stored. If `bare` were stored during the next test, it could evict that test's tool.
  await expect.poll(() => listStored(first)).toEqual(['bare', 'summed']);
});

test('while the bucket is down, a tool is still installed', async () => {
  const program = await publish('needed', { checksums: 'SHA256SUMS' });
  const install = async () => {
    const { body } = await first.get('/tools/github.com/acme/needed/platforms/linux_amd64/latest');
    expect(`${body}`).toMatch(/^1\.0\.0 /);
    expect((await download(first, 'needed')).equals(program)).toBe(true);
  };
  await install();
  await expect.poll(() => listStored(first)).toContain('needed');
  s3.on('', unreachable);
  await expect.poll(async () => `${(await first.get('/metrics')).body}`).toContain('\nlarder_store_up 0');
  await install();
});
