/**
 * A program that `clients/dns.test.ts` runs in namespaces of its own, which end all its servers with it. The first of two
 * nameservers is silent, so each lookup takes 5 s. Prints what becomes of replicas and connections, as JSON.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { createLogger } from '../../src/common/logger.ts';
import { hasKnownAddress, lookUpName } from '../../src/common/lookup.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { Redis } from '../../src/storage/redis.ts';
import { Connections } from '../../src/upstream/network/connections.ts';
import { Network } from '../../src/upstream/network/network.ts';
import { startNameserver } from './nameserver.ts';

const MAIN = process.argv[2];
const KEYS = { accessKeyId: 'larder', secretAccessKey: 'secret-of-the-bucket' };
const ENV = { PATH: process.env['PATH'], HOME: process.cwd() };

/** By the first label of the name. All other names are at 127.0.0.1. */
const records: Record<string, string> = { silent: 'silent', moved: '127.0.0.3' };
await startNameserver('127.0.0.2', () => 'silent');
await startNameserver('127.0.0.1', (name) => records[name.split('.')[0]] ?? '127.0.0.1');

async function until(isDone: () => unknown): Promise<void> {
  while (!(await isDone())) await delay(200);
}

function isOk(url: string): Promise<boolean> {
  return fetch(url).then(
    ({ ok }) => ok,
    () => false,
  );
}

async function startServers(): Promise<void> {
  mkdirSync('minio/larder', { recursive: true });
  const login = { MINIO_ROOT_USER: KEYS.accessKeyId, MINIO_ROOT_PASSWORD: KEYS.secretAccessKey };
  const env = { ...ENV, ...login, MINIO_UPDATE: 'off', MINIO_BROWSER: 'off' };
  spawn('minio', ['server', '--address', '127.0.0.1:9000', 'minio'], { env, stdio: 'ignore' });

  writeFileSync('sentinel.conf', 'sentinel monitor cache 127.0.0.1 6379 1\n');
  const byName = '--cluster-announce-hostname node.corp.test --cluster-preferred-endpoint-type hostname';
  for (const options of ['--port 6379', 'sentinel.conf --sentinel', `--port 7000 --cluster-enabled yes ${byName}`])
    spawn('redis-server', options.split(' '), { stdio: 'ignore' });
  const send = (command: string): string => `${spawnSync('redis-cli', command.split(' ')).stdout}`;
  await until(() => [6379, 26379, 7000].every((port) => send(`-p ${port} ping`).includes('PONG')));
  send('-p 7000 cluster addslotsrange 0 16383');
  await until(() => send('-p 7000 cluster info').includes('cluster_state:ok'));
  await until(() => isOk('http://127.0.0.1:9000/minio/health/cluster'));
}

/** Returns `ready`, or the output of a replica that has exited. */
async function startReplica(port: number, redisHost: string): Promise<string> {
  const config = {
    listen: { host: '127.0.0.1', port },
    tls: { mode: 'off' },
    data: `data-${port}`,
    redis: { url: `redis://${redisHost}` },
    s3: { bucket: 'larder', prefix: `${port}`, endpoint: 'http://bucket.corp.test:9000', ...KEYS },
  };
  writeFileSync(`${port}.yaml`, JSON.stringify(config));
  const replica = spawn(process.execPath, [MAIN, 'serve', '--config', `${port}.yaml`], { env: ENV });
  const output = replica.stderr.toArray();
  await until(() => replica.exitCode !== null || isOk(`http://127.0.0.1:${port}/readyz`));
  return replica.exitCode === null ? 'ready' : (await output).join('');
}

async function connectToRedis(url: string): Promise<string> {
  const logger = createLogger({ level: 'error', format: 'json' }, process.stderr);
  const redis = new Redis({ url, sentinel: {} }, logger, new Metrics());
  await redis.ready;
  const deadline = performance.now() + 30_000; // a starved machine may need further attempts
  await until(() => !redis.guard.failure || performance.now() > deadline);
  return redis.guard.failure ?? 'connected';
}

/** Returns the address that was connected to. The timeout is shorter than a lookup. */
function connect(label: string, privateNetwork = true, variables = {}): Promise<string | undefined> {
  const connections = new Connections(new Network(variables), { privateNetwork, timeoutMs: 4_000 });
  return connections.open(new URL(`https://${label}.corp.test:8443`)).then(
    (socket) => socket.remoteAddress,
    (error: Error) => error.message,
  );
}

const hostAndProxy = createServer().on('connect', (_req, socket) => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
await once(hostAndProxy.listen(8443, '127.0.0.1'), 'listening');
await startServers();

const cases: Record<string, () => Promise<unknown>> = {
  replica: () => startReplica(8001, 'redis.corp.test'),
  replicaWithSilentRedis: () => startReplica(8002, 'silent.corp.test'),
  redis: () => connectToRedis('redis://redis.corp.test'),
  sentinel: () => connectToRedis('redis+sentinel://silent.corp.test,sentinel.corp.test/cache'),
  cluster: () => connectToRedis('redis+cluster://cluster.corp.test:7000'),
  proxy: () => connect('silent', false, { HTTPS_PROXY: 'http://proxy.corp.test:8443' }),
  async silentLater() {
    const before = await connect('silent-later');
    records['silent-later'] = 'silent';
    return [before, await connect('silent-later'), await connect('silent-later', false)];
  },
  async moved() {
    const [{ address }] = await lookUpName('moved.corp.test');
    records['moved'] = '127.0.0.1';
    return [address, await connect('moved')];
  },
  async removed() {
    const before = await connect('removed');
    records['removed'] = 'unknown';
    await lookUpName('removed.corp.test').catch(() => {});
    return [before, hasKnownAddress('removed.corp.test')];
  },
};
const results = await Promise.all(Object.entries(cases).map(async ([name, run]) => [name, await run()]));
process.stdout.write(JSON.stringify(Object.fromEntries(results)), () => process.kill(process.pid));
