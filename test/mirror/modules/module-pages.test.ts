import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test, vi } from 'vitest';
import { FILES } from '../../support/documented-module.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const HOST = 'registry.terraform.io';
const [NET, SECRET] = [`${HOST}/acme/net/aws`, `${HOST}/vault/keys/aws`];
const TWIN = 'registry.opentofu.org/acme/net/aws';

const registry = await startRegistry();
const tokens = [
  { name: 'team', token: 'token-of-team', roles: ['read'], addresses: ['*/acme/*'] },
  { name: 'ci', token: 'token-of-ci', roles: ['read'] },
];
const larder = await startInProcess({ registry, config: { access: { anonymous: 'none', tokens } } });
const INDEX = join(larder.data, 'catalog/descriptions.json');

const headersOf = (name: string) => ({ authorization: `Bearer token-of-${name}`, 'content-type': 'application/json' });
const get = (path: string, name = 'team') => larder.get(`/admin/${path}`, { headers: headersOf(name) });
const ask = async (path: string, name?: string) => (await get(path, name)).json();
const contentsOf = (directory = '') => ask(`contents?address=${NET}&version=1.0.0&directory=${directory}`);
const fetchVersion = (address: string, version: string, name = 'team') =>
  larder.get('/admin/contents', {
    method: 'POST',
    headers: headersOf(name),
    body: JSON.stringify({ address, version }),
  });

/** Searches until all descriptions are read. */
async function search(query: string, name = 'team') {
  const path = `search?descriptions=true&${query}`;
  await vi.waitUntil(async () => (await ask(path, name)).undescribed === 0, 30_000);
  return (await ask(path, name)).items;
}

beforeAll(async () => {
  const source = `${registry.serve('https://files.example.test/net.zip', zip(FILES))}//net`;
  const asOnWindows = Buffer.from('\ufeff# Keys\r\n\r\nRotates the keys of project Bluebird.', 'utf16le');
  const keys = zip({ 'README.md': asOnWindows, 'main.tf': '' });
  const versions = { '1.0.0': source, '1.10.0': source, '2.1.0-rc1': source };
  registry.module(NET, versions, { '1.0.0': new Date('2021-03-04T05:06:07Z') });
  registry.module(TWIN, { '1.0.0': source });
  registry.module(SECRET, { '1.0.0': registry.serve('https://files.example.test/keys.zip', keys) });
  for (const address of [NET, TWIN, SECRET]) expect((await fetchVersion(address, '1.0.0', 'ci')).status).toBe(200);
});

test('a module in a directory of its package has its inputs, outputs, submodules and examples', async () => {
  expect(await contentsOf()).toMatchObject({
    inputs: ['anything', 'name', 'peer', 'zones', 'tags'].map((name) => ({ name, required: name !== 'tags' })),
    outputs: [{ name: 'id', description: 'Of the net' }],
    readme: FILES['net/README.md'],
    submodules: ['modules/2nd', 'modules/broken', 'modules/tofu'],
    examples: ['examples/simple'],
    problems: [],
  });
  expect((await contentsOf('examples/simple')).files).toEqual([
    { name: 'main.tf', text: FILES['net/examples/simple/main.tf'] },
  ]);
  expect(await contentsOf('modules/tofu')).toMatchObject({ client: 'opentofu', inputs: [{ name: 'only' }] });
  expect((await contentsOf('modules/broken')).problems).toMatchObject([{ file: 'modules/broken/main.tf', line: 2 }]);
  for (const directory of ['..', 'modules/none', 'modules/images'])
    expect((await contentsOf(directory)).code, directory).toBe('NOT_FOUND');
});

test('a page fetches nothing, and a reader can fetch only what it may download', async () => {
  const before = registry.count('.zip');
  expect((await ask(`contents?address=${NET}&version=1.10.0`)).errors).toEqual([`${NET} 1.10.0 is not stored`]);
  expect((await fetchVersion(SECRET, '1.0.0')).status).toBe(403);
  for (const page of ['contents', 'dates']) {
    expect((await get(`${page}?address=${SECRET}&version=1.0.0`)).status).toBe(403);
    expect((await larder.get(`/admin/${page}?address=${NET}&version=1.0.0`)).status).toBe(401);
  }
  expect((await get(`contents?address=${HOST}/acme/widget&version=1.0.0`)).status).toBe(400);
  expect(registry.count('.zip')).toBe(before);
});

