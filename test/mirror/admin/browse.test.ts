import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readKey } from 'openpgp';
import { beforeAll, expect, inject, test } from 'vitest';
import type { Versions } from '../../../src/inventory/browse.ts';
import type { Found } from '../../../src/inventory/search.ts';
import { installModule, installProvider } from '../../support/as-client.ts';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const HOST = 'registry.terraform.io';
const [NET, SECRET, HIDDEN] = [`${HOST}/acme/net/aws`, `${HOST}/vault/widget`, `${HOST}/vault/net/aws`];
const FORWARDED = 'registry.example.test/acme/inner';
const VERSIONS = ['5.31.0', '5.100.0', '5.9.0', '6.0.0-rc1'];

const registry = await startRegistry();
const tokens = [
  { name: 'team', token: 'token-of-team', roles: ['read'], addresses: [`${HOST}/acme/*`] },
  { name: 'ci', token: 'token-of-ci', roles: ['read'] },
];
const config = {
  access: { anonymous: 'none', tokens },
  cooldown: '7d',
  freshness: { versions: '1s' },
  upstreams: { hosts: { 'registry.example.test': { credentials: { forward: true } } } },
};
const larder = await startReplica({ registry, config });
const WIDGET = `${HOST}/acme/widget`;

const get = (path: string, name = 'team') =>
  larder.get(path, { headers: { authorization: `Bearer token-of-${name}` } });
const ask = async (path: string, name?: string) => (await get(`/admin${path}`, name)).json();
const search = async (query: string, name?: string): Promise<string[]> =>
  (await ask(`/search?${query}`, name)).items.map(({ address }: Found) => address);
const archiveOf = (address: string, version: string): string =>
  `/providers/${address}/terraform-provider-${address.split('/')[2]}_${version}_linux_amd64.zip`;

beforeAll(async () => {
  registry.provider(WIDGET, { versions: VERSIONS });
  registry.provider(SECRET, { size: 10_000 });
  registry.provider(FORWARDED);
  const files = {
    'README.md': '# Outer',
    'a.bin': randomBytes(700_000),
    'main.tf': '',
    'net/Readme.md': '# Net',
    'net/main.tf': '',
    'z.bin': randomBytes(700_000),
  };
  const source = registry.serve('https://files.example.test/net.zip', zip(files));
  const bare = registry.serve('https://files.example.test/bare.zip', zip({ 'main.tf': '' }));
  registry.module(NET, { '1.0.0': `${source}//net`, '2.0.0': source });
  registry.module(HIDDEN, { '1.0.0': bare });
  registry.on('registry.example.test/v1/', (req, res, next) =>
    req.headers.authorization === 'Bearer token-of-registry' ? next() : res.writeHead(401).end(),
  );
  await installProvider(larder, WIDGET, '5.100.0', 'token-of-ci');
  await installProvider(larder, SECRET, '1.0.0', 'token-of-ci');
  for (const module of [NET, HIDDEN]) await installModule(larder, module, '1.0.0', 'token-of-ci');
  await get(archiveOf(WIDGET, '5.31.0'));
  await get(archiveOf(FORWARDED, '1.0.0'), 'registry');
  await larder.stored(6);
});

test('a search finds words, sorts and pages', async () => {
  expect(await search('query=WIDG', 'ci')).toEqual([WIDGET, SECRET]);
  expect(await search('query=net+acme', 'ci')).toEqual([NET]);
  expect(await search('query=terraform', 'ci')).toEqual([]);
  expect(await search(`query=${HOST}/vault&kind=module`, 'ci')).toEqual([HIDDEN]);
  expect(await search('kind=provider&sort=bytes&order=descending', 'ci')).toEqual([SECRET, WIDGET]);
  expect(await ask('/search?offset=1&limit=1', 'ci')).toMatchObject({
    total: 4,
    items: [{ address: WIDGET, newest: '5.100.0', versions: 2 }],
  });
  expect((await get('/admin/search?limit=-1')).status).toBe(400);
});

