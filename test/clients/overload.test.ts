/** What the built program does when it is short of CPU time or memory itself. */
import { setTimeout as delay } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const registry = await startRegistry();

testWith('redis-server', 'minio')('time that Larder has lost counts against no host, Redis or bucket', async () => {
  const [redis, s3] = [await startRedis(), await startS3()];
  const config = { redis: { url: redis.url }, s3: s3.settings };
  const larder = await startLarder({ registry, config, env: s3.env });
  expect((await larder.get(`/providers/${registry.provider('acme/first')}/index.json`)).status).toBe(200);
  const path = `/providers/${registry.provider('acme/widget')}/index.json`;
  let logBefore = '';
  const stopLarder = async (_req, _res, next) => {
    process.kill(larder.pid, 'SIGSTOP');
    await delay(9_000);
    logBefore = larder.output();
    process.kill(larder.pid, 'SIGCONT');
    await late;
    next();
  };
  registry.on('acme/widget/versions', stopLarder, 1);

  const late = larder.get(path);
  expect((await late).json().errors).toEqual([expect.stringMatching(/^the mirror is overloaded/)]);
  expect((await larder.get(path)).status).toBe(200);
  expect(registry.count('acme/widget/versions')).toBe(1);
  const { registries } = await larder.admin('GET', '/status');
  expect(registries.filter(({ lastTrouble }) => lastTrouble)).toEqual([]);
  expect(larder.output().slice(logBefore.length)).not.toMatch(/no connection to Redis|bucket|does not answer/);
});

test('a large gzipped document is read, and those over the limit are refused with little memory', async () => {
  const larder = await startLarder({ registry });
  const megabyte = gzipSync(Buffer.alloc(2 ** 20, ' '));
  const warm = (name: string, megabytes: number) => {
    const provider = registry.provider(`acme/${name}`);
    const list = JSON.stringify({ versions: [{ version: '1.0.0', platforms: [{ os: 'linux', arch: 'amd64' }] }] });
    const body = Buffer.concat([...Array(megabytes).fill(megabyte), gzipSync(list)]);
    const headers = { 'content-encoding': 'gzip', 'content-type': 'application/json' };
    registry.serve(`https://registry.terraform.io/v1/providers/acme/${name}/versions`, body, headers);
    return larder.command(['warm', '--provider', `${provider}`, '--platform', 'linux_amd64']);
  };
  expect(await warm('large', 6)).toMatchObject({ exitCode: 0 });

  for (const { output } of await Promise.all(['a', 'b', 'c'].map((name) => warm(name, 200))))
    expect(output).toContain('sent more than');
  expect(larder.memory().peak).toBeLessThan(300e6);
});