test('a version whose source cannot be mirrored says so, and cannot be fetched', async () => {
  const address = registry.module('acme/far/aws', { '1.0.0': 's3::https://s3.example.test/bucket/far.zip' });
  const passing = await startInProcess({ registry, config: { modules: { unsupported: 'pass' } } });
  expect(await passing.admin('GET', `/release?address=${address}&version=1.0.0`)).toMatchObject({ isElsewhere: true });
  await expect(passing.admin('POST', '/contents', { address, version: '1.0.0' })).rejects.toThrow('cannot be stored');
});

test('a search covers descriptions and merges names only when it is asked to', async () => {
  expect(await search('query=subnets+acme&merge=true')).toMatchObject([
    { address: TWIN, alsoAt: [NET], description: 'Creates subnets in three zones.' },
  ]);
  expect((await ask('search?query=subnets')).total).toBe(0);
  expect(JSON.stringify(await ask('search?query=net'))).not.toMatch(/describ|descript|alsoAt/);
});

test('nobody finds a description of what they may not download', async () => {
  expect(await search('query=bluebird', 'ci')).toMatchObject([{ address: SECRET }]);
  expect(await search('query=bluebird')).toEqual([]);
  const patterns = [`${SECRET} 1.0.0`];
  await larder.admin('PUT', '/blocks', { patterns, reason: 'leaks' });
  atEnd(() => larder.admin('DELETE', '/blocks', { patterns }));
  expect(await search('query=bluebird', 'ci')).toEqual([]);
  expect((await get(`contents?address=${SECRET}&version=1.0.0`, 'ci')).status).toBe(410);
});

test('versions have a filter and dates', async () => {
  const filter = async (text: string) => (await ask(`versions?address=${NET}&filter=${text}`)).items;
  expect(await filter('v1.1')).toEqual([{ version: '1.10.0' }]);
  expect(await filter('RC')).toEqual([{ version: '2.1.0-rc1' }]);
  expect((await ask(`dates?address=${NET}`)).dates['1.0.0']).toBe('2021-03-04T05:06:07.000Z');

  const undated = registry.module('acme/undated/aws', { '1.0.0': 'https://files.example.test/net.zip' });
  registry.on('/v2/modules/acme/undated', status(403));
  expect(await ask(`dates?address=${undated}`)).toEqual({ dates: {}, problem: expect.stringContaining('403') });
});

test('a sealed mirror has the pages, and asks nobody for dates', async () => {
  await larder.admin('PUT', '/seal', { sealed: true });
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
  const before = registry.requests.length;
  expect((await ask(`contents?address=${TWIN}&version=1.0.0`)).inputs).toHaveLength(5);
  expect(await ask(`dates?address=${TWIN}`)).toEqual({ dates: {}, problem: expect.stringContaining('sealed') });
  expect((await fetchVersion(NET, '1.10.0')).json().code).toBe('SEALED');
  expect(registry.requests.length).toBe(before);
});

// Last, because a server that a test has started ends with that test.
test('descriptions outlast a restart, count as no use, and go with a purge', async () => {
  const hash = join(larder.data, `modules/${SECRET}/1.0.0.tar.gz.sha256`);
  const usedAt = statSync(hash).mtimeMs;
  await larder.stop();
  writeFileSync(INDEX, 'damaged');
  await larder.start();
  await search('');
  expect(statSync(hash).mtimeMs).toBe(usedAt);

  await larder.stop();
  writeFileSync(INDEX, readFileSync(INDEX, 'utf8').replace('Bluebird', 'Indexed'));
  await larder.start();
  expect(await search('query=indexed', 'ci')).toMatchObject([{ address: SECRET }]);
  await larder.admin('POST', '/purge', { patterns: [SECRET] });
  await expect.poll(() => readFileSync(INDEX, 'utf8')).not.toContain('Indexed');
});
