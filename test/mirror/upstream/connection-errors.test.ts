import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { expect, inject, test } from 'vitest';
import { Server as Mirror } from '../../../src/cli/client/admin-client.ts';
import { describeConnectionError } from '../../../src/common/connection-errors.ts';
import { Metrics } from '../../../src/common/metrics.ts';
import { TIMING } from '../../../src/common/timing.ts';
import { bucketError, createBucketClient } from '../../../src/storage/bucket-client.ts';
import { Redis } from '../../../src/storage/redis.ts';
import { namedHost } from '../../../src/upstream/named-host.ts';
import { createLibraryAgents } from '../../../src/upstream/network/library-agents.ts';
import { Network } from '../../../src/upstream/network/network.ts';
import { createUpstreamClient, silentLogger } from '../../support/parts.ts';
import { atEnd, freePort } from '../../support/resources.ts';

const [ca, cert, key] = ['ca.pem', 'server.pem', 'server.key'].map((name) => join(inject('identity'), name));
const identity = { cert: readFileSync(cert), key: readFileSync(key) };

/** Starts a server on this machine, and returns its port. */
async function listen(server: Server): Promise<number> {
  const port = await freePort();
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => {})));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  atEnd(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return port;
}

const afterBytes = (act: (socket: Socket) => void) => (socket: Socket) =>
  socket.on('error', () => {}).once('data', () => act(socket));
const resetting = await listen(createServer(afterBytes((socket) => socket.resetAndDestroy())));
const plain = await listen(createServer(afterBytes((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))));
const silent = await listen(createServer());
const closing = await listen(
  createTlsServer(
    identity,
    afterBytes((socket) => socket.end()),
  ),
);
const breaking = await listen(
  createTlsServer(
    identity,
    afterBytes((socket) => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{')),
  ),
);

async function fetchFrom(port: number, { trusted = ca, variables = {}, timeoutMs = 20_000, host = 'localhost' } = {}) {
  const client = createUpstreamClient({ timeoutMs, timing: { ...TIMING, retryMs: 1 } }, variables);
  atEnd(() => client.close());
  const url = `https://${host}:${port}`;
  return client.getJson(namedHost(url, { ca: trusted }), new URL(url));
}

test.for([
  ['the connection was reset during the TLS handshake (ECONNRESET)', resetting],
  ['it does not speak TLS on this port', plain],
  ['the connection was closed while waiting for the answer (UND_ERR_SOCKET)', closing],
  ['the connection was closed in the middle of the answer (UND_ERR_SOCKET)', breaking],
] as const)('an upstream and a command say: %s', async ([words, port]) => {
  await expect(fetchFrom(port)).rejects.toThrow(`localhost:${port} cannot be reached: ${words}`);
  await expect(new Mirror(`https://localhost:${port}`, undefined, ca).json('/admin/status')).rejects.toThrow(words);
});

test('a certificate of an unknown CA is named so, with the setting', async () => {
  await expect(fetchFrom(closing, { trusted: '' })).rejects.toMatchObject({
    message: expect.stringContaining('its certificate is not signed by a trusted CA (UNABLE_TO_'),
    hint: expect.stringContaining('set ca'),
  });
});

test('a timeout names its step', async () => {
  await expect(fetchFrom(silent, { timeoutMs: 300 })).rejects.toThrow('timeout during the TLS handshake');
});

test('so does a reset by the proxy', async () => {
  const variables = { HTTPS_PROXY: `http://127.0.0.1:${resetting}` };
  await expect(fetchFrom(443, { variables, host: 'registry.example.test' })).rejects.toThrow(
    `through the proxy 127.0.0.1:${resetting}: the connection was reset while the proxy connected to the host`,
  );
});

test('and a reset by the bucket', async () => {
  const createAgents = (pool, timeoutMs) => createLibraryAgents(new Network({}), pool, timeoutMs);
  const settings = {
    endpoint: `https://127.0.0.1:${resetting}`,
    region: 'test',
    accessKeyId: 'a',
    secretAccessKey: 'b',
  };
  const client = createBucketClient({ ...settings, createAgents }, 1);
  atEnd(() => client.destroy());
  const cause = await client.headBucket({ Bucket: 'larder' }).catch((error) => error);
  expect(bucketError('larder', cause).message).toBe(
    'the bucket larder failed: the connection was reset during the TLS handshake (ECONNRESET)',
  );
});

test('and a reset by Redis', async () => {
  const redis = new Redis({ url: `rediss://127.0.0.1:${resetting}` }, silentLogger(), new Metrics());
  atEnd(() => redis.close());
  await redis.ready;
  expect(redis.guard.failure).toContain('the connection was reset while connecting (ECONNRESET)');
});

test.for([
  [{ code: 'EAI_AGAIN' }, 'DNS has failed to look the name up (EAI_AGAIN)'],
  [{ code: 'ENOTFOUND' }, 'DNS does not know the name (ENOTFOUND)'],
  [{ code: 'CERT_HAS_EXPIRED' }, 'its certificate has expired (CERT_HAS_EXPIRED)'],
  [{ code: 'EPERM', syscall: 'connect' }, 'this machine does not allow the connection (EPERM)'],
  [{ code: 'ENEW', syscall: 'connect' }, 'the connection failed while connecting (ENEW)'],
  [{ code: 'EPERM', syscall: 'open' }, undefined],
] as const)('%o is %s', ([error, words]) => {
  expect(describeConnectionError(error)).toBe(words);
});
