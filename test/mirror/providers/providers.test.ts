import { createHash } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { dayPattern } from '../../support/dates.ts';
import { gaps, warm } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { type Handler, type PublishedProvider, startRegistry, status, wrongBit } from '../../support/registry.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const larder = await startInProcess({
  registry,
  config: {
    upstreams: {
      hosts: {
        'moved.example.test': { ca },
        'empty.example.test': { ca },
        'untrusted.example.test': {},
        'strict.example.test': { ca, signatures: 'require' },
      },
    },
  },
});
/** Asks its registries again each time, holds new versions back, and has nothing of one publisher. */
const careful = await startInProcess({
  registry,
  config: {
    cooldown: '1d',
    freshness: { versions: '1ms', packages: '1ms', absent: '1ms' },
    upstreams: { hosts: { 'registry.terraform.io': { exclude: ['excluded/*'] } } },
  },
});

const mirror = (provider: unknown, file: string) => `/providers/${provider}/${file}`;
const door = (provider: unknown, file: string) => `/registry/${`${provider}`.replace('/', '/v1/providers/')}/${file}`;

/** Asks for more than the answer of the last second. */
const anew = { headers: { 'if-none-match': '"another"' } };

/** Sends what `change` makes of a text. */
function amended(change: (text: string) => string): Handler {
  return (_req, _res, next) =>
    next((body, res) => {
      const changed = Buffer.from(change(`${body}`));
      res.setHeader('content-length', changed.length);
      return [changed];
    });
}

/** Changes fields of a provider's package documents. */
function amendPackages(provider: PublishedProvider, change: (document: Record<string, string>) => object): void {
  const documents = new RegExp(`${provider}/.*/download/`.replace('/', '/v1/providers/'));
  const merge = (document: Record<string, string>) => ({ ...document, ...change(document) });
  registry.on(
    documents,
    amended((text) => JSON.stringify(merge(JSON.parse(text)))),
  );
}

async function expectServed(provider: PublishedProvider, version = '1.0.0', published = version): Promise<void> {
  for (const platform of ['linux_amd64', 'darwin_arm64']) {
    const { bytes, sha256 } = provider.archive(published, platform);
    const { archives } = (await larder.get(mirror(provider, `${version}.json`))).json();
    expect(archives[platform].hashes).toContain(`zh:${sha256}`);
    const atMirror = await larder.get(new URL(archives[platform].url, larder.url + mirror(provider, 'x')).pathname);
    expect(atMirror.body.equals(bytes)).toBe(true);
    const found = (await larder.get(door(provider, `${version}/download/${platform.replace('_', '/')}`))).json();
    const read = async (url: string) => {
      expect(url).toContain(`${larder.url}/`); // some clients cannot join relative ones
      return (await larder.get(url.replace(larder.url, ''))).body;
    };
    expect(found).toMatchObject({ os: platform.split('_')[0], arch: platform.split('_')[1], shasum: sha256 });
    expect(`${await read(found.shasums_url)}`).toContain(`${sha256}  ${found.filename}\n`);
    expect((await read(found.download_url)).equals(bytes)).toBe(true);
  }
}

test('lists every version in the form that clients ask for, and asks the registry in its own', async () => {
  const published = {
    '2.5.2': '2.5.2',
    'v2.6.0-alpha1': '2.6.0-alpha1',
    '1.0': '1.0.0',
    '2.3.1-RC1': '2.3.1-RC1',
    '2.3.1-rc1': '2.3.1-rc1',
    '3.0.0+b.1': '3.0.0+b.1',
  };
  const provider = registry.provider('acme/versions', { versions: [...Object.keys(published), 'latest', '1.2.3.4'] });
  const odd = '"versions":[null,{"version":null},{"version":"2.5.2","protocols":[null],"platforms":[null]},';
  registry.on(
    'acme/versions/versions',
    amended((text) => text.replace('"versions":[', odd)),
  );
  const listed = Object.values(published);
  expect(Object.keys((await larder.get(mirror(provider, 'index.json'))).json().versions)).toEqual(listed);
  const { versions } = (await larder.get(door(provider, 'versions'))).json();
  expect(versions.map(({ version }: { version: string }) => version)).toEqual(listed);
  for (const [original, version] of Object.entries(published)) await expectServed(provider, version, original);
});

