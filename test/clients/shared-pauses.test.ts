import { expect } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import type { Larder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry, status } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const registry = await startRegistry();
/** A request goes on without the shared pauses if they are late, and on a busy machine they can be. */
const timing = { sharedPausesMs: 30_000 };
const list = async (larder: Larder, address: string) => (await larder.get(`/providers/${address}/index.json`)).status;

testWith('redis-server')('a replica learns of a pause and of its end through Redis alone', async () => {
  const config = { redis: { url: (await startRedis()).url } };
  const [first, second] = [
    await startInProcess({ registry, config, timing }),
    await startInProcess({ registry, config, timing }),
  ];
  for (const larder of [first, second])
    await expect.poll(async () => `${(await larder.admin('GET', '/status')).warnings}`).not.toContain('Redis failed');
  registry.on(' registry.example.test/', status(429, { 'retry-after': '60' }));
  expect(await list(first, 'registry.example.test/acme/one')).toBe(503);
  expect(await list(second, 'registry.example.test/acme/two')).toBe(503);
  expect(registry.count(' registry.example.test/')).toBe(1);
  expect((await second.admin('POST', '/resume')).ended).toHaveLength(1);
  await list(first, 'registry.example.test/acme/three');
  expect(registry.count(' registry.example.test/')).toBe(2);
});

testWith('minio')('and through a bucket alone', async () => {
  const s3 = await startS3();
  const options = { registry, env: s3.env, config: { s3: s3.settings }, timing };
  const [first, second] = [await startInProcess(options), await startInProcess(options)];
  registry.on(' registry.opentofu.org/', status(429, { 'retry-after': '60' }));
  expect(await list(first, 'registry.opentofu.org/acme/one')).toBe(503);
  await expect.poll(() => s3.open().readText('state/pauses-v2.json')).toContain('registry.opentofu.org');
  await first.stop();
  expect(await list(second, 'registry.opentofu.org/acme/two')).toBe(503);
  expect(registry.count(' registry.opentofu.org/')).toBe(1);
});
