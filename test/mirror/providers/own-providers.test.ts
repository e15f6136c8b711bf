import { hash, randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { createMessage, generateKey, sign } from 'openpgp';
import { describe, expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { readPublication } from '../../../src/kinds/providers/own/read-publication.ts';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { AUDIENCE, publishIssuer } from '../../support/oidc.ts';
import { writeRelease } from '../../support/own-providers.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const ACME = 'terraform.local/acme';
const PLATFORMS = ['darwin_arm64', 'linux_amd64'];
const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const issuer = await publishIssuer(registry, 'https://ci.example.test');
const rules = [
  { claims: { project: 'acme/*' }, name: '{project}' },
  { claims: { project: 'acme/job' }, roles: ['publish'], addresses: [`${ACME}/job`] },
];
const config = {
  modules: { hostname: 'larder.example.test' },
  providers: { namespaces: { platform: { anonymous: 'read' }, [ACME]: {}, 'registry.terraform.io/shadow': {} } },
  access: {
    tokens: [
      { name: 'reader', token: 'of-a-reader' },
      { name: 'pipeline', token: 'of-a-pipeline', roles: ['publish'], addresses: [`${ACME}/configured`] },
    ],
    issuers: [{ issuer: issuer.issuer, audience: AUDIENCE, ca, rules }],
  },
};
const audit = join(temporaryDirectory(), 'audit.log');
const larder = await startReplica({ registry, config: { ...config, log: { audit }, limits: { disk: '1MB' } } });
const replica = await startInProcess({ registry, config: { ...config, data: larder.data } });

const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
const asReader = bearer('of-a-reader');
const publish = (directory: string, ...options: string[]) => larder.command(['publish', ACME, directory, ...options]);
const listFiles = (type: string): string[] => {
  const directory = join(larder.data, 'own-providers', ACME, type);
  return existsSync(directory) ? readdirSync(directory) : [];
};
const listVersions = async (type: string) => larder.get(`/providers/${ACME}/${type}/index.json`, asReader);
const packageOf = async (type: string) =>
  (await larder.get(`/registry/terraform.local/v1/providers/acme/${type}/1.0.0/download/linux/amd64`, asReader)).json();

/** Returns the request that the command sends. */
async function requestFor(directory: string, change = {}) {
  const { publication, files } = await readPublication(ACME, [directory]);
  const json = Buffer.from(JSON.stringify({ ...publication, ...change }));
  const body = Buffer.concat([json, ...files.map((file) => readFileSync(file))]);
  return { path: `/admin/publish?jsonBytes=${json.length}`, method: 'PUT', body, ...bearer(LARDER_ADMIN_TOKEN) };
}

describe('publishing', () => {
  test("takes GoReleaser's output, names the other files, and never changes the version", async () => {
    const { directory, checksums } = writeRelease('widget', { platforms: PLATFORMS, hasChecksums: true });
    for (const name of ['artifacts.json', 'config.yaml', 'metadata.json', 'notes.txt'])
      writeFileSync(join(directory, name), '{}');
    mkdirSync(join(directory, 'terraform-provider-widget_linux_amd64_v1'));
    const row = (outcome: string) => `${ACME}/widget 1.0.0  ${outcome}  darwin_arm64 linux_amd64\n`;
    const note = `larder: ${directory}/notes.txt is left out\n`;
    expect(await publish(directory, '--dry-run')).toEqual({ exitCode: 0, output: row('would be published') + note });
    expect((await listVersions('widget')).status).toBe(404);
    expect(await publish(directory)).toEqual({ exitCode: 0, output: row('published') + note });
    expect((await listVersions('widget')).json()).toEqual({ versions: { '1.0.0': {} } });
    const document = await packageOf('widget');
    expect((await larder.get(new URL(document.shasums_url).pathname)).body).toEqual(readFileSync(checksums));

    expect(await publish(directory)).toEqual({ exitCode: 0, output: row('already published') + note });
    for (const [options, words] of [
      [{ platforms: PLATFORMS, content: 'later' }, 'already published with other bytes for darwin_arm64'],
      [{ platforms: [...PLATFORMS, 'linux_arm64'] }, 'already published without linux_arm64'],
    ] as const) {
      const other = writeRelease('widget', options).directory;
      const refusal = await publish(other);
      expect(refusal).toEqual({ exitCode: 2, output: expect.stringContaining(words) });
      expect(await publish(other, '--dry-run')).toEqual(refusal);
    }
    expect(await packageOf('widget')).toMatchObject({ shasum: document.shasum, signing_keys: document.signing_keys });

    await publish(writeRelease('widget', { version: '1.1.0' }).directory);
    expect(Object.keys((await listVersions('widget')).json().versions)).toEqual(['1.0.0', '1.1.0']);
  });

  test("verifies and serves the publisher's signature, and takes no private key", async () => {
    const { directory, checksums } = writeRelease('signed', { hasChecksums: true });
    const [own, foreign] = await Promise.all(
      [1, 2].map(() => generateKey({ userIDs: [{ name: 'Acme' }], format: 'object' })),
    );
    const message = await createMessage({ binary: readFileSync(checksums) });
    const signature = await sign({ message, signingKeys: own.privateKey, detached: true, format: 'binary' });
    const key = join(temporaryDirectory(), 'key.asc');
    const publishWith = async (armored: string) => {
      writeFileSync(key, armored);
      return (await publish(directory, '--key', key)).output;
    };
    expect(await publishWith(own.publicKey.armor())).toContain('--key needs');
    writeFileSync(`${checksums}.sig`, signature);
    expect(await publishWith(own.privateKey.armor())).toContain('must hold only a public key');
    expect(await publishWith(foreign.publicKey.armor())).toMatch(/the signature of .* is not valid/);
    expect(await publishWith(own.publicKey.armor())).toBe(`${ACME}/signed 1.0.0  published  linux_amd64\n`);
    const { signing_keys, shasums_signature_url } = await packageOf('signed');
    expect(signing_keys.gpg_public_keys).toEqual([{ ascii_armor: own.publicKey.armor() }]);
    expect((await larder.get(new URL(shasums_signature_url).pathname)).body).toEqual(Buffer.from(signature));
  });

  test('serves SHA256SUMS in the form that the CLIs read, however it was written', async () => {
    const { directory, checksums } = writeRelease('windows', { hasChecksums: true });
    const plain = readFileSync(checksums, 'utf8');
    writeFileSync(checksums, `\ufeff${plain.replace('  ', ' *./').replace('\n', '\r\n')}`, 'utf16le');
    expect(await publish(directory)).toMatchObject({ exitCode: 0 });
    expect(`${(await larder.get(new URL((await packageOf('windows')).shasums_url).pathname)).body}`).toBe(plain);
  });

  const NAME = 'terraform-provider-bad_1.0.0_linux_amd64.zip';
  const flip = (file: string) => writeFileSync(file, readFileSync(file, 'latin1').replace('first', 'fir5t'), 'latin1');
  test.for<[string, (file: string) => unknown, RegExp]>([
    ['a cut zip', (file) => truncateSync(file, 100), /amd64\.zip: it cannot be unpacked/],
    ['a changed byte', flip, /does not match its CRC/],
    [
      'a zip without its program',
      (file) => writeFileSync(file, zip({ 'terraform-provider-badge': 'x' })),
      /no program/,
    ],
    [
      'a program in a directory',
      (file) => writeFileSync(file, zip({ 'bin/terraform-provider-bad': 'x' })),
      /no program/,
    ],
    ['two versions', (file) => writeFileSync(file.replace('_1.0.0_l', '_1.1.0_l'), ''), /bad 1\.0\.0, bad 1\.1\.0/],
    [
      'a wrong checksum',
      (file) => writeFileSync(file, zip({ 'terraform-provider-bad': 'x' })),
      /SHA256SUMS gives \w{64}/,
    ],
    ['a missing platform', (file) => rmSync(file), /SHA256SUMS lists it, but it is missing/],
    ['a file past the limit', (file) => truncateSync(file, 2 ** 32 + 1), /over the limit of 4 GiB/],
  ])('refuses %s', async ([, spoil, words]) => {
    const { directory } = writeRelease('bad', { platforms: PLATFORMS, hasChecksums: true });
    spoil(join(directory, NAME));
    expect(await publish(directory)).toEqual({ exitCode: 2, output: expect.stringMatching(words) });
    expect(listFiles('bad')).toEqual([]);
  });

  test('refuses an empty directory, an unknown namespace, and what limits.disk has no room for', async () => {
    expect((await publish(temporaryDirectory())).output).toContain('has no file named like');
    const { directory } = writeRelease('large', { platforms: PLATFORMS, content: randomBytes(600_000) });
    expect((await larder.command(['publish', 'hashicorp', directory])).output).toContain('is no namespace that');
    expect((await larder.command(['publish', `${ACME}/large`, directory])).output).toContain(`write only ${ACME},`);
    const misnamed = join(temporaryDirectory(), 'terraform-provider-large_1.0.0_Linux_x86_64.zip');
    writeFileSync(misnamed, '');
    expect((await publish(join(misnamed, '..'))).output).toContain(`rename ${misnamed}`);
    const refusal = { exitCode: 2, output: expect.stringContaining('limits.disk leaves no room') };
    expect([await publish(directory, '--dry-run'), await publish(directory)]).toEqual([refusal, refusal]);
    expect(listFiles('large')).toEqual([]);
  });

  test('refuses a body that differs from what it announces', async () => {
    const sent = await requestFor(writeRelease('short').directory);
    const response = await larder.get(sent.path, { ...sent, body: sent.body.subarray(0, -1) });
    expect(response.json().errors[0]).toContain('did not arrive with its SHA-256');
    const unsigned = await requestFor(writeRelease('short').directory, { shasums: 'other' });
    expect((await larder.get(unsigned.path, unsigned)).json().errors[0]).toContain('is not valid');
    expect(listFiles('short')).toEqual([]);
  });

  test('leaves nothing of a command that is killed, and clears what a killed server has left', async () => {
    const { directory, zips } = writeRelease('killed', { platforms: PLATFORMS });
    const { path, body, ...options } = await requestFor(directory);
    const countPartial = () => readdirSync(join(larder.data, 'partial')).length;
    const sent = request(larder.url + path, { ...options, ca: readFileSync(ca) }).on('error', () => {});
    sent.write(body.subarray(0, -10));
    await expect.poll(countPartial).toBeGreaterThanOrEqual(2);
    sent.destroy();
    await expect.poll(countPartial).toBe(0);
    expect(listFiles('killed')).toEqual([]);

    const stored = join(larder.data, 'own-providers', ACME, 'killed');
    mkdirSync(stored, { recursive: true });
    for (const [name, bytes] of Object.entries(zips)) writeFileSync(join(stored, name), bytes);
    expect(await publish(writeRelease('killed', { content: 'later' }).directory)).toMatchObject({ exitCode: 0 });
    expect(listFiles('killed').join()).not.toContain('darwin');
  });

  test('lets one of two publications at two replicas win with all its archives', async () => {
    const releases = ['one', 'other'].map((content) => writeRelease('race', { platforms: PLATFORMS, content }));
    const requests = await Promise.all(releases.map(({ directory }) => requestFor(directory)));
    const responses = await Promise.all(
      [larder, replica].map((at, index) => at.get(requests[index].path, requests[index])),
    );
    expect(responses.map(({ status }) => status).sort()).toEqual([200, 400]);
    const { zips } = releases[responses.findIndex(({ status }) => status === 200)];
    for (const at of [larder, replica]) {
      for (const [name, bytes] of Object.entries(zips))
        await expect.poll(async () => (await at.get(`/providers/${ACME}/race/${name}`, asReader)).body).toEqual(bytes);
    }
  });
});

describe('the role publish', () => {
  const publishAs = (token: string, type: string) =>
    replica.command(['publish', 'acme', writeRelease(type).directory], larder.url, { LARDER_TOKEN: token });
  const createToken = async () =>
    (await larder.command(['create-token', 'issued', '--publish', '--address', `${ACME}/issued`])).output.split(
      '\n',
    )[0];

  test.for<[string, string, () => Promise<string>]>([
    ['configured', 'pipeline', async () => 'of-a-pipeline'],
    ['issued', 'issued', createToken],
    ['job', 'acme/job', () => issuer.sign({ project: 'acme/job' })],
  ])('of a token (%s) is limited by its addresses, and the audit log names it', async ([type, client, getToken]) => {
    const token = await getToken();
    expect((await publishAs(token, 'foreign')).output).toContain(`${client} may not publish ${ACME}/foreign`);
    expect(await publishAs(token, type)).toMatchObject({ exitCode: 0 });
    const sha256 = { linux_amd64: hash('sha256', Object.values(writeRelease(type).zips)[0]) };
    const readAudit = () =>
      readFileSync(audit, 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
    const line = { event: 'changed', client, provider: `${ACME}/${type}`, version: '1.0.0', isNew: true, sha256 };
    await expect.poll(readAudit).toContainEqual(expect.objectContaining(line));
  });

  test('is not held by readers and job tokens, and is in no file that 0.5 reads', async () => {
    const idToken = await issuer.sign({ project: 'acme/job' });
    const exchanged = await larder.get('/setup/token', { method: 'POST', ...bearer(idToken) });
    for (const token of ['of-a-reader', exchanged.json().token])
      expect((await publishAs(token, 'job')).output).toContain('does not have the role publish');
    await createToken();
    expect(JSON.parse(readFileSync(join(larder.data, 'state/tokens.json'), 'utf8'))[0].roles).toEqual(['read']);
    expect(existsSync(join(larder.data, 'state/token-roles.json'))).toBe(false);
    expect((await larder.command(['tokens'])).output).toContain('read, publish');
  });
});

describe('a published provider', async () => {
  const { directory, zips } = writeRelease('secret', { platforms: PLATFORMS });
  const [name, bytes] = Object.entries(zips)[1];
  const file = join(larder.data, 'own-providers', ACME, 'secret', name);
  await publish(directory);
  for (const namespace of ['platform', 'shadow']) await larder.command(['publish', namespace, directory]);

  test.for([
    `/providers/${ACME}/secret/index.json`,
    `/providers/TERRAFORM.local:443/Acme/SECRET/1.0.0.json`,
    `/providers/${ACME}/secret/${name}`,
    '/providers/registry.terraform.io/shadow/secret/index.json',
    '/registry/registry.terraform.io/v1/providers/shadow/secret/versions',
    '/registry/terraform.local/v1/providers/acme/secret/1.0.0/SHA256SUMS',
    '/registry/terraform.local/dates/acme/secret',
    `/v2/providers/${ACME}/secret/tags/list`,
    `/v2/providers/${ACME}/secret/manifests/1.0.0`,
    `/admin/versions?address=${ACME}/secret`,
    `/admin/release?address=${ACME}/secret&version=1.0.0`,
  ])('needs a token at %s', async (path) => {
    expect((await larder.get(path, asReader)).status).toBe(200);
    expect((await larder.get(path)).status).toBe(401);
  });

  test('is not named to anonymous clients, nor given to a Larder that would open it', async () => {
    await larder.admin('PUT', '/blocks', { patterns: ['*/acme/secret 9.9.9'], reason: 'a test' });
    const lists = ['terraform.local', 'registry.opentofu.org'].map((host) => `/registry/${host}/blocks`);
    for (const path of [...lists, '/admin/search', '/admin/search?catalog=true']) {
      expect(`${(await larder.get(path, asReader)).body}`, path).toContain('acme/secret');
      expect(`${(await larder.get(path)).body}`, path).not.toContain('acme/secret');
    }
    const body = `provider "${ACME}/secret" {\n  version = "1.0.0"\n}\n`;
    const setup = await larder.get('/setup/providers?platform=linux_amd64', { method: 'POST', body });
    expect(`${setup.body}`).toContain('needs a token');
    const headers = { ...asReader.headers, 'user-agent': 'Larder/0.5.0' };
    expect((await larder.get(`/providers/${ACME}/secret/${name}`, { headers })).status).toBe(403);
  });

  test("is found under the mirror's hostname, and its name goes to no registry", async () => {
    const { 'providers.v1': base } = (await larder.get('/.well-known/terraform.json')).json();
    const { versions } = (await larder.get(`${new URL(base).pathname}platform/secret/versions`)).json();
    expect(versions).toMatchObject([{ version: '1.0.0' }]);
    for (const path of [
      '/providers/registry.opentofu.org/acme/secret/index.json',
      '/providers/registry.terraform.io/shadow/absent/index.json',
      '/registry/registry.terraform.io/v1/providers/Platform/secret/versions',
      '/registry/registry.terraform.io/v1/providers/shadow/secret',
      '/registry/registry.terraform.io/v2/providers?filter[namespace]=acme',
      '/v1/providers/acme/secret/versions',
      '/v1/providers/platform/secret/1.0.0',
    ])
      expect((await larder.get(path, asReader)).status, path).toBe(404);
    expect(registry.requests.filter((each) => /secret|shadow|acme/.test(JSON.stringify(each)))).toEqual([]);
    const wrong = await larder.get('/providers/registry.opentofu.org/acme/secret/index.json');
    expect(wrong.json().errors[0]).toContain(`write ${ACME}/secret`);
  });

  test('has its hostname in the set-up, and leaves status and doctor calm', async () => {
    const { registries, otherServices, hasPrivateModules } = (await larder.get('/connect.json')).json();
    expect([registries.includes('terraform.local'), otherServices['terraform.local'], hasPrivateModules]).toEqual([
      true,
      {},
      true,
    ]);
    expect((await larder.admin('GET', '/status')).warnings).toEqual([]);
    const { checks } = await larder.admin('POST', '/doctor', { targets: [`${ACME}/secret`] });
    expect(checks.filter((check) => JSON.stringify(check).includes('terraform.local'))).toMatchObject([
      { subject: `${ACME}/secret`, verdict: 'not checked' },
    ]);
  });

  test('is refused alike by an import and its dry run, where it would be open or would change', async () => {
    const exported = join(temporaryDirectory(), 'export');
    expect(await larder.command(['export', exported, `${ACME}/secret`])).toMatchObject({ exitCode: 0 });
    const startWith = (anonymous: string) =>
      startInProcess({ registry, config: { providers: { namespaces: { [ACME]: { anonymous } } } } });
    const [open, narrow] = await Promise.all(['read', 'none'].map(startWith));
    await narrow.command(['publish', ACME, writeRelease('secret').directory]);
    for (const [importer, words] of [
      [open, 'is private, but its namespace here is not'],
      [narrow, 'already published without darwin_arm64'],
    ] as const) {
      const refusal = { exitCode: 1, output: expect.stringContaining(words) };
      expect(await importer.command(['import', exported, '--dry-run'])).toEqual(refusal);
      expect(await importer.command(['import', exported])).toEqual(refusal);
    }
  });

  test('outlasts a purge of everything and verify, and is mended by publishing it again', async () => {
    for (const options of [
      ['*'],
      [ACME],
      [`${ACME}/s*`],
      [`${ACME}/secret`, '--unused', '0s'],
      [`${ACME}/secret`, '--platform', 'linux_amd64'],
    ])
      expect((await larder.command(['purge', ...options])).output).toMatch(
        /acme\/secret 1\.0\.0 +is an own provider and stays/,
      );
    expect((await larder.get(`/providers/${ACME}/secret/${name}`, asReader)).body).toEqual(bytes);

    writeFileSync(file, 'damaged');
    expect(await larder.command(['verify'])).toEqual({
      exitCode: 1,
      output: expect.stringContaining('it stays as it is'),
    });
    expect(readFileSync(file, 'utf8')).toBe('damaged');
    expect((await publish(directory)).output).toContain('already published');
    expect(await larder.command(['verify'])).toMatchObject({ exitCode: 0 });
    expect((await larder.get(`/providers/${ACME}/secret/${name}`, asReader)).body).toEqual(bytes);
  });
});

test.for<[object, string]>([
  [{ platform: {} }, 'it needs publicUrl'],
  [{ 'https://terraform.local/acme': {} }, 'write it like platform or terraform.local/acme'],
  [{ acme: { registry: 'outer.example.test' } }, 'add it to upstreams.hosts'],
  [{ [ACME]: { registry: 'outer.example.test' } }, 'so write terraform.local'],
])('the namespaces %j are refused', ([namespaces, words]) => {
  const file = join(temporaryDirectory(), 'config.yaml');
  writeFileSync(file, JSON.stringify({ providers: { namespaces } }));
  expect(() => loadConfig(file, {}, () => {})).toThrow(words);
});
