import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { InProcessLarder } from '../../support/in-process.ts';
import { publishIssuer, startProvider } from '../../support/oidc.ts';
import { startProxy } from '../../support/proxy.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const HOST = 'registry.example.test';
const registry = await startRegistry();
registry.provider(`${HOST}/acme/widget`);
for (const host of ['registry.terraform.io', 'registry.opentofu.org', registry.host]) registry.provider(`${host}/a/b`);
for (const cli of ['terraform', 'tofu']) await registry.cli(cli, ['1.0.0']);
registry.on(` ${HOST}/v1/`, (req, res, next) =>
  req.headers.authorization === 'Bearer right-secret' ? next() : res.writeHead(401).end(),
);
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v1');
registry.on(' git.example.test/', repositories.serve);
const { issuer, keys } = await publishIssuer(registry, 'https://ci.example.test');
registry.on(' cluster.example.test/', status(403));
const keysFile = join(temporaryDirectory(), 'keys.json');
writeFileSync(keysFile, JSON.stringify(keys));

const withRegistry = (settings) => ({ upstreams: { hosts: { [HOST]: settings } } });
const trust = (settings) => ({ audience: 'larder', ca, rules: [{ claims: { sub: 'job' } }], ...settings });
const RIGHT = {
  ...withRegistry({ credentials: { token: 'right-secret' } }),
  publicUrl: 'https://larder.example.test',
  clis: { 'releases.hashicorp.com': { ca }, 'get.opentofu.org': { ca } },
  git: { 'git.example.test': { ca } },
  access: { issuers: [trust({ issuer }), trust({ issuer: 'offline', keysFile })] },
};

test('git hosts are trusted as git trusts them, and no target is passed over', async () => {
  const larder = new InProcessLarder(0, {
    registry,
    config: { git: { 'git.example.test': {} } },
    env: { GIT_SSL_CAINFO: ca },
  });
  const targets = ['absent', 'net'].map((name) => `https://git.example.test/acme/${name}.git`);
  const { output } = await larder.command(['doctor', ...targets], '', { SSL_CERT_FILE: undefined });
  expect(output).toMatch(/^failed +git git.example.test +repository acme\/absent.git/m);
  expect(output).toMatch(/^ok +git git.example.test +repository acme\/net.git/m);
});

test('nobody is asked while the seal cannot be read', async () => {
  const larder = new InProcessLarder(0, { registry });
  mkdirSync(join(larder.data, 'state'), { recursive: true });
  writeFileSync(join(larder.data, 'state/seal.json'), '{');
  const { length } = registry.requests;
  const { output } = await larder.command(['doctor'], '');
  expect(output).toMatch(/^failed +data directory .*seal.json is damaged/m);
  expect(output).toMatch(new RegExp(`^not checked +${HOST} .* may be sealed`, 'm'));
  expect(registry.requests).toHaveLength(length);
});

const proxy = await startProxy(registry, { login: 'me:right-secret' });
const login = { ...(await startProvider(RIGHT.publicUrl)), rules: [{ claims: {} }] };
const empty = join(temporaryDirectory(), 'empty.pem');
writeFileSync(empty, '');
test.for([
  [
    'a wrong proxy password',
    { env: { HTTPS_PROXY: `http://me:wrong-secret@${proxy}` } },
    `${HOST} +connection .*407; check the user and password in HTTPS_PROXY`,
  ],
  [
    'a missing authority',
    withRegistry({ ca: empty }),
    `${HOST} +TLS .*UNABLE_TO_GET_ISSUER.*; set ca for its registry`,
  ],
  [
    'a refused token',
    withRegistry({ credentials: { token: 'wrong-secret' } }),
    `${HOST} +credentials .*answered 401.*; check the credentials`,
  ],
  ['a missing token', withRegistry({}), `${HOST} +credentials .*answered 401.*no credentials were sent`],
  [
    'an issuer that wants a token',
    { access: { issuers: [trust({ issuer: 'https://cluster.example.test' })] } },
    'https://cluster.example.test +keys .*answered 403.*set its tokenFile in access.issuers',
  ],
  ['a data directory in a file', { data: join(empty, 'data') }, 'data directory .*ENOTDIR; check data'],
  [
    'a wrong provider for sign-in',
    { access: { login: { issuer: `${issuer}/realm`, clientId: 'larder', ca, rules: [{ claims: {} }] } } },
    'https.* sign-in .*/realm/.well-known/openid-configuration answered 404.*access.login.issuer',
  ],
  [
    'a sign-in client that the provider refuses',
    { access: { login: { ...login, clientSecret: 'wrong-secret' } } },
    'https.* client .*refuses this mirror; check clientId and clientSecret',
  ],
  ['an audit log without a directory', { log: { audit: `${empty}.d/audit.log` } }, 'audit log .*ENOENT; create its'],
  ['a name that the certificate lacks', { publicUrl: 'https://larder.test' }, 'certificate .*but not for larder.test'],
])('without a server, %s is named with its fix', async ([, { env, ...config }, line]) => {
  const larder = new InProcessLarder(0, { registry, config: { ...RIGHT, ...config }, env });
  const { exitCode, output } = await larder.command(['doctor'], '', { SSL_CERT_FILE: undefined });
  expect(exitCode, output).toBe(1);
  expect(output).toMatch(new RegExp(`^failed +${line}`, 'm'));
  if (!env) expect(output.match(/^failed/gm), output).toHaveLength(1);
  expect(output).not.toContain('-secret');
});
