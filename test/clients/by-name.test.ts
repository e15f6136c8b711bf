import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startProxy } from '../support/proxy.ts';
import { type Registry, startRegistry, tarball } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

test('clients without any configuration reach the mirror by the names of registries and by its own', async () => {
  const registry = await startRegistry();
  const upstreams = {
    default: 'registry.terraform.io',
    hosts: { 'registry.example.test': { credentials: { token: 'token-of-the-registry' } } },
  };
  const larder = await startLarder({ registry, config: { upstreams } });
  const proxy = `http://${await startProxy(larder)}`; // leads every name to the mirror, as internal DNS may do
  const net = { '1.0.0': registry.serve('https://files.example.test/net.tar.gz', tarball('main.tf', '')) };
  registry.provider('hashicorp/null');
  registry.module('acme/net/aws', net);
  const answer = await init({
    door: 'direct',
    registry: { proxy } as Registry,
    token: 'token-of-the-client',
    providers: [registry.provider('registry.example.test/platform/vault'), 'larder.example.test/hashicorp/null'],
    modules: [registry.module('registry.example.test/acme/net/aws', net), 'larder.example.test/acme/net/aws'],
  });
  expect(answer.exitCode, answer.output).toBe(0);
});
