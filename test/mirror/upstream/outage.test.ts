import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();

test('within the freshness no registry is asked, but what is new is found once somebody names it', async () => {
  const first = await startInProcess({ registry });
  const provider = registry.provider('hashicorp/growing', { platforms: ['linux_amd64'] });
  for (const file of ['index.json', '1.0.0.json', provider.archive().name])
    expect((await first.get(`/providers/${provider}/${file}`)).status).toBe(200);
  await first.stop(); // waits for the metadata files, which are written in the background
  const before = registry.requests.length;

  // Makes all answers a minute older.
  const metadata = join(first.data, 'metadata');
  for (const name of readdirSync(metadata)) {
    const text = readFileSync(join(metadata, name), 'utf8');
    const older = text.replace(/"fetchedAt":(\d+)/, (_, at) => `"fetchedAt":${at - 60_000}`);
    writeFileSync(join(metadata, name), older);
  }
  const second = await startInProcess({ registry, config: { data: first.data } });
  const grown = registry.provider('hashicorp/growing', { versions: ['1.0.0', '2.0.0'] });
  const list = async () => (await second.get(`/providers/${provider}/index.json`)).json().versions;
  expect(await list()).toEqual({ '1.0.0': {} });
  expect(registry.requests.length).toBe(before);
  const { name, bytes } = grown.archive('1.0.0', 'darwin_arm64');
  expect((await second.get(`/providers/${provider}/${name}`)).body).toEqual(bytes);
  const { archives } = (await second.get(`/providers/${provider}/2.0.0.json`)).json();
  expect(Object.keys(archives)).toHaveLength(4);
  await expect.poll(list).toEqual({ '1.0.0': {}, '2.0.0': {} });
});

test('forty providers and modules wait for a slow registry side by side', async () => {
  const mirror = await startInProcess({ registry });
  const names = Array.from({ length: 40 }, (_, index) => `team${index}`);
  // With one type they have the same SHA256SUMS, which the registry signs only once.
  const providers = names.map((name) => registry.provider(`${name}/demo`, { platforms: ['linux_amd64'] }));
  for (const name of names) registry.module(`${name}/net/aws`, { '1.0.0': 'https://files.example.test/m.zip' });
  // The registry answers none of a kind before it has all. A probe may repeat one of them.
  const asked = ['/demo/versions', '/demo/1.0.0/download/', '/net/aws/versions'].map((kind) => {
    const paths = new Set();
    const waiting: (() => void)[] = [];
    registry.on(kind, (req, _res, next) => {
      waiting.push(next);
      if (paths.add(req.url).size === names.length) for (const answer of waiting.splice(0)) answer();
    });
    return paths;
  });
  for (const paths of [
    providers.map((provider) => `/providers/${provider}/index.json`),
    providers.map((provider) => `/providers/${provider}/1.0.0.json`),
    names.map((name) => `/registry/registry.terraform.io/v1/modules/${name}/net/aws/versions`),
  ]) {
    const answers = await Promise.all(paths.map((path) => mirror.get(path)));
    expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([200]));
  }
  expect(asked.map(({ size }) => size)).toEqual([40, 40, 40]);
});
