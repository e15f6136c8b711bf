import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type PublishedProvider, type Registry, startRegistry, status } from '../../support/registry.ts';

const TOKEN = 'token-of-everybody';
const login = { authorization: `Basic ${Buffer.from(`me:${TOKEN}`).toString('base64')}` };
const config = { access: { anonymous: 'none', tokens: [{ name: 'ci', token: TOKEN, roles: ['read'] }] } };
const INDEX = 'application/vnd.oci.image.index.v1+json';
const MANIFEST = 'application/vnd.oci.image.manifest.v1+json';

let registry: Registry;
let larder: Larder;
let replica: Larder;

beforeAll(async () => {
  registry = await startRegistry();
  larder = await startReplica({ registry, config });
  replica = await startInProcess({ registry, config: { ...config, data: larder.data } });
});

const repository = (provider: PublishedProvider | string) => `/v2/providers/${provider}`;
const digestOf = (bytes: Buffer) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

async function ask(mirror: Larder, path: string, method = 'GET') {
  const { status, headers, body } = await mirror.get(path, { method, headers: login });
  expect(status, `${path} ${body}`).toBe(200);
  return { headers, body };
}

/** Asks as OpenTofu's `oci_mirror` does, another replica each time. Returns the digest of the version and the archive. */
async function install(provider: PublishedProvider, tag: string, platform: string, mirrors = [larder, replica]) {
  const [os, architecture] = platform.split('_');
  const next = () => mirrors.reverse()[0] as Larder;
  const { headers } = await ask(next(), `${repository(provider)}/manifests/${tag}`, 'HEAD');
  const digest = headers['docker-content-digest'];
  const index = await ask(next(), `${repository(provider)}/manifests/${digest}`);
  expect(headers).toMatchObject({ 'content-type': INDEX, 'content-length': `${index.body.length}` });
  expect(digestOf(index.body)).toBe(digest);
  const { manifests, ...rest } = JSON.parse(`${index.body}`);
  expect(rest).toEqual({ schemaVersion: 2, mediaType: INDEX, artifactType: 'application/vnd.opentofu.provider' });
  const targets = manifests.filter((each: { platform: object }) =>
    expect.objectContaining({ os, architecture }).asymmetricMatch(each.platform),
  );
  const target = { mediaType: MANIFEST, artifactType: 'application/vnd.opentofu.provider-target' };
  expect(targets).toEqual([expect.objectContaining(target)]);
  const manifest = await ask(next(), `${repository(provider)}/manifests/${targets[0].digest}`);
  expect(manifest.headers['content-type']).toBe(MANIFEST);
  expect(digestOf(manifest.body)).toEqual(targets[0].digest);
  expect(manifest.body.length).toEqual(targets[0].size);
  const { layers, ...image } = JSON.parse(`${manifest.body}`);
  expect(image).toMatchObject({
    schemaVersion: 2,
    ...target,
    config: { digest: digestOf(Buffer.from('{}')), size: 2 },
  });
  const { body } = await ask(next(), `${repository(provider)}/blobs/${layers[0].digest}`);
  expect(layers).toEqual([{ mediaType: 'archive/zip', digest: digestOf(body), size: body.length }]);
  return { digest, body };
}

test('answers the requests of oci_mirror, at every replica, and in an outage', async () => {
  const provider = registry.provider('hashicorp/random', { versions: ['3.7.2', '1.0.0+b.1'], size: 1_000_000 });
  const tags = await ask(larder, `${repository(provider)}/tags/list`);
  expect(JSON.parse(`${tags.body}`)).toEqual({ name: `providers/${provider}`, tags: ['1.0.0_b.1', '3.7.2'] });
  const { digest, body } = await install(provider, '3.7.2', 'linux_amd64');
  expect(body.equals(provider.archive('3.7.2').bytes)).toBe(true);
  await install(provider, '1.0.0_b.1', 'windows_amd64');

  const stranger = await startInProcess({ registry, config });
  expect((await install(provider, '3.7.2', 'darwin_arm64', [stranger])).digest).toBe(digest);

  const stored = registry.provider('hashicorp/stored');
  const { name, bytes } = stored.archive();
  await ask(larder, `/providers/${stored}/${name}`);
  await larder.stored(3);
  await registry.stop();
  expect((await install(provider, '3.7.2', 'linux_amd64')).digest).toBe(digest);
  // Nobody can tell now how large its other archives are.
  expect((await install(stored, '1.0.0', 'linux_amd64')).body).toEqual(bytes);
  await registry.start();
});

