import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Pattern } from '../../src/address/pattern.ts';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { SHORTCUTS } from '../../src/settings/environment.ts';
import type { Config } from '../../src/settings/schema.ts';
import { settingsOf } from '../../src/upstream/git/remote.ts';
import { temporaryDirectory } from '../support/resources.ts';

const file = join(temporaryDirectory(), 'larder.yaml');

function load(text: string, env: Record<string, string> = {}): Config & { warnings: string[] } {
  const warnings: string[] = [];
  writeFileSync(file, text);
  return { ...loadConfig(file, env, (message) => warnings.push(message)), warnings };
}

test('the port 443 changes no setting', () => {
  const text = `
    publicUrl: https://larder.example:443/
    upstreams:
      default: a.example:443
      hosts:
        a.example:443: { url: "https://b.example:443", credentials: { token: t, archiveHosts: ["c.example:443"] } }
        registry.terraform.io:443: null
    clis: { "get.opentofu.org:443": null }
    git: { "git.example:443": { token: t, registries: ["a.example:443"], url: "https://b.example:443/git" } }
    warm: { mirrorNames: ["d.example:443"] }
    providers: { namespaces: { "a.example:443/acme": { registry: "a.example:443" } } }
    modules: { hostname: "e.example:443", namespaces: { acme: { registry: "a.example:443" } } }`;
  expect(load(text)).toEqual(load(text.replaceAll(':443', '')));
  expect(load('publicUrl: http://larder.example:443').publicUrl).toBe('http://larder.example:443');
});

test.for([['a.example:443/acme'], ['*.example:443/acme'], ['a.example:443/acme', 'a.example']])(
  'nor the pattern %s',
  ([text, host]) => {
    expect(new Pattern(text, host).matches('a.example/acme/net')).toBe(true);
    expect(new Pattern(text, host).matches('a.example:8443/acme/net')).toBe(false);
  },
);

test('ssh on the port 443 keeps its own entry', () => {
  const { git } = load(
    `git: { a.example: { token: t }, "a.example:443": { sshKey: ${file} }, "b.example:443": { registries: [] } }`,
  );
  expect(settingsOf(git, new URL('ssh://git@a.example:443/net'))).toMatchObject({ sshKey: file });
  expect(settingsOf(git, new URL('https://a.example:443/net'))).toMatchObject({ token: 't' });
  expect(settingsOf(git, new URL('ssh://git@b.example:443/net'))).toMatchObject({ registries: [] });
});

test('of two spellings of a git host, the plain one counts', () => {
  const { git, warnings } = load('git: { a.example: { token: plain }, "a.example:443": { token: other } }');
  expect(git['a.example']?.token).toBe('plain');
  expect(warnings).toEqual([expect.stringContaining('git.a.example is set too')]);
});

test.for([
  'upstreams: { hosts: { "*.corp.example": {} } }',
  'upstreams: { hosts: { a.example: { credentials: { archiveHosts: ["*.corp.example"] } } } }',
  'git: { "*.corp.example": { token: t } }',
  'git: { a.example: { registries: ["*"] } }',
  'warm: { mirrorNames: ["*.corp.example"] }',
])('a wildcard host gets a warning: %s', (text) => {
  expect(load(text).warnings).toEqual([expect.stringMatching(/:1: .*cannot have a wildcard/)]);
});

test.for(['credentials', 'privateNetwork'])('%s at the top is sent to the registries', (key) => {
  expect(() => load(`${key}: {}`)).toThrow(new RegExp(`move it to upstreams.hosts.HOST.${key}$`));
});

test('variables set the public URL and turn TLS off, also if the file has a certificate', () => {
  const env = { LARDER_PUBLIC_URL: 'https://larder.example/\n', LARDER_TLS_MODE: 'OFF' };
  expect(load('publicUrl: https://old.example\ntls: { cert: absent.crt, key: absent.key }', env)).toMatchObject({
    publicUrl: 'https://larder.example',
    tls: { mode: 'off' },
    modules: { hostname: 'larder.example' },
    warnings: [],
  });
});

test.for([
  ['LARDER_PUBLIC_URL', 'larder.example', /LARDER_PUBLIC_URL: publicUrl: write a complete URL/],
  ['LARDER_TLS_MODE', 'false', /LARDER_TLS_MODE: tls.mode: .*off/],
  ['LARDER_TLS_MODE', 'files', /tls.cert/],
] as const)('%s=%s is refused', ([variable, value, message]) => {
  expect(() => load('{}', { [variable]: value })).toThrow(message);
});

test.for([
  ['LARDER_ACCESS_ANONYMOUS', 'set access.anonymous in the configuration file'],
  ['LARDER_S3__SECRET_ACCESS_KEY', 'set s3.secretAccessKey in'],
  ['LARDER_COOLDOWN', 'set cooldown in'],
  ['LARDER_ACCESS_TOKENS_0_TOKEN', 'set access.tokens[].token in'],
  ['LARDER_UPSTREAMS_HOSTS_A_EXAMPLE_TOKEN', 'set upstreams.hosts.HOST.token in'],
  ['LARDER_REDIS_URL', 'the variable for redis.url is REDIS_URL'],
  ['LARDER_PORT', 'the variable for listen.port is PORT'],
  ['LARDER_PUBLICURL', 'the variable for publicUrl is LARDER_PUBLIC_URL'],
])('%s gets a warning', ([variable, fix]) => {
  const { warnings } = load('{}', { [variable]: 'hunter2' });
  expect(warnings).toEqual([expect.stringContaining(`${variable} is not used: ${fix}`)]);
  expect(warnings[0]).not.toContain('hunter2');
});

test('variables of Kubernetes, of clients and of the file get none', () => {
  const env = {
    LARDER_PORT: 'tcp://10.0.0.7:443',
    LARDER_PORT_443_TCP_PORT: '443',
    LARDER_SERVICE_HOST: '10.0.0.7',
    LARDER_REDIS_PORT: 'tcp://10.0.0.8:6379',
    LARDER_PROVIDERS: '.',
    LARDER_TOKEN: 't',
    LARDER_ACCESS_ANONYMOUS: 'none',
  };
  expect(load(`access:\n  anonymous: \${LARDER_ACCESS_ANONYMOUS}`, env).warnings).toEqual([]);
});

test("the manual's table has each variable that overrides a setting", () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/settings.md'), 'utf8');
  for (const [setting, variable] of Object.entries(SHORTCUTS))
    expect(page).toContain(`| \`${variable}\` | Overrides \`${setting}\``);
});
