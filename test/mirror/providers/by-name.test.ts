import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { cutAfter, startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
const upstreams = {
  default: 'registry.terraform.io',
  hosts: { 'registry.example.test': { credentials: { token: 'token-of-the-registry' } } },
};
const larder = await startInProcess({ registry, config: { upstreams } });

test('each registry has service discovery', async () => {
  const read = async (path: string, host: string) => (await larder.get(path, { headers: { host } })).json();
  const services = (base: string) => ({ 'modules.v1': `${base}/v1/modules/`, 'providers.v1': `${base}/v1/providers/` });
  expect(await read('/.well-known/terraform.json', 'larder.example.test')).toEqual(
    services('https://larder.example.test/registry/registry.terraform.io'),
  );
  expect(await read('/.well-known/terraform.json', 'registry.example.test')).toEqual(
    services('https://registry.example.test/registry/registry.example.test'),
  );
  expect(await read('/registry/registry.opentofu.org/.well-known/terraform.json', 'larder.example.test')).toEqual(
    services('https://larder.example.test/registry/registry.opentofu.org'),
  );
  // Some scanners ask without discovery.
  registry.module('acme/root/aws', { '1.0.0': 'https://files.example.test/net.tar.gz' });
  const versions = [{ version: '1.0.0' }];
  const atRoot = await read('/v1/modules/acme/root/aws/versions', 'larder.example.test');
  expect(atRoot).toEqual({ modules: [{ versions }] });
});

test('other APIs of a registry are passed on unchanged', async () => {
  const base = '/registry/registry.example.test';
  const paths = [
    '/v1/modules/search?q=x&limit=%2F',
    '/v1/providers/acme/widget',
    '/v2/provider-docs/1?a[b]=c',
    '/v1/modules/acme/net/aws/1.0.0',
  ];
  registry.provider('registry.example.test/acme/widget');
  for (const path of paths) {
    const document = { about: path };
    registry.serve(`https://registry.example.test${path.split('?')[0]}`, document, {
      link: '<?page=2>',
      'service-worker-allowed': '/',
    });
    const answer = await larder.get(base + path);
    expect(answer.json()).toEqual(document);
    expect(answer.headers).toMatchObject({ link: '<?page=2>', 'content-type': 'application/json' });
    // A page of a registry must not get at the token of an operator in the same browser.
    expect(answer.headers).toMatchObject({ 'content-security-policy': 'sandbox' });
    expect(answer.headers).not.toHaveProperty('service-worker-allowed');
    expect((await larder.get(base + path, { method: 'HEAD' })).status).toBe(200);
    expect((await larder.get(base + path, { method: 'POST' })).status).toBe(404);
    const asked = registry.requests.filter((request) => request.path === path);
    expect(asked.map(({ method, authorization }) => `${method} ${authorization}`)).toEqual([
      'GET Bearer token-of-the-registry',
      'HEAD Bearer token-of-the-registry',
    ]);
  }
});

async function expectHidden(...paths: string[]): Promise<void> {
  registry.provider('registry.example.test/acme/widget');
  const asked = registry.requests.length;
  for (const path of paths) {
    const { status, body } = await larder.get(`/registry/registry.example.test/${path}`);
    expect(status, path).toBe(404);
    expect(`${body}`, path).toContain('has no registry API at this path');
  }
  expect(registry.requests).toHaveLength(asked);
}

test('nothing else on the host of a registry can be reached', () =>
  expectHidden(
    'admin',
    'v1/admin',
    'v2/../admin',
    'v2/%2e%2E/admin',
    'v2/..%2fadmin',
    'v2/%2e.%5Cadmin',
    'v2/..\\admin',
  ));

test('what the mirror has a say in cannot be had from the registry by another spelling', () =>
  expectHidden(
    'v1/providers/acme/hidden/%76ersions',
    'v1/providers/acme/hidden/versions%2F',
    'v1/providers/acme/hidden/1.0.0/%64ownload/linux/amd64',
    'v1/modules/acme/hidden/aws/%76ersions',
    'v1/modules/acme/hidden/aws/%64ownload',
  ));

test('a registry that fails is an error in JSON, and half an answer is a broken one', async () => {
  registry.provider('registry.example.test/acme/widget');
  const path = registry
    .serve('https://registry.example.test/v2/docs', Buffer.alloc(1_000_000))
    .replace('https:/', '/registry');
  registry.on('/v2/docs', cutAfter(500_000));
  await expect(larder.get(path)).rejects.toThrow('aborted');
  await registry.stop();
  const { status, json } = await larder.get(path);
  await registry.start();
  expect(status).toBe(502);
  expect(json().errors).toEqual([expect.stringMatching(/^registry.example.test cannot be reached/)]);
});