test('knows a provider by its registry, whatever the case of its letters', async () => {
  const provider = registry.provider('acme/demo');
  const others = [
    registry.provider('registry.opentofu.org/acme/demo', { content: 'rebuilt' }),
    registry.provider('my_corp/demo'),
    registry.provider('my-corp/demo', { content: 'other' }),
  ];
  for (const each of [provider, ...others]) await expectServed(each);
  const asked = registry.requests.length;
  for (const address of ['Registry.Terraform.IO/AcMe/Demo', 'registry.terraform.io:443/acme/%64emo'])
    expect((await larder.get(mirror(address, 'index.json'))).json()).toEqual({ versions: { '1.0.0': {} } });
  expect(registry.requests).toHaveLength(asked);
});

test('finds a registry by its discovery document and files by relative URLs, and follows redirects at every step', async () => {
  const provider = registry.provider('moved.example.test/acme/demo');
  registry.serve('https://moved.example.test/.well-known/terraform.json', {
    'support.v1': 'mailto:help@example.test',
    'providers.v1': 'https://api.example.test/p',
  });
  registry.on('api.example.test/p/', (req, _res, next) => {
    const [, file] = /\/files(.*)/.exec(req.url ?? '') ?? [];
    req.headers.host = file ? 'files.example.test' : 'moved.example.test';
    req.url = file ?? req.url?.replace('/p/', '/v1/providers/');
    next();
  });
  const makeRelative = amended((text) => text.replaceAll('https://files.example.test', 'files'));
  registry.on(/api.example.test.*download\/\w+\/\w+\?/, makeRelative);
  const redirected: string[] = [];
  registry.on(/ (moved|api)\.example\.test[^?]*$/, (req, res) => {
    const code = [301, 302, 303, 307, 308][redirected.length % 5] ?? 0;
    redirected.push(basename(req.url ?? ''));
    res.writeHead(code, { location: `${req.url}?again` }).end();
  });
  await expectServed(provider);
  const { name } = provider.archive();
  const steps = ['terraform.json', 'versions', 'amd64', name.replace('linux_amd64.zip', 'SHA256SUMS'), name];
  expect(redirected).toEqual(expect.arrayContaining(steps));
});

const keepName = (name: string) => name;
const rename = (name: string) => name.replaceAll('linux_amd64', 'linux_x86_64').replace('darwin_arm64', 'mac');
const addV = (name: string) => name.replaceAll('_1.0.0_', '_v1.0.0_');
const key = { ascii_armor: readFileSync(join(inject('identity'), 'key.asc'), 'utf8') };
test.for<[what: string, fields: object, rename: (name: string) => string]>([
  ['no keys', { signing_keys: {} }, keepName],
  ['null for keys', { signing_keys: { gpg_public_keys: null } }, keepName],
  ['an empty list of keys', { signing_keys: { gpg_public_keys: [] } }, keepName],
  ['a key without text', { signing_keys: { gpg_public_keys: [key, null, { ascii_armor: null }] } }, keepName],
  ['nonsense about protocols', { protocols: ['1; mode=block\r\n', null] }, keepName],
  ['archives whose names do not tell the platform', { signing_keys: null }, rename],
  ['archives whose names have a v before the version', { signing_keys: null }, addV],
])('serves all platforms of a provider with %s', async ([what, fields, change]) => {
  const provider = registry.provider(`odd/${what.replaceAll(' ', '-')}`);
  amendPackages(provider, ({ filename = '' }) => ({ ...fields, filename: change(filename) }));
  if (change !== keepName) registry.on(new RegExp(`${provider}.*SHA256SUMS$`), amended(change));
  await expectServed(provider);
  expect(Object.keys((await larder.get(mirror(provider, '1.0.0.json'))).json().archives)).toHaveLength(4);
});

