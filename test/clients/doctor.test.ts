import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { BuiltLarder, startLarder } from '../support/larder.ts';
import { publishIssuer, startProvider } from '../support/oidc.ts';
import { startProxy } from '../support/proxy.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry, status } from '../support/registry.ts';
import { atEnd, freePort, temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('minio', 'redis-server');

const ca = join(inject('identity'), 'ca.pem');
const HOST = 'registry.example.test';
const [registry, s3, redis] = await Promise.all([startRegistry(), startS3(), startRedis()]);
const widget = registry.provider(`${HOST}/acme/widget`);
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
  redis: { url: redis.url },
  s3: s3.settings,
  access: { issuers: [trust({ issuer }), trust({ issuer: 'offline', keysFile })] },
};

test('a server that is set up well passes, and a sealed one asks nobody', async () => {
  const port = await freePort();
  const config = { ...RIGHT, publicUrl: `https://localhost:${port}`, log: { audit: join(keysFile, '../audit.log') } };
  // As in a container whose /tmp is read-only.
  const larder = await startLarder({ registry, port, config, env: { ...s3.env, TMPDIR: '/dev/null' } });
  const { exitCode, output } = await larder.command(['doctor', `${widget}`, 'https://git.example.test/acme/net.git']);
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^(?:ok .*\n)+$/);
  for (const name of ['DNS', 'connection', 'TLS', 'discovery', 'credentials for acme/widget +the token is accepted'])
    expect(output).toMatch(new RegExp(`^ok +${HOST} +${name}`, 'm'));
  expect(output).toMatch(
    /repository acme\/net.git.*keys.*git version.*Redis.*bucket.*audit log.*certificate.*answer.*links.*reasons/s,
  );

  await larder.admin('PUT', '/seal', { sealed: true });
  const { length } = registry.requests;
  const sealed = await larder.command(['doctor'], '');
  expect(sealed.output).toMatch(new RegExp(`^not checked +${HOST} .* is sealed`, 'm'));
  expect(sealed.output).toMatch(/^ok +offline +keys/m);
  expect(registry.requests).toHaveLength(length);
  await larder.admin('PUT', '/seal', { sealed: false });
});

test('git hosts are trusted as git trusts them, and no target is passed over', async () => {
  const larder = new BuiltLarder(0, {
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
  const larder = new BuiltLarder(0, { registry });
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
  ['a missing bucket', { s3: { ...s3.settings, bucket: 'absent' } }, 'bucket absent .*NoSuchBucket; create the bucket'],
  [
    'a data directory in a file',
    { s3: { bucket: null }, data: join(empty, 'data') },
    'data directory .*ENOTDIR; check data',
  ],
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
  ['a wrong Redis user', { redis: { url: redis.url.replace('//', '//me:wrong-secret@') } }, 'Redis .*WRONGPASS'],
  ['a name that the certificate lacks', { publicUrl: 'https://larder.test' }, 'certificate .*but not for larder.test'],
])('without a server, %s is named with its fix', async ([, { env, ...config }, line]) => {
  const larder = new BuiltLarder(0, { registry, config: { ...RIGHT, ...config }, env: { ...s3.env, ...env } });
  const { exitCode, output } = await larder.command(['doctor'], '', { SSL_CERT_FILE: undefined });
  expect(exitCode, output).toBe(1);
  expect(output).toMatch(new RegExp(`^failed +${line}`, 'm'));
  if (!env) expect(output.match(/^failed/gm), output).toHaveLength(1);
  expect(output).not.toContain('-secret');
});
