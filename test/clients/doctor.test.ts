import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { GITHUB_TOKEN, GitHub } from '../support/github.ts';
import { BuiltLarder, startLarder } from '../support/larder.ts';
import { publishIssuer } from '../support/oidc.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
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
new GitHub(registry);
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v1');
registry.on(' git.example.test/', repositories.serve);
const { issuer, keys } = await publishIssuer(registry, 'https://ci.example.test');
const keysFile = join(temporaryDirectory(), 'keys.json');
writeFileSync(keysFile, JSON.stringify(keys));

const withRegistry = (settings) => ({ upstreams: { hosts: { [HOST]: settings } } });
const trust = (settings) => ({ audience: 'larder', ca, rules: [{ claims: { sub: 'job' } }], ...settings });
const RIGHT = {
  ...withRegistry({ credentials: { token: 'right-secret' } }),
  publicUrl: 'https://larder.example.test',
  clis: { 'releases.hashicorp.com': { ca }, 'get.opentofu.org': { ca } },
  git: { 'git.example.test': { ca } },
  github: { token: GITHUB_TOKEN, ca },
  redis: { url: redis.url },
  s3: s3.settings,
  access: { issuers: [trust({ issuer }), trust({ issuer: 'offline', keysFile })] },
};

test('a server that is set up well passes, and a sealed one asks nobody', async () => {
  const port = await freePort();
  const config = { ...RIGHT, publicUrl: `https://localhost:${port}`, log: { audit: join(keysFile, '../audit.log') } };
  // As in a container whose /tmp is read-only.
  const env = { ...s3.env, TMPDIR: '/dev/null' };
  const first = await startLarder({ registry, port, config, env });
  const storeId = (await first.admin('GET', '/status')).store.id;
  await first.stop();
  const larder = await startLarder({ registry, port, config: { ...config, storeId }, env });
  const { exitCode, output } = await larder.command(['doctor', `${widget}`, 'https://git.example.test/acme/net.git']);
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^(?:ok .*\n)+(\d+) checks: \1 ok\nHosts to allow .*files\.example\.test.*\n$/);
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

test.for([
  ['a missing bucket', { s3: { ...s3.settings, bucket: 'absent' } }, 'bucket absent .*NoSuchBucket; create the bucket'],
  ['a wrong Redis user', { redis: { url: redis.url.replace('//', '//me:wrong-secret@') } }, 'Redis .*WRONGPASS'],
])('without a server, %s is named with its fix', async ([, config, line]) => {
  const larder = new BuiltLarder(0, { registry, config: { ...RIGHT, ...config }, env: s3.env });
  const { exitCode, output } = await larder.command(['doctor'], '', { SSL_CERT_FILE: undefined });
  expect(exitCode, output).toBe(1);
  expect(output).toMatch(new RegExp(`^failed +${line}`, 'm'));
  expect(output.match(/^failed/gm), output).toHaveLength(1);
  expect(output).not.toContain('-secret');
});
