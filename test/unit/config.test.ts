import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { LarderError } from '../../src/common/errors.ts';
import { temporaryDirectory } from '../support/resources.ts';

const file = join(temporaryDirectory(), 'larder.yaml');

function load(text: string, env: Record<string, string> = {}) {
  writeFileSync(file, text);
  return loadConfig(file, env);
}

test('a file changes what it names, and the environment has the last word', () => {
  const config = load(
    'access: { tokens: [{ name: ci, token: t, roles: [read] }] }\nfreshness: { versions: 90s }\nupstreams: { hosts: { registry.terraform.io: null } }',
    {
      PORT: '7443',
      LARDER_ADMIN_TOKEN: 'secret',
    },
  );
  expect(config.listen).toMatchObject({ host: '0.0.0.0', port: 7443 });
  expect(config.freshness).toMatchObject({ versions: 90_000, packages: 86_400_000 });
  expect(Object.keys(config.upstreams.hosts)).toEqual(['registry.opentofu.org']);
  expect(config.access.tokens.map(({ name }) => name)).toEqual(['ci', 'admin']);
});

test('hosts are compared as clients write them', () => {
  const { hosts } = load(
    'upstreams: { hosts: { "Registry.Example.com:443": {}, "bücher.example:8443": {} } }',
  ).upstreams;
  expect(Object.keys(hosts).slice(2)).toEqual(['registry.example.com', 'xn--bcher-kva.example:8443']);
});

test.for([
  ['port: 1', 1, 'port: unknown setting'],
  ['\nlisten:\n  port: many', 3, 'listen.port'],
  ['freshness:\n  versions: 5', 2, 'freshness.versions'],
  ['freshness:\n  versions: 5 minutes', 2, 'freshness.versions: write it like 30s, 5m or 7d'],
  ['upstreams:\n  hosts:\n    "https://a.example/": {}', 3, 'is not a valid hostname'],
  [
    'upstreams:\n  hosts:\n    a.example:\n      ca: nowhere.pem',
    4,
    'upstreams.hosts.a.example.ca: there is no such file',
  ],
  ['listen: [', 1, ''],
  ['modules:\n  namespaces:\n    infra:\n      tag: {name}/v{version}', 4, 'put it in quotes'],
  ['modules:\n  namespaces:\n    infra:\n      tag: {name}-{version}', 4, 'put it in quotes'],
  [`redis:\n  url: \${NOT_SET}`, 2, 'the environment variable NOT_SET is not set'],
  ['redis:\n  url: secret', 2, 'redis.url'],
  ['access:\n  tokens:\n    - name: ci', 3, 'set one of token, tokenFile and sha256'],
  [
    'upstreams:\n  hosts:\n    a.example:\n      credentials: { token: secret, forward: true }',
    4,
    'set one of token, tokenFile and forward',
  ],
] as const)('an error names file, line and key: %s', ([text, line, message]) => {
  const error = (() => {
    try {
      load(text);
    } catch (error) {
      return error;
    }
  })();
  expect(error).toBeInstanceOf(LarderError);
  expect((error as Error).message).toContain(message);
  expect((error as Error).message).toContain(`${file}:${line}`);
  expect((error as Error).message).not.toContain('secret');
});

test('plain HTTP without the address that clients use gets a warning', () => {
  writeFileSync(file, 'tls: { mode: "off" }');
  const warnings: string[] = [];
  loadConfig(file, {}, (message) => warnings.push(message));
  expect(warnings).toEqual([expect.stringContaining('publicUrl')]);
});

test('a private tool without a token gets a warning, unless the mirror is sealed', () => {
  const warningsFor = (github: string, sealed: boolean): string[] => {
    const releases = '[tflint, { repository: acme/deployer, private: true }]';
    writeFileSync(file, `tools: { releases: ${releases}, github: ${github} }\nsealed: ${sealed}`);
    const warnings: string[] = [];
    loadConfig(file, {}, (message) => warnings.push(message));
    return warnings;
  };
  expect(warningsFor('{}', false)).toEqual([expect.stringMatching(/releases\W1\W+private.*without github.token/)]);
  expect([...warningsFor('{ token: t }', false), ...warningsFor('{}', true)]).toEqual([]);
});
