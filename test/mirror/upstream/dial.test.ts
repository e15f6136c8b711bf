import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import { dial } from '../../../src/upstream/network/dial.ts';
import { atEnd, freePort } from '../../support/resources.ts';

const LISTEN_AND_SLEEP = `
  const { parentPort, workerData: { host, port, alarm } } = require('node:worker_threads');
  require('node:net').createServer((socket) => socket.on('error', () => {})).listen({ host, port, backlog: 1 }, () => {
    parentPort.postMessage('listening');
    Atomics.wait(alarm, 0, 0);
  });`;

/** Listens with a full queue, so that Linux drops each handshake. Returns what makes it accept connections. */
async function listenDeaf(host: string, port: number): Promise<() => void> {
  const alarm = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(LISTEN_AND_SLEEP, { eval: true, workerData: { host, port, alarm } });
  atEnd(() => worker.terminate());
  await once(worker, 'message');
  for (let queued = 0; queued < 2; queued += 1) {
    const socket = connect(port, host);
    atEnd(() => socket.destroy());
    await once(socket, 'connect');
  }
  return () => void Atomics.notify(alarm, 0);
}

const onLinux = test.runIf(process.platform === 'linux');

onLinux('a handshake of a second wins against three dead IPv6 addresses', async () => {
  const port = await freePort();
  const dead = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
  const [wake] = await Promise.all(['127.0.0.1', ...dead].map((host) => listenDeaf(host, port)));
  // Loopback has a single address of IPv6 proper.
  const addresses = [
    ...dead.map((host) => ({ address: `::ffff:${host}`, family: 6 })),
    { address: '127.0.0.1', family: 4 },
  ];
  const dialed = dial(addresses, port, AbortSignal.timeout(20_000));
  await delay(800); // its first packet is lost, and sent again after a second
  wake?.();
  const socket = await dialed;
  atEnd(() => socket.destroy());
  expect(socket.remoteAddress).toBe('127.0.0.1');
});

onLinux('a dead address ends at the deadline, unless another one answers', async () => {
  const port = await freePort();
  await listenDeaf('127.0.0.2', port);
  const server = createServer().listen(port, '127.0.0.1');
  atEnd(() => server.close());
  const addresses = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }));
  await expect(dial(addresses.slice(0, 1), port, AbortSignal.timeout(50))).rejects.toThrow('timeout');
  (await dial(addresses, port, AbortSignal.timeout(20_000))).destroy();
});
