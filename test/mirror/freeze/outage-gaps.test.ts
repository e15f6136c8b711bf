/** An outage hides fewer versions than a seal does, and `gaps` on an open mirror answers for the outage. */
import { expect, onTestFinished, test } from 'vitest';
import { call, gaps, lock, requires, shortNames, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { status } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const { registry, config } = await startUpstreams();
await registry.cli('terraform', ['1.0.0', '1.1.0']);
const github = new GitHub(registry);
for (const version of ['1.0.0', '1.1.0']) await github.tool('terragrunt', version);
const settings = {
  ...config,
  tools: toolSettings(['terragrunt']),
  warm: { client: 'terraform', platforms: ['linux_amd64'] },
};
const larder = await startInProcess({ registry, config: settings });
await warm(larder, {
  providers: ['hashicorp/null 1.0.0'],
  modules: ['acme/net/aws 1.0.0'],
  clis: ['terraform 1.0.0'],
  tools: ['terragrunt < 1.1'],
});

const configuration = requires('null', '~> 1.0') + call('acme/net/aws', 'version = "~> 1.0"');

test('gaps names the version that clients would fail on, until warm has fetched it', async () => {
  const provider = registry.provider('hashicorp/aws', { versions: ['5.99.0', '5.100.0'] });
  await warm(larder, { providers: [`${provider} 5.99.0`] });
  const run = (command: string) =>
    larder.command([command, '--provider', 'hashicorp/aws ~> 5.0', '--platform', 'linux_amd64']);
  expect(await run('gaps')).toEqual({
    exitCode: 1,
    output: expect.stringMatching(/aws 5\.100\.0 linux_amd64 +it is not stored.* 5\.99\.0 .*larder seal would avoid/),
  });
  expect(await run('warm')).toMatchObject({ exitCode: 0 });
  expect(await run('gaps')).toMatchObject({ exitCode: 0 });
});

test.for([
  { providers: ['hashicorp/null ~> 1.0'] },
  { modules: ['acme/net/aws ~> 1.0'] },
  { clis: ['terraform ~> 1.0'] },
  { tools: ['terragrunt latest'] },
  { files: [{ path: '.terraform-version', text: 'latest:^1' }] },
])('%j is a gap only while the mirror is open, and no upstream is asked', async (needs) => {
  const before = registry.requests.length;
  const gap = { subject: { version: '1.1.0' }, code: 'SEALED', versionIfSealed: '1.0.0' };
  expect((await gaps(larder, needs)).missing).toMatchObject([gap]);
  expect(registry.requests).toHaveLength(before);
  await larder.admin('PUT', '/seal', { sealed: true });
  onTestFinished(() => larder.admin('PUT', '/seal', { sealed: false }));
  expect((await gaps(larder, needs)).missing).toEqual([]);
});

test('a lock file avoids the gap for providers, but not for modules', async () => {
  const files = [
    { path: 'app/main.tf', text: configuration },
    { path: 'app/.terraform.lock.hcl', text: lock('null') },
  ];
  expect((await gaps(larder, { files })).missing).toMatchObject([{ subject: { kind: 'module' }, neededBy: ['app'] }]);
});

test('an export is complete with the cached versions, unless a root module requires the newer one', async () => {
  const run = (texts) => larder.command(['export', temporaryDirectory(), writeFiles(texts)]);
  expect(await run({ 'a/main.tf': configuration })).toMatchObject({ exitCode: 0 });
  const pinned = call('acme/net/aws', 'version = "1.1.0"');
  expect(await run({ 'a/main.tf': configuration, 'b/main.tf': pinned })).toMatchObject({ exitCode: 1 });
});

test('the export of 0.6, which fails for anything missing, gets these gaps as notes', async () => {
  const needs = { providers: ['hashicorp/null ~> 1.0'], ownPlatform: 'linux_amd64' };
  expect((await gaps(larder, needs)).missing).toHaveLength(1);
  expect(await gaps(larder, { ...needs, platforms: ['linux_amd64'] })).toMatchObject({
    missing: [],
    notes: [expect.stringMatching(/null 1\.1\.0 .*larder seal would avoid/)],
  });
});

test('gaps agrees with the list in a real outage, which hides only new releases', async () => {
  const mirror = await startInProcess({ registry, config: { ...settings, freshness: { versions: '1ms' } } });
  const provider = registry.provider('acme/growing', { versions: ['1.0.0', '1.1.0'] });
  await warm(mirror, { providers: [`${provider} 1.0.0`] });
  registry.provider('acme/growing', { versions: ['1.0.0', '1.0.1', '1.1.0', '1.2.0'] });
  await warm(mirror, { providers: [`${provider} 1.0.0`] });
  const { missing } = await gaps(mirror, { providers: [`${provider} ~> 1.0.0`, `${provider} ~> 1.0`] });
  expect(shortNames(missing)).toEqual(['tf:growing 1.1.0']);
  registry.on('acme/growing', status(503));
  const { versions } = (await mirror.get(`/providers/${provider}/index.json`)).json();
  expect(Object.keys(versions)).toEqual(['1.0.0', '1.1.0']);
});

test('a version in its cooldown is no gap', async () => {
  const mirror = await startInProcess({ registry, config: { ...settings, cooldown: '7d' } });
  const published = { '1.0.0': new Date('2020-01-01'), '1.1.0': new Date('2020-02-01'), '1.2.0': new Date() };
  const provider = registry.provider('acme/cooling', { versions: Object.keys(published), published });
  await warm(mirror, { providers: [`${provider} 1.0.0`] });
  expect(shortNames((await gaps(mirror, { providers: [`${provider}`] })).missing)).toEqual(['tf:cooling 1.1.0']);
});
