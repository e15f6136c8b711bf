import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, readlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { over, type PublishedProvider, startRegistry, status } from '../support/registry.ts';

const registry = await startRegistry();
const larder = await startLarder({ registry });

test('what a killed mirror left behind is removed when something is downloaded later', async () => {
  const partial = join(larder.data, 'partial');
  mkdirSync(partial, { recursive: true });
  for (const name of ['old', 'recent']) writeFileSync(join(partial, name), 'half of an archive');
  utimesSync(join(partial, 'old'), 0, 0);
  await larder.get(pathOf(registry.provider('hashicorp/next')));
  await expect.poll(() => readdirSync(partial)).toEqual(['recent']);
});

test('an archive that was copied into the store is verified before it is served', async () => {
  const provider = registry.provider('hashicorp/copied', { platforms: ['linux_amd64', 'linux_arm64'] });
  const [right, wrong] = [provider.archive('1.0.0', 'linux_amd64'), provider.archive('1.0.0', 'linux_arm64')];
  const directory = join(larder.data, `providers/${provider}`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, right.name), right.bytes);
  writeFileSync(join(directory, wrong.name), right.bytes);
  expect((await larder.get(`/providers/${provider}/${right.name}`)).body).toEqual(right.bytes);
  expect(registry.count(right.name)).toBe(0);
  await expect.poll(async () => (await larder.get(`/providers/${provider}/${wrong.name}`)).body).toEqual(wrong.bytes);
  await expect.poll(() => readFileSync(join(directory, wrong.name))).toEqual(wrong.bytes);
});

test('clients that leave stop no download and keep no file open', async () => {
  const provider = registry.provider('hashicorp/left', { size: 4_000_000 });
  registry.on('left_1.0.0_linux_amd64.zip', over(500));
  const leave = async () => void (await larder.open(pathOf(provider))).destroy();
  await Promise.all(Array.from({ length: 20 }, leave));
  const stored = join(larder.data, 'providers', `${provider}`, provider.archive().name);
  await expect.poll(() => existsSync(stored), { timeout: 5_000 }).toBe(true);
  await Promise.all(Array.from({ length: 20 }, leave));
  const asked = [pathOf(provider), ...Array.from({ length: 50 }, () => '/application.js')];
  const socket = connect({ host: 'localhost', port: Number(larder.host.split(':')[1]), rejectUnauthorized: false });
  socket.write(asked.map((path) => `GET ${path} HTTP/1.1\r\nHost: ${larder.host}\r\n\r\n`).join(''));
  await once(socket, 'readable');
  socket.destroy();

  const descriptors = `/proc/${larder.pid}/fd`;
  const openFiles = () => readdirSync(descriptors).map((name) => readlinkSync(join(descriptors, name)));
  await expect
    .poll(() => openFiles().filter((path) => path.startsWith(larder.data) || path.includes('/dist/')))
    .toEqual([]);
  expect(registry.count('left_1.0.0_linux_amd64.zip')).toBe(1);
});

test.for([
  ['whose address has expired', 'moved', status(403)],
  ['whose host asks for a pause', 'paused', status(429, { 'retry-after': '1' })],
] as const)('an archive %s is asked for again', async ([, type, answer]) => {
  const provider = registry.provider(`hashicorp/${type}`);
  await larder.get(`/providers/${provider}/1.0.0.json`);
  registry.on(provider.archive().name, answer, 1);
  expect((await larder.get(pathOf(provider))).body).toEqual(provider.archive().bytes);
  expect(registry.count(provider.archive().name)).toBe(2);
});

test('what has just been downloaded is stored whole before the mirror stops', async () => {
  const stopping = await startLarder({ registry });
  const provider = registry.provider('hashicorp/last', { size: 20_000_000 });
  await stopping.get(pathOf(provider));
  expect(await stopping.stop()).toBe(0);
  const stored = join(stopping.data, pathOf(provider));
  expect(readFileSync(stored).equals(provider.archive().bytes)).toBe(true);
  expect(readFileSync(`${stored}.h1`, 'utf8')).toMatch(/^h1:/);
});

test('a client that sends requests without end and waits for no answer is disconnected', async () => {
  registry.on('/hashicorp/silent/', () => {});
  const socket = connect({ host: 'localhost', port: Number(larder.host.split(':')[1]), rejectUnauthorized: false });
  const path = '/providers/registry.terraform.io/hashicorp/silent/index.json';
  socket.on('error', () => {}).write(`GET ${path} HTTP/1.1\r\nHost: ${larder.host}\r\n\r\n`.repeat(500));
  await new Promise((resolve) => socket.resume().once('close', resolve));
  expect(socket.bytesRead).toBe(0);
});

function pathOf(provider: PublishedProvider): string {
  return `/providers/${provider}/${provider.archive().name}`;
}
