import { once } from 'node:events';
import { existsSync, readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { over, type PublishedProvider, startRegistry } from '../support/registry.ts';

const registry = await startRegistry();
const larder = await startLarder({ registry });

test('clients that leave stop no download and keep no file open', async () => {
  const provider = registry.provider('hashicorp/left', { size: 4_000_000 });
  registry.on('left_1.0.0_linux_amd64.zip', over(500));
  const leave = async () => void (await larder.open(pathOf(provider))).destroy();
  await Promise.all(Array.from({ length: 20 }, leave));
  const stored = join(larder.data, 'providers', `${provider}`, provider.archive().name);
  await expect.poll(() => existsSync(stored)).toBe(true);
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

function pathOf(provider: PublishedProvider): string {
  return `/providers/${provider}/${provider.archive().name}`;
}
