/** Which pages of GitHub's releases a question costs. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { GITHUB_TOKEN, GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const larder = await startInProcess({
  registry,
  config: { tools: toolSettings(['acme/*'], { token: GITHUB_TOKEN }), freshness: { versions: '0s' } },
  timing: { slowMs: 10_000 },
});

/** Publishes 0.1.0 to 0.1.4, and then a page and a half of 1.0.x. */
async function publish(name: string, prefix = 'v'): Promise<void> {
  for (const [line, count] of Object.entries({ '0.1': 5, '1.0': 150 }))
    for (let patch = 0; patch < count; patch += 1)
      await github.release(`acme/${name}`, `${prefix}${line}.${patch}`, { [`${name}_linux_amd64`]: `${patch}` });
}

/** A release counts as stored once its hash file exists, which is a moment after the inventory lists it. */
async function untilStored(name: string, version: string): Promise<void> {
  const hash = join(larder.data, `tools/github.com/acme/${name}/${version}@${name}_linux_amd64.asset.sha256`);
  await expect.poll(() => existsSync(hash)).toBe(true);
}

const get = async (path: string, options = {}): Promise<string> => `${(await larder.get(path, options)).body}`;
const choose = async (name: string, wanted: string): Promise<string | undefined> =>
  (await get(`/tools/github.com/acme/${name}/platforms/linux_amd64/${wanted}`)).split(' ')[0];
const laterPages = (name: string): number => registry.count(new RegExp(`acme/${name}/releases\\?.*page=[2-9]`));

test.for(['v', ''])('the latest release takes only the first page, with the prefix "%s" in tags', async (prefix) => {
  const name = `latest${prefix}`;
  await publish(name, prefix);
  expect(await get(`/tools/api.github.com/repos/acme/${name}/releases/latest`)).toContain(`"${prefix}1.0.149"`);
  expect(await choose(name, 'latest')).toBe('1.0.149');
  expect(await get('/setup/tools?format=argument', { method: 'POST', body: `acme/${name}` })).toContain(' 1.0.149 ');
  expect(laterPages(name)).toBe(0);

  expect((await get(`/tools/github.com/acme/${name}/releases/download/`)).match(/href/g)).toHaveLength(155);
  expect(laterPages(name)).toBe(1);
});

test('a stored release from a later page is neither withdrawn nor taken for the newest of its line', async () => {
  await publish('old');
  await github.release('acme/old', 'v0.0.1', { old_linux_amd64: 'a backport' });
  expect(await get('/tools/github.com/acme/old/releases/download/v0.1.1/old_linux_amd64')).toBe('1');
  await untilStored('old', '0.1.1');
  expect(await choose('old', 'latest')).toBe('1.0.149');
  expect(await get('/tools/api.github.com/repos/acme/old/releases/tags/v0.1.1')).not.toContain('withdrawn');
  expect(await choose('old', '0.1')).toBe('0.1.4');
});

test('a stored release that is gone from the first page is withdrawn', async () => {
  await publish('gone');
  expect(await get('/tools/github.com/acme/gone/releases/download/v1.0.149/gone_linux_amd64')).toBe('149');
  await untilStored('gone', '1.0.149');
  github.remove('acme/gone', 'v1.0.149');
  expect(await choose('gone', 'latest')).toBe('1.0.148');
  expect(await get('/tools/api.github.com/repos/acme/gone/releases/tags/v1.0.149')).toContain('"withdrawn":true');
  expect(laterPages('gone')).toBe(0);
});

test('a large page that arrives late, but before the small one, is used', async () => {
  const tools = toolSettings(['acme/*'], { token: GITHUB_TOKEN });
  const impatient = await startInProcess({ registry, config: { tools }, timing: { slowMs: 50 } });
  await publish('late');
  const smallPageIsAskedFor = new Promise((resolve) => registry.on('acme/late/releases?per_page=25', resolve));
  registry.on('acme/late/releases?per_page=100', (_req, _res, next) => smallPageIsAskedFor.then(() => next()));
  const { body } = await impatient.get('/tools/api.github.com/repos/acme/late/releases/latest');
  expect(`${body}`).toContain('"v1.0.149"');
});
