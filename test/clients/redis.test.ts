import { execFileSync } from 'node:child_process';
import { beforeAll, expect } from 'vitest';
import { type Larder, startLarder } from '../support/larder.ts';
import { startDeadEnd } from '../support/proxy.ts';
import { startRedis } from '../support/redis.ts';
import { type Handler, startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform', 'redis-server');

const registry = await startRegistry();
const redis = await startRedis();
const config = { redis: { url: redis.url }, freshness: { versions: '0s' } };
const known = registry.provider('hashicorp/known');
const nobody = new URL(await startDeadEnd()).port;

let larder: Larder;
beforeAll(async () => {
  larder = await startLarder({ registry, config });
});

const command = (...args: string[]) => execFileSync('redis-cli', ['-u', redis.url, ...args], { timeout: 5_000 });
const setAll = (how: string) => () =>
  command('eval', `for _, key in ipairs(redis.call('keys', '*')) do redis.call('del', key) ${how} end`, '0');
const nothing = () => {};

const FAULTS: Record<string, [fail: () => unknown, repair: () => unknown]> = {
  paused: [redis.pause, redis.resume],
  full: [() => command('config', 'set', 'maxmemory', '1'), () => command('config', 'set', 'maxmemory', '0')],
  'a replica of nobody': [() => command('replicaof', '127.0.0.1', nobody), () => command('replicaof', 'no', 'one')],
  'without its replicas': [
    () => command('config', 'set', 'min-replicas-to-write', '1'),
    () => command('config', 'set', 'min-replicas-to-write', '0'),
  ],
  emptied: [() => command('flushall'), nothing],
  'full of garbage': [setAll(`redis.call('set', key, '{"value":')`), nothing],
  'full of lists': [setAll(`redis.call('lpush', key, 'x')`), nothing],
  killed: [redis.kill, redis.start], // the last one, because the new one ends with its test
};

test.for(Object.entries(FAULTS))(
  'init works while Redis is %s, and Redis is used afterwards',
  async ([name, fault]) => {
    const [fail, repair] = fault;
    await askAll(larder, known);
    const fresh = registry.provider(`hashicorp/${name.replaceAll(' ', '-').toLowerCase()}`);
    const during: Handler = async (_req, _res, next) => {
      await fail();
      next();
    };
    registry.on(`${fresh}/versions`.replace('hashicorp', 'v1/providers/hashicorp'), during, 1);
    const result = await init({ door: 'mirror', larder, providers: [known, fresh] });
    expect(result.exitCode, result.output).toBe(0);
    await askAll(larder, known);
    if (name === 'killed') expect((await larder.command(['status'])).output).toMatch(/^warning +Redis failed: /);
    const starting = await startLarder({ registry, config: { ...config, data: larder.data } });
    for (const provider of [known, fresh]) await askAll(starting, provider);

    await repair();
    command('flushall');
    await expect
      .poll(() => askAll(larder, known).then(() => `${command('keys', '*')}`))
      .toContain('versions providers/registry.terraform.io/hashicorp/known');
    await expect.poll(async () => (await larder.admin('GET', '/status')).warnings).toEqual([]);
  },
);

/** Asks for each kind of answer. */
async function askAll(mirror: Larder, provider: typeof known): Promise<void> {
  for (const file of ['index.json', '1.0.0.json', provider.archive().name]) {
    const answer = await mirror.get(`/providers/${provider}/${file}`);
    expect(answer.status, `${file}: ${answer.body.subarray(0, 500)}`).toBe(200);
    if (file === 'index.json') expect(answer.json()).toEqual({ versions: { '1.0.0': {} } });
    if (file === '1.0.0.json') expect(Object.keys(answer.json().archives)).toHaveLength(4);
  }
}
