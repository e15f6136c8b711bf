import { hash } from 'node:crypto';
import { Agent } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';

const test = testWith('redis-server');

const registry = await startRegistry();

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

const pathOf = (module: string) => `/registry/${module.replace('/', '/v1/modules/')}/versions`;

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
