/** Every part that connects by itself follows the proxy and the trusted authorities. All hosts here are on loopback. */
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, request } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import { expect, inject } from 'vitest';
import { BuiltLarder, startLarder } from '../support/larder.ts';
import { listen, startProxy } from '../support/proxy.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('minio', 'redis-server');

const [cert, key] = ['server.pem', 'server.key'].map((name) => readFileSync(join(inject('identity'), name)));
const SSL_CERT_FILE = join(inject('identity'), 'ca.pem');
const [registry, s3, redis] = await Promise.all([startRegistry(), startS3(), startRedis()]);
const widget = registry.provider('acme/widget', { size: 3_000_000 });
const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = s3.env;
const EXPIRATION = '2100-01-01T00:00:00Z';
const portOf = (host) => Number(host.split(':').at(-1));

function toBucket(req, res) {
  const { method, headers, url } = req;
  const path = url.replace(/^http:\/\/[^/]+/, '');
  const sent = request(s3.settings.endpoint, { method, headers, path }, (answer) =>
    pipeline(answer, res.writeHead(answer.statusCode, answer.headers), () => {}),
  );
  pipeline(req, sent, () => {});
}
registry.on(' bucket.example.test/', toBucket);
registry.on(' sts.example.test/', (_req, res) => {
  const keys = `<AccessKeyId>${accessKeyId}</AccessKeyId><SecretAccessKey>${secretAccessKey}</SecretAccessKey>`;
  const result = `<Credentials>${keys}<Expiration>${EXPIRATION}</Expiration></Credentials>`;
  const name = 'AssumeRoleWithWebIdentity';
  res.end(`<${name}Response><${name}Result>${result}</${name}Result></${name}Response>`);
});

const home = temporaryDirectory();
const write = (name, text) => {
  writeFileSync(join(home, name), text);
  return join(home, name);
};
const NO_METADATA = { AWS_EC2_METADATA_DISABLED: 'true' };
const inBucket = (prefix, endpoint = 'https://bucket.example.test') => ({ s3: { ...s3.settings, endpoint, prefix } });

test('a bucket and STS are reached through the proxy, with the authority in SSL_CERT_FILE', async () => {
  const env = {
    ...NO_METADATA,
    SSL_CERT_FILE,
    HTTPS_PROXY: `http://me:password@${await startProxy(registry, { login: 'me:password' })}`,
    AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/larder',
    AWS_WEB_IDENTITY_TOKEN_FILE: write('token', 'of-the-pod'),
    AWS_ENDPOINT_URL_STS: 'https://sts.example.test',
  };
  const larder = await startLarder({ registry, config: { s3: { ...inBucket('sts').s3, cache: '0MB' } }, env });
  const { name, bytes } = widget.archive();
  await larder.get(`/providers/${widget}/${name}`);
  await expect.poll(() => s3.count(/^PUT sts\/.*\.h1$/)).toBe(1);
  await larder.admin('PUT', '/seal', { sealed: true });
  expect((await larder.get(`/providers/${widget}/${name}`)).body.equals(bytes)).toBe(true);
  expect(registry.count(' sts.example.test/')).toBeGreaterThan(0);
  expect(await larder.stop()).toBe(0);
});

/** Runs `doctor` without a server and without upstreams. Returns its line about the bucket. */
async function checkBucket(config, env) {
  const larder = new BuiltLarder(0, { registry, config: { ...config, sealed: true }, env: { ...NO_METADATA, ...env } });
  const { output } = await larder.command(['doctor'], '');
  return /^(?:failed +bucket larder-tests|ok +bucket larder-tests +write) .*/m.exec(output)?.[0] ?? output;
}