/** Gets another platform of a provider whose package for the first one is answered like this. */
async function expectOthers(what: string, answer: Handler): Promise<void> {
  const provider = registry.provider(`partly/${what}`);
  registry.on(`${provider}/1.0.0/download/linux/amd64`.replace('/', '/v1/providers/'), answer);
  const { bytes, name } = provider.archive('1.0.0', 'darwin_arm64');
  expect((await larder.get(mirror(provider, '1.0.0.json'))).json().archives).toHaveProperty('darwin_arm64');
  expect((await larder.get(mirror(provider, name))).body).toEqual(bytes);
}

test('one platform that is refused or described by nonsense does not take the others with it', async () => {
  await expectOthers('refused', status(403));
  await expectOthers('nonsense', (_req, res) => res.end('{"filename":1}'));
});

test('tells the hashes of all platforms without an archive, and those of Go once it has the archive', async () => {
  const provider = registry.provider('hashes/unknown');
  const known = registry.provider('hashes/known');
  const wrong = registry.provider('hashes/wrong');
  const h1 = `h1:${'A'.repeat(43)}=`;
  const packages = (zh = '') => ({ packages: { linux_amd64: { hashes: [`zh:${zh}`, h1], package_size: 1 } } });
  amendPackages(known, ({ shasum }) => packages(shasum));
  amendPackages(wrong, () => packages('00'.repeat(32)));
  const hashes = async (each: PublishedProvider) => {
    const { archives } = (await larder.get(mirror(each, '1.0.0.json'), anew)).json();
    return Object.entries(archives).map(([platform, archive]) => [platform, (archive as { hashes: string[] }).hashes]);
  };
  const platforms = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];
  const cold = platforms.map((platform) => [platform, [`zh:${provider.archive('1.0.0', platform).sha256}`]]);
  expect(await hashes(provider)).toEqual(cold);
  expect((await hashes(known))[0]).toEqual(['linux_amd64', [`zh:${known.archive().sha256}`, h1]]);
  const { packages: passedOn } = (await larder.get(door(known, '1.0.0/download/linux/amd64'))).json();
  expect(passedOn).toEqual(packages(known.archive().sha256).packages);
  expect((await hashes(wrong))[0]).toEqual(['linux_amd64', [`zh:${wrong.archive().sha256}`]]);
  expect(registry.count(/hashes.(?:unknown|wrong).*\.zip$/)).toBe(0);
  expect(registry.count(/hashes.unknown.*SHA256SUMS$/)).toBe(1);

  await larder.get(mirror(provider, provider.archive().name));
  const own = ['linux_amd64', [`zh:${provider.archive().sha256}`, expect.stringMatching(/^h1:.{43}=$/)]];
  await expect.poll(() => hashes(provider)).toEqual([own, ...cold.slice(1)]);

  const noZip = registry.provider('hashes/none', { platforms: ['linux_amd64'] });
  const download_url = registry.serve('https://files.example.test/none.zip', Buffer.from('no zip'));
  const shasum = createHash('sha256').update('no zip').digest('hex');
  amendPackages(noZip, () => ({ download_url, shasum, shasums_url: null, signing_keys: null }));
  const path = mirror(noZip, noZip.archive().name);
  expect(`${(await larder.get(path)).body}`).toBe('no zip');
  await expect.poll(() => larder.output()).toContain('is no zip archive');
  const needs = { providers: [`${noZip}`], platforms: ['linux_amd64'] };
  expect((await warm(larder, needs)).items).toMatchObject([
    { state: 'failed', reason: expect.stringContaining('is no zip archive') },
  ]);
  expect((await gaps(larder, needs)).missing).toHaveLength(1);
  expect(await hashes(noZip)).toEqual([['linux_amd64', [`zh:${shasum}`]]]);
});

