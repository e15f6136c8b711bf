import { once } from 'node:events';
import { beforeAll, expect } from 'vitest';
import { GitHub, toolSettings } from '../support/github.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { allowedDownloads, startRedis } from '../support/redis.ts';
import { type Handler, over, type PublishedProvider, startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';

const test = testWith('redis-server');

const registry = await startRegistry();
const redis = await startRedis();
const config = { redis: { url: redis.url }, tools: toolSettings(['acme/*']) };

let first: Larder, second: Larder;
const startReplica = () => startLarder({ registry, config: { ...config, data: first.data } });
beforeAll(async () => {
  first = await startLarder({ registry, config });
  second = await startReplica();
});

const size = 4_000_000;

test('fifty clients of two replicas cost one download', async () => {
  const provider = registry.provider('hashicorp/wanted', { size });
  registry.on('wanted_1.0.0_linux_amd64.zip', over(500));
  await Promise.all(Array.from({ length: 50 }, (_, index) => download(index % 2 ? first : second, provider)));
  expect(registry.count('wanted_1.0.0_linux_amd64.zip')).toBeLessThanOrEqual(allowedDownloads([first, second]));
});

test('so does the file of a tool, even without a checksum', async () => {
  const program = Buffer.alloc(size, 'program');
  await new GitHub(registry).release('acme/wanted', 'v1.0.0', { program }, { digests: false });
  registry.on('/program?', over(500));
  const path = '/tools/github.com/acme/wanted/releases/download/v1.0.0/program';
  const answers = await Promise.all([first, second, first, second].map((replica) => replica.get(path)));
  expect(answers.map(({ body }) => body.equals(program))).toEqual([true, true, true, true]);
  expect(registry.count('/program?')).toBeLessThanOrEqual(allowedDownloads([first, second]));
});

test('a replica takes over the download of one that is killed', async () => {
  const third = await startReplica();
  const provider = registry.provider('hashicorp/orphan', { size });
  const begun = new Promise<void>((resolve) => {
    const begin: Handler = (req, res, next) => {
      resolve();
      over(60_000)(req, res, next);
    };
    registry.on('orphan_1.0.0_linux_amd64.zip', begin, 1);
  });
  const broken = expect(download(third, provider)).rejects.toThrow();
  await begun;
  const waiting = download(second, provider);
  await third.kill();
  await broken;
  await waiting;
  expect(registry.count('orphan_1.0.0_linux_amd64.zip')).toBe(2);
});

test('without Redis each replica downloads for itself, and both know one hash', async () => {
  const provider = registry.provider('hashicorp/twice', { size });
  // The replicas share a directory, so neither may finish before the other one has begun.
  const held: (() => void)[] = [];
  registry.on('twice_1.0.0_linux_amd64.zip', (_req, _res, next) => {
    held.push(next);
    if (held.length >= 2) for (const release of held) release();
  });
  await redis.kill();
  await Promise.all([first, second, first, second].map((replica) => download(replica, provider)));
  expect(registry.count('twice_1.0.0_linux_amd64.zip')).toBe(2);

  const hashes = async (replica: Larder) =>
    (await replica.get(`/providers/${provider}/1.0.0.json`)).json().archives.linux_amd64.hashes;
  const { sha256 } = provider.archive();
  await expect.poll(() => hashes(first)).toEqual([`zh:${sha256}`, expect.stringMatching(/^h1:/)]);
  const known = await hashes(first);
  await expect.poll(() => hashes(second)).toEqual(known);
});

/** Downloads the archive as a client does. Rejects unless it gets every byte. */
async function download(replica: Larder, provider: PublishedProvider): Promise<void> {
  const { name, bytes } = provider.archive();
  const response = await replica.open(`/providers/${provider}/${name}`);
  let length = 0;
  response.on('data', (chunk: Buffer) => {
    if (chunk.equals(bytes.subarray(length, length + chunk.length))) length += chunk.length;
  });
  await once(response, 'end');
  expect(length).toBe(bytes.length);
}