test('a limited token finds nothing outside its addresses', async () => {
  expect(await search('')).toEqual([NET, WIDGET]);
  expect(await ask('/search?query=vault')).toMatchObject({ total: 0 });
  const others = [SECRET, HIDDEN, `${HOST}/Vault/net/aws`, `${HOST}/vault/absent`, FORWARDED];
  const pages = others.flatMap((address) =>
    ['versions', 'release'].map((page) => `${page}?address=${address}&version=1.0.0`),
  );
  for (const path of [...pages, 'usage', 'failures']) {
    expect((await get(`/admin/${path}`)).status, path).toBe(403);
    expect((await larder.get(`/admin/${path}`)).status, path).toBe(401);
  }
  expect((await larder.get('/admin/search')).status).toBe(401);
});

test('what a registry shows only to its own tokens stays hidden from readers', async () => {
  expect(await search('query=inner', 'ci')).toEqual([]);
  for (const page of ['versions', 'release']) {
    expect((await get(`/admin/${page}?address=${FORWARDED}&version=1.0.0`, 'ci')).status).toBe(401);
  }
  expect((await larder.admin('GET', `/versions?address=${FORWARDED}`)).total).toBe(1);
});

test('versions are in version order, and say what is stored, held back and blocked', async () => {
  const patterns = [`${WIDGET} 5.31.0`, NET];
  await larder.admin('PUT', '/blocks', { patterns, reason: 'deletes volumes' });
  atEnd(() => larder.admin('DELETE', '/blocks', { patterns }));
  registry.provider(WIDGET, { versions: [...VERSIONS, '6.0.0'] });
  const read = (query = ''): Promise<Versions> => ask(`/versions?address=${WIDGET}${query}`);
  await expect.poll(async () => (await read()).total).toBe(5);

  const stored = expect.objectContaining({ platforms: ['linux_amd64'] });
  const blocked = { isBlocked: true, reason: expect.stringContaining('deletes volumes') };
  expect((await read()).items).toEqual([
    { version: '6.0.0', withheld: { isBlocked: false, reason: expect.stringMatching(/held back until \d{4}-/) } },
    { version: '6.0.0-rc1' },
    { version: '5.100.0', stored },
    { version: '5.31.0', stored, withheld: blocked },
    { version: '5.9.0' },
  ]);
  expect(await read('&stored=true&offset=1')).toMatchObject({
    items: [{ version: '5.31.0' }],
    selected: { version: '5.100.0' },
  });
  expect(await ask(`/versions?address=${NET}`)).toMatchObject({ items: [{ withheld: blocked }] });
  expect((await get(`/admin/release?address=${NET}&version=1.0.0`)).status).toBe(410);
});

test('a page fetches no package, and says why it has no README', async () => {
  const before = registry.count('.zip');
  expect((await ask(`/release?address=${NET}&version=2.0.0`)).note).toContain('once this version is stored');
  expect((await ask(`/release?address=${HIDDEN}&version=1.0.0`, 'ci')).note).toContain('no README');
  expect(registry.count('.zip')).toBe(before);
});

test('a sealed mirror shows hashes, signer and README', async () => {
  await larder.admin('PUT', '/seal', { sealed: true });
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
  const before = registry.requests.length;
  const key = await readKey({ armoredKey: readFileSync(join(inject('identity'), 'key.asc'), 'utf8') });
  expect(await search('query=net')).toEqual([NET]);
  expect((await ask(`/versions?address=${WIDGET}`)).total).toBe(2);
  expect(await ask(`/release?address=${WIDGET}&version=5.100.0`)).toMatchObject({
    archives: [{ platform: 'linux_amd64', hashes: [expect.stringMatching(/^h1:/), expect.stringMatching(/^zh:/)] }],
    signer: { fingerprint: key.getFingerprint().toUpperCase(), name: 'Larder tests <tests@example.test>' },
  });
  expect((await ask(`/release?address=${NET}&version=1.0.0`)).readme).toBe('# Net');
  expect(registry.requests.length).toBe(before);
});