test('sends archives unchanged, whole or in part, and only when they are needed', async () => {
  const provider = registry.provider('acme/parts', { size: 100_000 });
  const { name, bytes, sha256 } = provider.archive();
  const etag = `"${sha256}"`;
  const get = (headers: Record<string, string>, method = 'GET') =>
    larder.get(mirror(provider, name), { method, headers });
  const cold = await get({}, 'HEAD');
  expect(cold).toMatchObject({ status: 200, headers: { etag } });
  expect(cold.headers).not.toHaveProperty('content-length'); // clients keep an empty file when it is 0
  expect((await get({ 'if-none-match': etag })).status).toBe(304);
  expect(registry.count(name)).toBe(0);

  const range = 'bytes=100-199';
  const cases: [headers: Record<string, string>, status: number, body: Buffer][] = [
    [{ 'accept-encoding': 'gzip' }, 200, bytes],
    [{ 'accept-encoding': 'gzip', range }, 206, bytes.subarray(100, 200)],
    [{ range: 'bytes=100000-' }, 206, bytes.subarray(100_000)],
    [{ range: 'bytes=-5' }, 206, bytes.subarray(-5)],
    [{ range: 'bytes=900000-' }, 416, Buffer.alloc(0)],
    [{ range, 'if-range': etag }, 206, bytes.subarray(100, 200)],
    [{ range, 'if-range': '"of another file"' }, 200, bytes],
    [{ 'if-none-match': etag }, 304, Buffer.alloc(0)],
  ];
  for (const [headers, code, body] of cases) {
    const answer = await get(headers);
    expect(answer.status).toEqual(code);
    expect(answer.body.equals(body)).toBe(true);
    expect(answer.headers).not.toHaveProperty('content-encoding');
    if (code < 300) expect(answer.headers['content-length']).toBe(`${body.length}`);
    const start = bytes.indexOf(body);
    const part = `bytes ${start}-${start + body.length - 1}/${bytes.length}`;
    if (code === 206) expect(answer.headers['content-range']).toBe(part);
  }
  const stored = { 'content-length': `${bytes.length}`, 'content-type': 'application/zip' };
  await expect.poll(async () => (await get({}, 'HEAD')).headers).toMatchObject(stored);
  expect(registry.count(name)).toBe(1);
});

test('documents can be asked for again at no cost, on a connection that stays open', async () => {
  const path = mirror(registry.provider('acme/documents'), 'index.json');
  const first = await larder.get(path, { headers: { connection: 'keep-alive' } });
  expect(first.headers).toMatchObject({ 'content-type': 'application/json', 'keep-alive': 'timeout=120' });
  const again = await larder.get(path, { headers: { 'if-none-match': `${first.headers.etag}` } });
  expect(again.status).toBe(304);
  expect(again.body.length).toBe(0);
  const head = await larder.get(path, { method: 'HEAD' });
  expect(head.status).toBe(200);
  expect(head.headers['content-length']).toEqual(`${first.body.length}`);
  expect(head.body.length).toBe(0);
});

test('asks a registry in the same way for every client', async () => {
  const provider = registry.provider('acme/variants');
  const asked: unknown[] = [];
  registry.on('acme/variants', ({ headers }, _res, next) => next(void asked.push(headers)));
  const headers = { 'x-terraform-version': '0.12.10', 'user-agent': 'Terraform/0.12.10', cookie: 'a=b' };
  await larder.get(mirror(provider, '1.0.0.json'), { headers });
  registry.module('acme/variants/aws', { '1.0.0': 'https://files.example.test/variants.zip' });
  await larder.get(`/registry/${host}/v1/modules/acme/variants/aws/1.0.0/download`, { headers });
  expect(asked.length).toBeGreaterThan(0);
  expect(JSON.stringify(asked)).not.toMatch(/0\.12\.10|a=b/);
});

async function expectError(path: string, code: number, message: RegExp): Promise<void> {
  const answer = await larder.get(path);
  expect(answer.status).toEqual(code);
  expect(answer.headers['content-type']).toContain('application/json');
  const { errors, hint } = answer.json();
  expect(`${errors[0]}; ${hint}`).toMatch(message);
}

const host = 'registry.terraform.io';
test.for<[path: string, status: number, message: RegExp]>([
  ['/providers/hashicorp/aws/index.json', 404, /serves \/providers\/HOSTNAME\/NAMESPACE/],
  ['/providers/providers/hashicorp/aws/index.json', 404, /providers is not mirrored here/],
  [`/providers/%20${host}/acme/demo/index.json`, 400, /not a valid hostname/],
  [`/providers/${host}/..%2F..%2Fetc/demo/index.json`, 400, /not a valid namespace/],
  [`/providers/${host}/acme/demo/latest.json`, 400, /not a version/],
  [`/providers/${host}/acme/demo/other.zip`, 404, /not an archive/],
  [`/providers/${host}/acme/none/index.json`, 404, /registry.terraform.io answered 404/],
  [`/registry/${host}/v1/providers/acme/none/versions`, 404, /registry.terraform.io answered 404/],
  ['/providers/empty.example.test/acme/demo/index.json', 502, /is no registry/],
  ['/providers/untrusted.example.test/acme/demo/index.json', 502, /untrusted.example.test cannot.*set ca/],
])('a request for %s gets %i and a reason', ([path, code, message]) => expectError(path, code, message));