test('errors say what is wrong, and 404 only that something does not exist', async () => {
  const provider = registry.provider('hashicorp/known');
  registry.provider('hashicorp/broken');
  registry.on('hashicorp/broken', status(500));
  const answers = [
    ['hashicorp/known/tags/list', {}, 401, 'UNAUTHORIZED'],
    ['hashicorp/unknown/tags/list', login, 404, 'NAME_UNKNOWN'],
    ['hashicorp/known/manifests/2.0.0', login, 404, 'NAME_UNKNOWN'],
    [`hashicorp/known/manifests/sha256:${'0'.repeat(64)}`, login, 404, 'NAME_UNKNOWN'],
    ['hashicorp/known/blobs/..%2Fx%0A', login, 404, 'NAME_UNKNOWN'],
    ['hashicorp/broken/tags/list', login, 502, 'UNKNOWN'],
  ] as const;
  for (const [path, headers, expected, code] of answers) {
    const answer = await larder.get(repository(`registry.terraform.io/${path}`), { headers });
    expect(answer.status, path).toBe(expected);
    expect(answer.json()).toEqual({ errors: [{ code, message: expect.stringMatching(/\w/) }] });
    expect(answer.headers['www-authenticate']).toBe('Basic realm="Larder"');
  }
  expect((await larder.get('/v2/')).status).toBe(401); // what `docker login` asks
  await ask(larder, '/v2/');
  await larder.admin('PUT', '/seal', { sealed: true });
  const sealed = await larder.get(`${repository(provider)}/manifests/1.0.0`, { headers: login });
  expect(sealed.status).toBe(503);
  await larder.admin('PUT', '/seal', { sealed: false });
});

test('a block covers the manifests of its version, also by their digests', async () => {
  const provider = registry.provider('hashicorp/blocked', { versions: ['1.0.0', '2.0.0'] });
  const listManifests = async (tag: string) => {
    const { body } = await ask(larder, `${repository(provider)}/manifests/${tag}`);
    return [digestOf(body), ...JSON.parse(`${body}`).manifests.map(({ digest }) => digest)];
  };
  const [allowed, blocked] = [await listManifests('1.0.0'), await listManifests('2.0.0')];
  await larder.admin('PUT', '/blocks', { patterns: [`${provider} 2.0.0`], reason: 'it is bad' });
  for (const digest of allowed) await ask(larder, `${repository(provider)}/manifests/${digest}`);
  for (const digest of blocked) {
    const { status, body } = await larder.get(`${repository(provider)}/manifests/${digest}`, { headers: login });
    expect(status).toBe(410);
    expect(`${body}`).toContain('it is bad');
  }
});

test('a digest never stands for other bytes', async () => {
  const larder = await startInProcess({ registry, config });
  const first = registry.provider('hashicorp/again');
  await ask(larder, `${repository(first)}/manifests/1.0.0`);
  await larder.admin('POST', '/purge', { patterns: [`${first}`] });
  const second = registry.provider('hashicorp/again', { content: 'other' });
  await larder.restart();
  expect((await install(second, '1.0.0', 'linux_amd64', [larder])).body).toEqual(second.archive().bytes);
  const old = await larder.get(`${repository(first)}/blobs/sha256:${first.archive().sha256}`, { headers: login });
  expect(old.status).toBe(404);
});

test('the size of a stored archive replaces a wrong one', async () => {
  const larder = await startInProcess({ registry, config });
  const provider = registry.provider('hashicorp/sized');
  const end = registry.on(/sized.*\.zip/, (_req, res) => res.setHeader('content-length', 7).end('blocked'));
  await ask(larder, `${repository(provider)}/manifests/1.0.0`);
  end();
  await ask(larder, `${repository(provider)}/blobs/sha256:${provider.archive().sha256}`);
  await larder.stored(1);
  await install(provider, '1.0.0', 'linux_amd64', [larder]);
});

test('a platform that is refused does not break the others, and the log names it', async () => {
  const provider = registry.provider('hashicorp/partial');
  registry.on(/partial.*windows_amd64\.zip/, status(403));
  await install(provider, '1.0.0', 'linux_amd64', [larder]);
  await expect.poll(() => larder.output()).toMatch(/partial 1\.0\.0 windows_amd64/);
});

test('clients are served while manifests cannot be written', async () => {
  const larder = await startInProcess({ registry, config });
  writeFileSync(join(larder.data, 'oci'), '');
  await install(registry.provider('hashicorp/full'), '1.0.0', 'linux_amd64', [larder]);
});
