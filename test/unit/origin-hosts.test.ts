import { expect, test } from 'vitest';
import { Module, Provider } from '../../src/address/address.ts';
import { CLIS } from '../../src/address/cli.ts';
import { Tool } from '../../src/address/tool.ts';
import { ModuleAtRegistry } from '../../src/kinds/modules/origin.ts';
import { CliPublisher } from '../../src/kinds/providers/cli-publisher.ts';
import { ProviderAtRegistry } from '../../src/kinds/providers/origin.ts';
import { GitHub } from '../../src/kinds/tools/github.ts';
import { ToolAtGitHub } from '../../src/kinds/tools/origin.ts';
import type { Origin } from '../../src/mirror/origin.ts';
import { RegistryHosts } from '../../src/mirror/registry-hosts.ts';
import { namedHost } from '../../src/upstream/named-host.ts';
import { createUpstreamClient } from '../support/parts.ts';

const client = createUpstreamClient();
const upstream = namedHost('https://registry.test', {});
const providerOf = (type: string) => Provider.parse('registry.test', 'acme', type);
const hostsOf = ({ listHost, releaseHosts, fileHost }: Origin) => ({
  list: listHost.host,
  release: [...new Set(releaseHosts.map(({ host }) => host))],
  files: fileHost?.host,
});
const toolAt = (github: object, isPrivate = false) =>
  new ToolAtGitHub(
    new GitHub(client, { releases: [], exclude: [], github }),
    Tool.parse('github.com/acme/x'),
    isPrivate,
  );

test.for<[string, () => Origin, string, string[], string | undefined]>([
  [
    'a module',
    () =>
      new ModuleAtRegistry(
        { registryHosts: new RegistryHosts() },
        upstream,
        Module.parse('registry.test', 'a', 'b', 'c'),
      ),
    'registry.test',
    ['registry.test'],
    undefined,
  ],
  [
    'OpenTofu',
    () => new CliPublisher(client, upstream, CLIS.tofu),
    'get.opentofu.org',
    ['get.opentofu.org', 'github.com'],
    'github.com',
  ],
  ['a tool', () => toolAt({}), 'api.github.com', ['api.github.com', 'github.com'], 'github.com'],
  ['a private tool', () => toolAt({}, true), 'api.github.com', ['api.github.com'], 'api.github.com'],
  ['a tool in a chain', () => toolAt({ url: 'https://outer.test' }), 'outer.test', ['outer.test'], 'outer.test'],
])('the origin of %s names its hosts before it has sent a request', ([, create, list, release, files]) => {
  expect(hostsOf(create())).toEqual({ list, release, files });
});

test("a provider's origin names the hosts that the answers of its registry have named", () => {
  const registryHosts = new RegistryHosts();
  const [used, unused] = ['used', 'unused'].map(
    (type) => new ProviderAtRegistry({ registryHosts }, upstream, providerOf(type)),
  );
  expect(hostsOf(used)).toEqual({ list: 'registry.test', release: ['registry.test'], files: undefined });
  registryHosts.noteApi(upstream, 'providers', new URL('https://api.test/v1/'));
  registryHosts.noteFiles(providerOf('used'), new URL('https://files.test/used.zip'));
  expect(hostsOf(used)).toEqual({ list: 'api.test', release: ['api.test', 'files.test'], files: 'files.test' });
  expect(hostsOf(unused)).toEqual({ list: 'api.test', release: ['api.test', 'files.test'], files: undefined });
});