test('the credentials of an SSO profile come through the proxy', async () => {
  const start = 'https://start.example.test';
  mkdirSync(join(home, '.aws/sso/cache'), { recursive: true });
  write(`.aws/sso/cache/${hash('sha1', start)}.json`, JSON.stringify({ accessToken: 'a', expiresAt: EXPIRATION }));
  const profile = `sso_start_url = ${start}\nsso_region = us-east-1\nsso_account_id = 123456789012\nsso_role_name = larder`;
  write('.aws/config', `[default]\n${profile}\n`);
  const roleCredentials = { accessKeyId, secretAccessKey, sessionToken: 'session', expiration: Date.parse(EXPIRATION) };
  registry.serve('https://sso.example.test/federation/credentials', { roleCredentials });
  await checkBucket(inBucket('sso'), { HOME: home, AWS_ENDPOINT_URL_SSO: 'https://sso.example.test' });
  // MinIO does not know the session, so only the way there can be checked.
  expect(registry.count(' sso.example.test/')).toBeGreaterThan(0);
  expect(s3.count(' sso/')).toBeGreaterThan(0);
});

test('a bucket without TLS goes through HTTP_PROXY, and instance metadata does not', async () => {
  const proxied = new Set();
  const proxy = createHttpServer((req, res) => {
    proxied.add(`${new URL(req.url).host} ${req.headers['proxy-authorization']}`);
    toBucket(req, res);
  });
  const role = { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, Token: '', Expiration: EXPIRATION };
  const metadata = createHttpServer(({ url }, res) => res.end(url.endsWith('/role') ? JSON.stringify(role) : 'role'));
  const env = {
    HTTP_PROXY: `http://me:password@${await listen(proxy)}`,
    AWS_EC2_METADATA_DISABLED: 'false',
    // Linux leads 0.0.0.0 to loopback, but unlike 127.0.0.1 it is not exempt from the proxy.
    AWS_EC2_METADATA_SERVICE_ENDPOINT: `http://0.0.0.0:${portOf(await listen(metadata))}`,
  };
  expect(await checkBucket(inBucket('plain', 'http://bucket.example.test:9000'), env)).toMatch(/^ok/);
  expect([...proxied]).toEqual([`bucket.example.test:9000 Basic ${btoa('me:password')}`]);
});

test('a proxy that refuses the bucket is named', async () => {
  const HTTPS_PROXY = `http://me:wrong-secret@${await startProxy(registry, { login: 'me:password' })}`;
  const line = await checkBucket(inBucket('refused'), { ...s3.env, HTTPS_PROXY });
  expect(line).toMatch(/^failed .* failed: bucket.example.test cannot be reached through the proxy .*407.*HTTPS_PROXY/);
  expect(line).not.toContain('wrong-secret');
});

test('a command ends although the proxy is silent', async () => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  const line = await checkBucket(inBucket('silent'), { ...s3.env, HTTPS_PROXY: await listen(silent) });
  expect(line).toMatch(/^failed /);
});

/** Starts a firewall that resets a connection whose ClientHello does not fit into one packet. Returns its host. */
async function behindFirewall(host) {
  const firewall = createServer((client) => {
    client.on('error', () => {});
    client.once('data', (hello) => {
      if (hello.readUInt16BE(3) > 1_200) return client.resetAndDestroy();
      const server = connect(portOf(host), '127.0.0.1');
      server.write(hello);
      pipeline(client, server, client, () => {});
    });
  });
  return `localhost:${portOf(await listen(firewall))}`;
}

// Only Node.js 24 and later would send a large one; CI runs the tests with the newest release, too.
test('a registry, a bucket and Redis are reached through a firewall that resets a large ClientHello', async () => {
  const toRedis = createTlsServer({ cert, key }, (client) =>
    pipeline(client, connect(redis.port, '127.0.0.1'), client, () => {}),
  );
  const host = await behindFirewall(registry.host);
  registry.provider(`${host}/acme/widget`);
  const config = {
    ...inBucket(
      'firewall',
      `https://${await behindFirewall(await listen(createHttpsServer({ cert, key }, toBucket)))}`,
    ),
    redis: { url: `rediss://${await behindFirewall(await listen(toRedis))}` },
    upstreams: { hosts: { [host]: { privateNetwork: true } } },
  };
  const { output } = await new BuiltLarder(0, { registry, config, env: s3.env }).command(['doctor'], '');
  for (const line of [`${host} +discovery`, 'bucket larder-tests +write', 'Redis +write'])
    expect(output).toMatch(new RegExp(`^ok +${line}`, 'm'));
});