test.for<[what: string, answer: Handler, file: string, status: number, message: RegExp]>([
  ['versions', status(410), 'index.json', 404, /answered 410/],
  ['versions', status(401), 'index.json', 502, /answered 401.*no credentials were sent: set credentials of registry/],
  ['download', amended((text) => text.replace('name":"', 'name":"https://')), '1.0.0.json', 502, /not list https:/],
  ['SHA256SUMS', status(404), '1.0.0.json', 502, /did not answer with SHA256SUMS/],
  ['sig', wrongBit, '1.0.0.json', 502, /the signature of registry.terraform.io.* is not valid/],
  ['zip', status(404), 'terraform-provider-demo_1.0.0_linux_amd64.zip', 404, /files.example.test answered 404/],
])('when a registry has trouble with %s, a client gets a reason', async ([what, handler, file, code, message]) => {
  const provider = registry.provider(`trouble${registry.requests.length}/demo`);
  registry.on(new RegExp(`${provider}.*${what}`.replace('/', '/.*')), handler);
  await expectError(mirror(provider, file), code, message);
});

test('stores one archive, however often its registry signs the address anew', async () => {
  const provider = registry.provider('acme/signed');
  const { name, bytes } = provider.archive();
  const address = registry.serve('https://files.example.test/a//signed.zip', bytes);
  let signature = 0;
  amendPackages(provider, () => ({ download_url: `${address}?X-Amz-Signature=${++signature}` }));
  const stored = () => existsSync(join(careful.data, mirror(provider, name)));
  expect((await careful.get(mirror(provider, name))).body).toEqual(bytes);
  await expect.poll(stored).toBe(true);
  await careful.get(mirror(provider, '1.0.0.json'), anew);
  expect((await careful.get(door(provider, `1.0.0/${name}`))).body).toEqual(bytes);
  expect(signature).toBeGreaterThan(1);
  expect(registry.count('signed.zip')).toBe(1);
});

test('refuses what is not signed when its registry signs everything', async () => {
  const provider = registry.provider('strict.example.test/acme/demo');
  amendPackages(provider, () => ({ signing_keys: {} }));
  await expectError(mirror(provider, '1.0.0.json'), 502, /not signed/);
});

test('tells clients to wait when a registry says so, but not for longer than they should', async () => {
  registry.on('api.example.test', status(429, { 'retry-after': '3600' }));
  const { status: code, headers } = await larder.get(mirror('moved.example.test/acme/busy', 'index.json'));
  expect(code).toBe(503);
  expect(headers['retry-after']).toBe('5');
});

test('a version that is published again keeps its first bytes in every protocol, and the log says so', async () => {
  const first = registry.provider('acme/again');
  const { name, bytes, sha256 } = first.archive();
  expect((await careful.get(mirror(first, name))).body.equals(bytes)).toBe(true);
  registry.provider('acme/again', { content: 'other' });
  const hashes = async () => (await careful.get(mirror(first, '1.0.0.json'), anew)).json().archives.linux_amd64.hashes;
  expect(await hashes()).toContain(`zh:${sha256}`);
  expect((await careful.get(door(first, '1.0.0/download/linux/amd64'))).json().shasum).toBe(sha256);
  expect(`${(await careful.get(door(first, '1.0.0/SHA256SUMS'))).body}`).toContain(sha256);
  for (const path of [mirror(first, name), door(first, `1.0.0/${name}`)])
    expect((await careful.get(path)).body.equals(bytes)).toBe(true);
  const other = await careful.get(mirror(first, first.archive('1.0.0', 'darwin_arm64').name));
  expect(other.status).toBe(502);
  expect(other.json().code).toBe('INTEGRITY');
  expect(careful.output()).toMatch(/published again.*acme\/again/);

  await expect.poll(() => existsSync(join(careful.data, `providers/${first}/${name}.h1`))).toBe(true);
  registry.provider('acme/again', { versions: ['2.0.0'] }); // 1.0.0 has been withdrawn
  const { versions } = (await careful.get(mirror(first, 'index.json'), anew)).json();
  expect(versions).toHaveProperty(['1.0.0']);
  expect(await hashes()).toContain(`zh:${sha256}`);
});

