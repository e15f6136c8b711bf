import { expect, test } from 'vitest';
import { rewrite } from '../../clients/differential/case.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry, status, wrongBit } from '../../support/registry.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry, config: { freshness: { versions: '200ms', packages: '1d' } } });
const api = '/registry/registry.terraform.io/v1';

async function listPlatforms(provider: unknown): Promise<string[]> {
  return Object.keys((await larder.get(`/providers/${provider}/1.0.0.json`)).json().archives).sort();
}

test('a platform that is added later comes into VERSION.json with the next list', async () => {
  const provider = registry.provider('acme/growing', { platforms: ['linux_amd64'] });
  expect(await listPlatforms(provider)).toEqual(['linux_amd64']);
  registry.provider('acme/growing', { platforms: ['linux_amd64', 'darwin_arm64'] });
  await expect.poll(() => listPlatforms(provider)).toEqual(['darwin_arm64', 'linux_amd64']);
});

test('a platform that its registry refuses is an error, not absent, and the others are served', async () => {
  const provider = registry.provider('acme/partial', { platforms: ['linux_amd64'] });
  registry.on(
    'partial/versions',
    rewrite((text) => text.replace('"platforms":[', '$&{"os":"plan9","arch":"amd64"},')),
  );
  registry.on('/download/plan9', status(403));
  expect(await listPlatforms(provider)).toEqual(['linux_amd64']);
  const answer = await larder.get(`${api}/providers/acme/partial/1.0.0/download/plan9/amd64`);
  expect(answer.status).toBe(502);
  expect(`${answer.body}`).toContain('answered 403');
});

test('a service that cannot be used is an error, not absent', async () => {
  const services = { 'providers.v1': '/v1/providers/', 'modules.v1': 'ftp://files.example.test/' };
  registry.serve('https://registry.example.test/.well-known/terraform.json', services);
  const answer = await larder.get('/registry/registry.example.test/v1/modules/acme/net/aws/versions');
  expect(answer.status).toBe(502);
  expect(`${answer.body}`).toContain('for modules.v1');
});

test('a download without a version, as Trivy asks, is that of the newest one', async () => {
  const archive = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  registry.module('acme/net/aws', { '1.10.0': archive, '1.9.0': archive, '2.0.0-rc1': archive });
  const { status, headers } = await larder.get(`${api}/modules/acme/net/aws/download`);
  expect(status).toBe(204);
  expect(headers['x-terraform-get']).toContain('/aws/1.10.0/package.tar.gz');
});

test('a bad signature is trouble of its registry', async () => {
  const provider = registry.provider('registry.opentofu.org/acme/forged');
  registry.on('forged_1.0.0_SHA256SUMS.sig', wrongBit);
  expect((await larder.get(`/providers/${provider}/1.0.0.json`)).status).toBe(502);
  const lastTrouble = expect.objectContaining({ message: expect.stringContaining(`the signature of ${provider}`) });
  const { registries } = await larder.admin('GET', '/status');
  expect(registries).toContainEqual(expect.objectContaining({ hostname: 'registry.opentofu.org', lastTrouble }));
});
