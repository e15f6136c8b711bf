/** A warm job finds what was released a moment ago. */
import { expect, test } from 'vitest';
import { publishModule, shortNames, startUpstreams, warm } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { MONOREPO, startCompanyGit } from '../../support/own-modules.ts';
import { status } from '../../support/registry.ts';

const { registry, config } = await startUpstreams();
const larder = await startInProcess({ registry, config: { ...config, warm: { client: 'terraform' } } });

test('a job requests each list again, once, and clients then see the release too', async () => {
  const release = async (versions: string[]) => {
    registry.provider('acme/fresh', { versions });
    publishModule(registry, 'acme/fresh/aws', Object.fromEntries(versions.map((each) => [each, { 'main.tf': '' }])));
    await registry.cli('terraform', versions);
  };
  const needs = {
    providers: ['acme/fresh ~> 1.0', 'acme/fresh >= 1.0'],
    modules: ['acme/fresh/aws ~> 1.0', 'acme/fresh/aws'],
    clis: ['terraform ~> 1.0'],
  };
  const list = async () => (await larder.get('/providers/registry.terraform.io/acme/fresh/index.json')).json().versions;
  await release(['1.0.0']);
  await warm(larder, needs);
  expect(await list()).toEqual({ '1.0.0': {} });
  await release(['1.0.0', '1.1.0']);
  const stored = { subject: { version: '1.1.0' }, state: 'stored' };
  expect((await warm(larder, needs)).items).toMatchObject([stored, stored, stored]);
  expect(await list()).toEqual({ '1.0.0': {}, '1.1.0': {} });
  expect([registry.count('fresh/versions'), registry.count('fresh/aws/versions')]).toEqual([2, 2]);
});

test('a job finds the first release of a provider that was not found before', async () => {
  expect((await larder.get('/providers/registry.terraform.io/acme/first/index.json')).status).toBe(404);
  const provider = registry.provider('acme/first');
  expect((await warm(larder, { providers: [`${provider}`] })).items).toMatchObject([{ state: 'stored' }]);
});

test('if the list cannot be fetched, a job uses the cached one and says so', async () => {
  const provider = registry.provider('acme/cut');
  await warm(larder, { providers: [`${provider}`] });
  registry.on('cut/versions', status(500));
  const job = await warm(larder, { providers: [`${provider} ~> 1.0`] });
  expect(shortNames(job.items)).toEqual(['tf:cut 1.0.0']);
  expect(job).toMatchObject({ outcome: 'succeeded', notes: [expect.stringMatching(/acme\/cut may have newer.*500/)] });
  expect(await warm(larder, { providers: [`${provider} 1.0.0`] })).toMatchObject({ outcome: 'succeeded', notes: [] });
  const { items } = await warm(larder, { providers: [`${provider} 1.1.0`] });
  expect(items).toMatchObject([{ state: 'failed', reason: expect.stringContaining('500') }]);
});

test('the own modules of one repository share one new fetch of its tags', async () => {
  const company = await startCompanyGit(startInProcess);
  const mirror = await company.startOwn();
  const release = (name: string, version: string) =>
    company.repositories.commit(
      MONOREPO,
      { [`modules/${name}/main.tf`]: `# ${version}` },
      `modules/${name}/v${version}`,
    );
  const warmOwn = (...names: string[]) =>
    warm(mirror, { modules: names.map((name) => `${mirror.name}/infra/${name}/aws`) });
  for (const name of ['net', 'dns']) release(name, '1.0.0');
  await warmOwn('net');
  release('dns', '1.1.0');
  expect((await warmOwn('dns')).items).toMatchObject([{ subject: { version: '1.1.0' }, state: 'stored' }]);
  const before = company.registry.count(MONOREPO);
  await warmOwn('net', 'dns');
  expect(company.registry.count(MONOREPO)).toBe(before + 1); // unchanged refs take one request
});
