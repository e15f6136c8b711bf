import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, inject } from 'vitest';
import type { Larder } from '../support/larder.ts';
import { startLarder } from '../support/larder.ts';
import { startNginx } from '../support/nginx.ts';
import { allowedDownloads, startRedis } from '../support/redis.ts';
import { over, startRegistry } from '../support/registry.ts';
import { freePort, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform', 'redis-server', 'nginx', 'minio');

const DOORS = ['host', 'mirror'] as const;

const registry = await startRegistry();
const s3 = await startS3();
const host = `localhost:${await freePort()}`;
const url = `https://${host}`;
const config = {
  s3: s3.settings,
  tls: { mode: 'off', cert: undefined, key: undefined },
  publicUrl: url,
  access: { anonymous: 'none', tokens: [{ name: 'ci', token: 'secret-of-ci' }] }, // so that links have tickets
};

let redis: Awaited<ReturnType<typeof startRedis>>;
let first: Larder, second: Larder;
beforeEach(async () => {
  redis = await startRedis();
  const start = () => startLarder({ registry, config: { ...config, redis: { url: redis.url } }, env: s3.env });
  [first, second] = await Promise.all([start(), start()]);
});

test('a replica that stops finishes what clients download, and takes nothing new', async () => {
  const provider = registry.provider('fleet/slow', { size: 2_000_000 });
  const { name, bytes } = provider.archive();
  const headers = { authorization: 'Bearer secret-of-ci' };
  registry.on(name, over(1_500));
  const silent = connect(Number(second.host.split(':')[1]), '127.0.0.1'); // browsers open connections in advance
  const reading = await second.open(`/providers/${provider}/${name}`, { headers });
  const stopped = second.stop();
  await expect.poll(() => second.get('/healthz').catch(({ code }) => code)).toBe('ECONNREFUSED');
  expect(Buffer.concat(await reading.toArray()).equals(bytes)).toBe(true);
  expect(await stopped).toBe(0);
  silent.destroy();
  expect((await first.get(`/providers/${provider}/${name}`, { headers })).body.equals(bytes)).toBe(true);
  expect(registry.count(name)).toBe(1);
});

test('replicas without a common disk have one store', async () => {
  const provider = registry.provider('fleet/common');
  const { job } = await first.admin('POST', '/warm', { providers: [`${provider}`] });
  await expect.poll(() => second.admin('GET', `/jobs/${job}`)).toMatchObject({ state: 'done' });
  await first.admin('PUT', '/pins', { patterns: [`${provider}`] });
  await first.admin('PUT', '/seal', { sealed: true });
  await expect.poll(() => second.admin('GET', '/seal')).toMatchObject({ sealed: true });
  await expect
    .poll(() => second.admin('GET', '/inventory'))
    .toContainEqual(expect.objectContaining({ address: `${provider}`, pinned: true }));
  expect(await second.admin('POST', '/purge', { patterns: [`${provider}`] })).toMatchObject({
    purged: [`${provider} 1.0.0`],
  });
  expect(await first.command(['seal', '--off'], '')).toMatchObject({ exitCode: 0 }); // by itself, on the same store
  await expect.poll(() => first.admin('GET', '/seal')).toMatchObject({ sealed: false });
});

test('clients notice nothing while replicas restart one after the other and Redis is lost', {
  timeout: 300_000,
}, async () => {
  await startBalancer();
  registry.on(/GET files.*\.zip/, over(300));
  await installDuringRestarts('before');
  await redis.kill();
  await installDuringRestarts('after');
});

/**
 * Restarts each replica once. Pairs of clients install new providers for as long as that takes.
 * @param prefix the start of each provider's name
 */
async function installDuringRestarts(prefix: string): Promise<void> {
  let isRestarting = true;
  const restartBoth = async (): Promise<void> => {
    try {
      for (const replica of [second, first]) await replica.restart();
    } finally {
      isRestarting = false;
    }
  };
  const runClients = async (): Promise<void> => {
    for (let run = 0; isRestarting || run < DOORS.length; run += 1) {
      const provider = registry.provider(`fleet/${prefix}${run}`, { size: 2_000_000 });
      const door = DOORS[run % DOORS.length];
      const install = () => init({ door, token: 'secret-of-ci', larder: { host, url }, providers: [provider] });
      for (const { exitCode, output } of await Promise.all([install(), install()])) expect(exitCode, output).toBe(0);
      expect(registry.count(provider.archive().name)).toBeLessThanOrEqual(allowedDownloads([first, second]));
    }
  };
  await Promise.all([restartBoth(), runClients()]);
}

/** Starts nginx as `deploy/nginx.conf` says. */
async function startBalancer(): Promise<void> {
  const example = readFileSync(join(import.meta.dirname, '../../deploy/nginx.conf'), 'utf8');
  const identity = inject('identity');
  const port = host.split(':')[1];
  const changes = {
    '10.0.0.1:8443': `127.0.0.1:${first.host.split(':')[1]}`,
    '10.0.0.2:8443': `127.0.0.1:${second.host.split(':')[1]}`,
    'listen 443': `listen 127.0.0.1:${port}`,
    '/etc/larder/tls.crt': `${identity}/server.pem`,
    '/etc/larder/tls.key': `${identity}/server.key`,
    '/var/log/nginx/larder.log': '/dev/null',
  };
  await startNginx(
    Number(port),
    Object.entries(changes).reduce((text, [from, to]) => text.replace(from, to), example),
  );
}
