import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer as createTcpServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { expect, inject, vi } from 'vitest';
import { Metrics } from '../../../src/common/metrics.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { MetadataStore } from '../../../src/storage/metadata-store.ts';
import { silentLogger } from '../../support/parts.ts';
import { openRedis, startRedis, startSentinel } from '../../support/redis.ts';
import { atEnd, freePort, temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('redis-server');

test('a wrong password is named, and a corrected file needs no restart', async () => {
  const { url } = await startRedis('--requirepass right');
  const passwordFile = join(temporaryDirectory(), 'password');
  writeFileSync(passwordFile, 'wrong');
  const redis = await openRedis({ url, passwordFile });
  expect(() => redis.client).toThrow('WRONGPASS');
  writeFileSync(passwordFile, 'right\n');
  await expect.poll(() => redis.client.ping()).toBe('PONG');
});

test('a Redis that does not answer is waited for once, and then skipped', async () => {
  const server = await startRedis();
  const redis = await openRedis({ url: server.url });
  await server.pause();
  const ping = vi.fn(() => redis.client.ping());
  for (const _ of [1, 2, 3]) expect(await redis.guard.attempt('read', ping)).toBeUndefined();
  expect(ping).toHaveBeenCalledOnce();
});

test('a lease that is released while Redis is skipped is free as soon as Redis responds again', async () => {
  const server = await startRedis();
  const redis = await openRedis({ url: server.url });
  await server.pause();
  const endLease = await redis.lease('name'); // times out, but Redis still runs the command later
  await endLease?.();
  await server.resume();
  expect(await redis.client.exists('larder1:lease:name')).toBe(0);
  expect(server.command('info', 'commandstats')).toContain('cmdstat_set:calls=1');
});

test('TLS sends the server name, and trusts ca', async () => {
  const server = await startRedis();
  const identity = inject('identity');
  const pair = { cert: readFileSync(join(identity, 'server.pem')), key: readFileSync(join(identity, 'server.key')) };
  const names = new Set<string>();
  const front = createServer(
    {
      ...pair,
      SNICallback: (name, done) => {
        names.add(name);
        done(null);
      },
    },
    (socket) => pipeline(socket, connect(server.port, '127.0.0.1'), socket, () => {}),
  );
  const port = await freePort();
  await once(front.listen(port, '127.0.0.1'), 'listening');
  atEnd(() => front.close());
  const url = `rediss://localhost:${port}`;
  const [trusting, other] = await Promise.all([openRedis({ url, ca: join(identity, 'ca.pem') }), openRedis({ url })]);
  await expect.poll(() => trusting.client.ping()).toBe('PONG');
  expect([...names]).toEqual(['localhost']);
  expect(() => other.client).toThrow('certificate');
});

test('the access rule of the manual is enough', async () => {
  const server = await startRedis();
  const manual = readFileSync(join(import.meta.dirname, '../../../docs/operating.md'), 'utf8');
  server.command(...(/^ACL SETUSER.*/m.exec(manual)?.[0].split(' ') ?? []));
  const redis = await openRedis({ url: `redis://larder:PASSWORD@127.0.0.1:${server.port}/1` });
  const store = redis.openStore('larder1');
  await store.set('key', 'value', 60_000);
  expect(await store.get('key')).toBe('value');
  expect(await store.delete('key')).toBe(true);
  expect(await (await redis.lease('name'))?.()).toBe(1);
});

test("a Sentinel's refusal is named", async () => {
  const { port } = await startSentinel((await startRedis()).port, 'right');
  const open = (master: string, password: string): ReturnType<typeof openRedis> =>
    openRedis({
      url: `redis+sentinel://127.0.0.1:${port}/${master}`,
      sentinel: { username: null, password, passwordFile: null },
    });
  const [refused, unknown] = await Promise.all([open('cache', 'wrong'), open('other', 'right')]);
  expect(() => refused.client).toThrow(`Sentinel 127.0.0.1:${port}: WRONGPASS`);
  expect(() => unknown.client).toThrow('it knows no master other');
});

test('a cluster holds documents and leases, also after a node has restarted', async () => {
  const busPort = await freePort();
  const startNode = (port: number): ReturnType<typeof startRedis> =>
    startRedis('--cluster-enabled yes', `--cluster-port ${port}`, `--dir ${temporaryDirectory()}`);
  const [first, second] = await Promise.all([startNode(await freePort()), startNode(busPort)]);
  first.command('cluster', 'addslotsrange', '0', '8000');
  second.command('cluster', 'addslotsrange', '8001', '16383');
  first.command('cluster', 'meet', '127.0.0.1', `${second.port}`, `${busPort}`);
  const redis = await openRedis({ url: `redis+cluster://127.0.0.1:${first.port},127.0.0.1:${second.port}` });
  const fill = async (): Promise<boolean> => {
    for (const key of 'abcdef') await redis.openStore('larder1').set(key, key);
    return [first, second].every((node) => node.command('dbsize') !== '0');
  };
  await expect.poll(fill).toBe(true);
  await second.kill();
  await second.start();
  await expect.poll(fill).toBe(true);
  expect(await redis.openStore('larder1').get('a')).toBe('a');
  const end = await redis.lease('name');
  expect(await redis.lease('name')).toBeUndefined();
  expect(await end?.()).toBe(1);
});

/** Gives several servers one address, as managed Redis does. Open connections stay with their server. */
async function startAddress(first: { port: number }) {
  const address = { url: '', target: first };
  const front = createTcpServer((socket) =>
    pipeline(socket, connect(address.target.port, '127.0.0.1'), socket, () => {}),
  );
  const port = await freePort();
  await once(front.listen(port, '127.0.0.1'), 'listening');
  atEnd(() => front.close());
  address.url = `redis://127.0.0.1:${port}`;
  return address;
}

test.for([
  ['READONLY', 'lease', []],
  ['READONLY', 'document', []],
  ['MASTERDOWN', 'document', ['--replica-serve-stale-data no']],
] as const)('after a failover behind one address and %s, a %s reaches the new primary', async ([, what, options]) => {
  const [old, promoted] = await Promise.all([startRedis(...options), startRedis()]);
  const address = await startAddress(old);
  const redis = await openRedis({ url: address.url });
  const directory = temporaryDirectory();
  const documents = new MetadataStore(new DiskFiles(directory, directory), redis, silentLogger(), new Metrics());
  const write = async (): Promise<string> => {
    if (what === 'document') await documents.set('key', 'value', 60_000);
    else atEnd((await redis.lease('name')) ?? (() => {}));
    return promoted.command('dbsize');
  };
  address.target = promoted;
  old.command('replicaof', '127.0.0.1', `${await freePort()}`);
  await expect.poll(write).toBe('1');
  expect(redis.guard.failure).toBeUndefined();
});

test('a replica does not count as connected, and is used once it is promoted', async () => {
  const server = await startRedis(`--replicaof 127.0.0.1 ${await freePort()}`, `--dir ${temporaryDirectory()}`);
  const redis = await openRedis({ url: server.url });
  expect(redis.guard.failure).toContain('READONLY');
  server.command('replicaof', 'no', 'one');
  await expect.poll(() => redis.client.set('key', 'value')).toBe('OK');
});

test('a primary that is full keeps its connection, because it can still be read', async () => {
  const server = await startRedis('--maxmemory 1 --maxmemory-policy noeviction');
  const redis = await openRedis({ url: server.url });
  const { client } = redis;
  await redis.guard.attempt('write', () => client.set('key', 'value'));
  expect(redis.guard.failure).toContain('OOM');
  expect(await client.get('key')).toBeNull();
  expect(redis.client).toBe(client);
});

/** Starts a cluster of one node, which reports the given address as its own. */
async function startCluster(host: string, port: number): ReturnType<typeof startRedis> {
  const node = await startRedis(
    `--cluster-enabled yes --cluster-port ${await freePort()} --dir ${temporaryDirectory()}`,
    `--cluster-announce-ip ${host} --cluster-announce-port ${port}`,
  );
  node.command('cluster', 'addslotsrange', '0', '16383');
  await expect.poll(() => node.command('cluster', 'info')).toContain('cluster_state:ok');
  return node;
}

test.for(['redis', 'redis+cluster'])(
  '%s reconnects when a firewall drops the connection while leases are released',
  async (scheme) => {
    const port = await freePort();
    const server = await (scheme === 'redis' ? startRedis() : startCluster('127.0.0.1', port));
    const sockets: Socket[] = [];
    const firewall = createTcpServer((socket) => {
      sockets.push(socket);
      pipeline(socket, connect(server.port, '127.0.0.1'), socket, () => {});
    });
    await once(firewall.listen(port, '127.0.0.1'), 'listening');
    atEnd(() => firewall.close());
    const redis = await openRedis({ url: `${scheme}://127.0.0.1:${port}` });
    const dropped = await vi.waitFor(() => redis.client, 10_000);

    for (const socket of sockets) socket.unpipe().resume();
    const downloads = setInterval(async () => (await redis.lease('name'))?.(), 200);
    atEnd(() => clearInterval(downloads));
    await expect.poll(() => redis.client !== dropped && redis.client.ping(), { timeout: 15_000 }).toBe('PONG');
  },
);

test("a cluster's node that is reported by IP address may have a certificate for the URL's hostname", async () => {
  const port = await freePort();
  const node = await startCluster('127.0.0.2', port); // the certificate is for localhost and 127.0.0.1
  const identity = inject('identity');
  const pair = { cert: readFileSync(join(identity, 'server.pem')), key: readFileSync(join(identity, 'server.key')) };
  for (const host of ['127.0.0.1', '127.0.0.2']) {
    const front = createServer(pair, (socket) => pipeline(socket, connect(node.port, '127.0.0.1'), socket, () => {}));
    await once(front.listen(port, host), 'listening');
    atEnd(() => front.close());
  }
  const ca = join(identity, 'ca.pem');
  const named = await openRedis({ url: `rediss+cluster://localhost:${port}`, ca });
  await expect.poll(() => named.client.set('key', 'value')).toBe('OK');
  const otherName = await openRedis({ url: `rediss+cluster://127.0.0.1:${port},other.invalid:${port}`, ca });
  await expect.poll(() => otherName.guard.failure).toContain('its certificate is for other names');
});
