import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRedis, startSentinel } from '../support/redis.ts';
import { type Handler, startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform', 'redis-server');

test('a failover during init fails no client, and the new master is used', { timeout: 60_000 }, async () => {
  const registry = await startRegistry();
  const master = await startRedis('--repl-diskless-sync-delay 0');
  const replica = await startRedis(`--replicaof 127.0.0.1 ${master.port}`, `--dir ${temporaryDirectory()}`);
  await expect.poll(() => replica.command('info', 'replication')).toContain('master_link_status:up');
  const password = 'secret-of-sentinels';
  const [lost, sentinel] = await Promise.all([startRedis(), startSentinel(master.port, password)]);
  await lost.kill();
  const url = `redis+sentinel://127.0.0.1:${lost.port},127.0.0.1:${sentinel.port}/cache`;
  const config = { redis: { url, sentinel: { password } }, freshness: { versions: '0s' } };
  const larder = await startLarder({ registry, config });
  const [before, during, after] = [
    registry.provider('acme/before'),
    registry.provider('acme/during'),
    registry.provider('acme/after'),
  ];
  const keysAfter = async (provider: typeof before): Promise<string> => {
    await larder.get(`/providers/${provider}/index.json`);
    return replica.command('keys', '*');
  };
  await expect.poll(() => keysAfter(before)).toContain('acme/before');

  const failOver: Handler = async (_req, _res, next) => {
    await master.kill();
    await expect.poll(sentinel.output, { timeout: 20_000 }).toContain('+switch-master');
    next();
  };
  registry.on(before.archive().name, failOver, 1);
  const clients = (['mirror', 'host'] as const).map((door) => init({ door, larder, providers: [before, during] }));
  for (const { exitCode, output } of await Promise.all(clients)) expect(exitCode, output).toBe(0);
  expect(replica.command('role')).toMatch(/^master/);
  await expect.poll(() => keysAfter(after)).toContain('acme/after');
  expect(larder.output()).toContain('no connection to Redis');
  expect(larder.output()).not.toContain(password);
});