test('downloads and failures of all replicas add up, and outlast a replica', async () => {
  const other = await startInProcess({ registry, config: { ...config, data: larder.data } });
  const headers = { authorization: 'Bearer token-of-ci' };
  for (const method of ['GET', 'GET', 'GET', 'HEAD'])
    await other.get(archiveOf(WIDGET, '5.100.0'), { method, headers });
  registry.on('/acme/broken', status(403));
  const path = `/providers/${HOST}/acme/broken/index.json`;
  for (const replica of [larder, other]) await replica.get(`${path}?secret=1`, { headers });
  await other.stop();
  await get(archiveOf(SECRET, '1.0.0'));

  expect((await larder.admin('GET', `/usage?pattern=${WIDGET}&pattern=${NET}`)).items).toMatchObject([
    { address: WIDGET, version: '5.100.0', client: 'ci', count: 4 },
    { address: WIDGET, version: '5.31.0', client: 'team', count: 1 },
    { address: NET, version: '1.0.0', client: 'ci', count: 1 },
  ]);
  const atAll = `${WIDGET}`.replace(HOST, '*');
  expect((await larder.admin('GET', `/usage?pattern=*&address=${atAll}`)).items).toMatchObject([
    { address: WIDGET, version: '5.100.0' },
    { address: WIDGET, version: '5.31.0' },
  ]);
  expect(await larder.admin('GET', '/failures')).toMatchObject({
    failed: [{ status: 502, reason: expect.stringContaining('answered 403'), path, client: 'ci', count: 2 }],
    refused: [{ status: 403, reason: `team may not read ${SECRET}` }],
  });
});

test('the commands usage and block say who has downloaded a version', async () => {
  const usage = await larder.command(['usage', `${WIDGET} < 5.100`]);
  expect(usage.output).toMatch(
    /^\S+widget 5\.31\.0 +team +1 download +last .*\n.*30 s.*\n.*their own cache are not seen\n$/,
  );
  const block = await larder.command(['block', `${WIDGET} < 5.100`, '--reason', 'old']);
  expect(block.output).toMatch(/team +1 download.*blocked by/s);
  await expect(larder.admin('GET', '/usage?pattern=acme/widget')).rejects.toThrow('begin with the registry');
});

test('block accepts a pattern that fits nothing, and says so', async () => {
  const findNoted = async (...args: string[]) => {
    const { exitCode, output } = await larder.command(['block', ...args]);
    expect(exitCode, output).toBe(0);
    return output.match(/(?<=^larder: ).*(?= matches nothing that is cached or was downloaded)/gm);
  };
  const [stored, purged] = ['stored', 'purged'].map((name) => registry.provider(`${HOST}/acme/${name}`));
  await get(archiveOf(`${purged}`, '1.0.0'));
  await larder.command(['warm', '--provider', `${stored}`]);
  await expect.poll(() => larder.admin('GET', `/inventory?pattern=${purged}`)).toHaveLength(1);
  await larder.admin('POST', '/purge', { patterns: [`${purged}`] });

  // As a block, three parts also cover the modules of that name.
  const known = ['*/acme/stored', '*/acme/purged 1.0.0', '*/acme/net'];
  const unknown = ['*/acme/storde', '*/acme/stored 1.0.1'];
  expect(await findNoted(...known, ...unknown, '--dry-run')).toEqual(unknown);
  expect(await findNoted(...known, ...unknown, '--reason', 'old')).toEqual(unknown);
  const { blocks } = await larder.admin('GET', '/blocks');
  expect(blocks.map(({ pattern }) => pattern)).toEqual(expect.arrayContaining(unknown));
  expect(await findNoted('--remove', ...unknown)).toBeNull();
});
