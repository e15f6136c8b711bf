import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { type PublishedProvider, startRegistry, status } from '../../support/registry.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });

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
