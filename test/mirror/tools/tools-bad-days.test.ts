import { hash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { TIMING } from '../../../src/common/timing.ts';
import { RequestStore } from '../../../src/mirror/request-store.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const publish = (repository: string, version: string) => github.tool(repository, version, { checksums: 'SHA256SUMS' });
const start = (versions: string) =>
  startInProcess({
    registry,
    config: {
      tools: toolSettings(['acme/*']),
      freshness: { versions, packages: '0s' },
      limits: { metadataDeadline: '4s' },
    },
    timing: { incompleteMs: 300, slowMs: TIMING.slowMs, suspectMs: 1_500, documentMs: 6_000 },
  });
const readList = async (larder: Larder, repository: string) =>
  `${(await larder.get(`/tools/github.com/${repository}/releases/download/`)).body}`;
const readWarnings = async (larder: Larder) => (await larder.admin('GET', '/status')).warnings.join();

/** Installs the latest version with the requests of the set-up script. Returns that version, or the error. */
async function install(larder: Larder, repository: string): Promise<string> {
  const chosen = await larder.get('/setup/tools?format=argument', { method: 'POST', body: repository });
  const [, , wanted] = `${chosen.body}`.split(' ');
  const located = await larder.get(`/tools/github.com/${repository}/platforms/linux_amd64/${wanted}`);
  if (located.status !== 200) return `${chosen.body} ${located.body}`;
  const [version, sha256, path] = `${located.body}`.trim().split(' ');
  expect(hash('sha256', (await larder.get(path)).body)).toBe(sha256);
  return version;
}

test('while GitHub is silent, installs that have succeeded succeed, and status names it', async () => {
  const larder = await start('0s');
  const repositories = ['acme/a', 'acme/b', 'acme/c', 'acme/d'];
  for (const repository of repositories) {
    await publish(repository, '1.0.0');
    expect(await install(larder, repository)).toBe('1.0.0');
    await publish(repository, '1.1.0');
    await expect.poll(() => readList(larder, repository)).toContain('1.1.0');
  }
  await larder.stored(repositories.length);

  const repair = registry.on('github', () => {});
  for (const repository of repositories) expect(await install(larder, repository)).toBe('1.0.0');
  await expect
    .poll(async () => (await larder.command(['status'])).output, { timeout: 30_000 })
    .toMatch(/^github\.com \(tools\) +last trouble at \S+: api\.github\.com /m);
  repair();
  await expect.poll(() => install(larder, 'acme/a'), { timeout: 30_000 }).toBe('1.1.0');
});

test('while the rate limit is used up, a new version in a fresh list does not displace the stored one', async () => {
  const larder = await start('1h');
  await publish('acme/limited', '1.0.0');
  expect(await install(larder, 'acme/limited')).toBe('1.0.0');
  await larder.stored(1);
  await publish('acme/limited', '1.1.0');
  let unknown = 0;
  const listAgain = async () => {
    await larder.get(`/tools/api.github.com/repos/acme/limited/releases/tags/v9.0.${++unknown}`); // a list that lacks it soon expires
    return readList(larder, 'acme/limited');
  };
  await expect.poll(listAgain, { timeout: 30_000, interval: 200 }).toContain('1.1.0');

  github.remaining = 0;
  atEnd(() => Object.assign(github, { remaining: Number.POSITIVE_INFINITY }));
  expect((await larder.get('/tools/api.github.com/repos/acme/other/releases')).status).toBe(503);
  expect(await readWarnings(larder)).toContain('the rate limit of api.github.com is used up');
  expect(await install(larder, 'acme/limited')).toBe('1.0.0');
});

test('finding the latest version and finding its file share one time limit for the store', async () => {
  const larder = await start('1h');
  await publish('acme/one-limit', '1.0.0');
  const waits = vi.spyOn(RequestStore.prototype, 'withoutOutage');
  atEnd(() => waits.mockRestore());
  const located = await larder.get('/tools/github.com/acme/one-limit/platforms/linux_amd64/latest');
  expect(`${located.body}`).toMatch(/^1\.0\.0 /);
  expect(new Set(waits.mock.contexts).size).toBe(1);
});
