import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const API = 'https://registry.terraform.io/v1/providers';
const registry = await startRegistry();
registry.provider('acme/widget');
registry.serve(`${API}/-/widget/versions`, { id: 'terraform-providers/widget', moved_to: 'acme/widget', versions: [] });
registry.serve(`${API}/-/gadget/versions`, { id: 'acme/gadget', versions: [{ version: '1.0.0' }] });
registry.serve(`${API}/-/secret/versions`, { id: 'other/secret' });
const hosts = { 'registry.terraform.io': { exclude: ['other'] } };

testWith('terraform')(
  'the CLI suggests the provider that a missing one stands for, if the mirror offers it',
  async () => {
    const larder = await startLarder({ registry, config: { upstreams: { hosts } } });
    const providers = ['widget', 'gadget', 'secret', 'unknown'].map((type) => `hashicorp/${type}`);
    const { exitCode, output } = await init({ door: 'host', larder, providers });
    expect(exitCode).toBe(1);
    const suggested = Array.from(output.matchAll(/Did you intend to use (\S+)\?/g), ([, name]) => name);
    expect(suggested.map((name) => name.replace('registry.terraform.io/', '')).sort(), output).toEqual([
      'acme/gadget',
      'acme/widget',
    ]);
  },
);