test('an archive that somebody else has put into the store is verified before it is served', async () => {
  const provider = registry.provider('acme/copied');
  const { name, bytes } = provider.archive();
  const read = async () => (await larder.get(mirror(provider, name))).body;
  await read();
  const stored = join(larder.data, 'providers', `${provider}`, name);
  await expect.poll(() => existsSync(`${stored}.h1`)).toBe(true);
  rmSync(`${stored}.h1`);
  writeFileSync(stored, 'something else');
  expect(await read()).toEqual(bytes);
});

test('with a cooldown all protocols hold a new version back until it is old enough', async () => {
  const publish = (...versions: string[]) => {
    const location = 'https://files.example.test/new.zip';
    registry.module('acme/new/aws', Object.fromEntries(versions.map((version) => [version, location])));
    return registry.provider('acme/new', { versions });
  };
  const module = `/registry/${host}/v1/modules/acme/new/aws`;
  const read = async (path: string) => (await careful.get(path, anew)).json();
  const names = (versions: { version: string }[]) => versions.map(({ version }) => version);
  const offered = async () => [
    Object.keys((await read(mirror(provider, 'index.json'))).versions),
    names((await read(door(provider, 'versions'))).versions),
    names((await read(`${module}/versions`)).modules[0].versions),
  ];
  let provider = publish('1.0.0');
  await offered();
  provider = publish('1.0.0', '1.1.0');
  const { name } = provider.archive('1.1.0');
  expect(await offered()).toEqual([['1.0.0'], ['1.0.0'], ['1.0.0']]);
  expect((await careful.get(mirror(provider, '1.1.0.json'))).json()).toEqual({ archives: {} });
  for (const path of [
    mirror(provider, name),
    door(provider, '1.1.0/download/linux/amd64'),
    door(provider, `1.1.0/${name}`),
    `${module}/1.1.0/download`,
  ]) {
    const answer = await careful.get(path);
    expect(answer.status).toBe(404);
    expect(answer.json().errors[0]).toMatch(new RegExp(`held back until ${dayPattern(1)}`));
  }
  for (const address of [`providers/${provider}`, `modules/${host}/acme/new/aws`]) {
    const record = join(careful.data, address, 'first-seen.json');
    const seen = JSON.parse(readFileSync(record, 'utf8'));
    writeFileSync(record, JSON.stringify({ ...seen, '1.1.0': seen['1.1.0'] - 86_400_000 }));
  }
  const both = ['1.0.0', '1.1.0'];
  await expect.poll(offered, { timeout: 15_000, interval: 250 }).toEqual([both, both, both]);
  expect((await careful.get(mirror(provider, name))).status).toBe(200);
});

test('what is excluded is served in no protocol', async () => {
  const provider = registry.provider('excluded/demo');
  const { name } = provider.archive();
  registry.module('excluded/net/aws', { '1.0.0': 'https://files.example.test/net.zip' });
  const module = `/registry/${host}/v1/modules/excluded/net/aws`;
  for (const path of [
    ...['index.json', name].map((file) => mirror(provider, file)),
    ...['versions', '1.0.0/download/linux/amd64', '1.0.0/SHA256SUMS', `1.0.0/${name}`].map((file) =>
      door(provider, file),
    ),
    ...['versions', '1.0.0/download', '1.0.0/package.tar.gz'].map((file) => `${module}/${file}`),
  ]) {
    const answer = await careful.get(path);
    expect(answer.status, path).toBe(404);
    expect(answer.json().code, path).toBe('NOT_ALLOWED');
  }
  expect((await careful.get(mirror(provider, '1.0.0.json'))).json()).toEqual({ archives: {} });
  expect(registry.count('excluded/')).toBe(0);
});
