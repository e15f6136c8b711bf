/** A module keeps its checksum when a file is lost, and a block follows a module under each of its names. */
import { hash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GIT_HOST, OWN_HOST, REGISTRY, startBorders, TOKEN } from '../../support/borders.ts';
import { InProcessLarder } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { freePort } from '../../support/resources.ts';

const NEW_HOST = 'renamed.example.test';
const { registry, repositories, entries, settingsOfFirst, start } = await startBorders();
const [, module, own] = entries;
const LIMITED = { name: 'limited', token: 'token-of-a-team', addresses: [`${OWN_HOST}/open/*`] };
const settings = {
  ...settingsOfFirst(),
  access: { tokens: [{ name: 'reader', token: TOKEN }, LIMITED] },
  warm: { mirrorNames: [NEW_HOST] },
};
const first = await start(settings);

/** Requests the location of a module and then its package. Returns the checksum of each. */
async function download(larder: Larder, address: string) {
  const { headers } = await larder.get(`/registry/${address.replace('/', '/v1/modules/')}/1.0.0/download`);
  const { pathname, searchParams } = new URL(`${headers['x-terraform-get']}`);
  const { body } = await larder.get(pathname);
  return { promised: searchParams.get('checksum'), actual: `sha256:${hash('sha256', body)}` };
}

async function expectChecksum(larder: Larder, address: string): Promise<void> {
  const { promised, actual } = await download(larder, address);
  expect(promised).toBe(actual);
}

test.for([
  ['a module', module, `${REGISTRY}/mods/lossy/aws`],
  ['an own module', own, `${OWN_HOST}/open/lossy/aws`],
] as const)('the location of %s has a checksum at once, and after the loss of a file', async ([, entry, address]) => {
  entry.publish(address, 'first');
  await download(first, address);
  await expectChecksum(first, address);
  for (const file of ['1.0.0.json', '1.0.0.tar.gz.sha256']) {
    await first.stop();
    rmSync(join(first.data, 'modules', address, file));
    await first.start();
    await expectChecksum(first, address);
  }
});

test('so has the first location of a module whose package another module has brought', async () => {
  repositories.commit('acme/both.git', { 'main.tf': '' }, 'v1.0.0');
  for (const name of ['one', 'two'])
    registry.module(`${REGISTRY}/mods/${name}/aws`, { '1.0.0': `git::https://${GIT_HOST}/acme/both.git?ref=v1.0.0` });
  await download(first, `${REGISTRY}/mods/one/aws`);
  await expectChecksum(first, `${REGISTRY}/mods/two/aws`);
});

test('so has the location at a replica that has not yet heard of the package', async () => {
  const timing = { changesPollMs: 1_500, listingMs: 60_000 };
  const replica = new InProcessLarder(await freePort(), {
    registry,
    config: { ...settings, data: first.data },
    timing,
  });
  await replica.start();
  const address = `${REGISTRY}/mods/elsewhere/aws`;
  module.publish(address, 'first');
  await replica.get(`/registry/${REGISTRY}/v1/modules/mods/elsewhere/aws/1.0.0/download`);
  await download(first, address);
  await expectChecksum(first, address);
  await expectChecksum(replica, address);
});

const ca = join(inject('identity'), 'ca.pem');

test.for([
  ['the URL of the mirror', { url: first.url }],
  ['a token that is limited to the old name', { url: first.url, token: LIMITED.token }],
  ['a URL with the old name', { url: `${first.url}/registry/${OWN_HOST}` }],
  ['services with the old name', { services: { 'modules.v1': `${first.url}/registry/${OWN_HOST}/v1/modules` } }],
] as const)('a block reaches a Larder that knows own modules by their new name, with %s', async ([, upstream]) => {
  const second = await start({
    freshness: { versions: '1s' }, // also how often it asks for blocks
    upstreams: { hosts: { [NEW_HOST]: { ...upstream, ca, privateNetwork: true } } },
    modules: { hostname: 'plant.example.test', namespaces: { open: { registry: NEW_HOST, anonymous: 'read' } } },
  });
  const address = `${NEW_HOST}/open/blocked/aws`;
  const fetch = () => own.fetch(second, address).catch(String);
  expect(await fetch()).toBe('first');
  const patterns = [`${OWN_HOST}/open/blocked/aws 1.0.0`];
  await first.admin('PUT', '/blocks', { patterns, reason: 'it leaks' });
  try {
    await expect.poll(fetch, { timeout: 20_000 }).toContain(`${address} 1.0.0 is blocked: it leaks`);
  } finally {
    await first.admin('DELETE', '/blocks', { patterns });
  }
  await expect.poll(fetch, { timeout: 20_000 }).toBe('first');
});

test('the list for the new name has what that name leads to, and hides private modules', async () => {
  const patterns = [
    `${OWN_HOST}/closed/one`,
    `${OWN_HOST}/*/two`,
    'registry.opentofu.org/acme/three',
    'registry.opentofu.org/open/four', // not the own namespace
  ];
  await first.admin('PUT', '/blocks', { patterns, reason: 'it leaks' });
  const list = async (headers = {}) =>
    (await first.get(`/registry/${NEW_HOST}/blocks`, { headers })).json().blocks.map(({ pattern }) => pattern);
  expect(await list()).toEqual([`${NEW_HOST}/open/two`, `${NEW_HOST}/acme/three`]);
  expect(await list({ authorization: `Bearer ${TOKEN}` })).toEqual(
    ['closed/one', 'closed/two', 'open/two', 'acme/three'].map((path) => `${NEW_HOST}/${path}`),
  );
});

test('an export lists a block under the earlier name too, which an importer may have its copy under', async () => {
  const before = await start(settingsOfFirst());
  await before.stop();
  const renamed = await start({ ...settingsOfFirst({ hostname: NEW_HOST }), data: before.data });
  await renamed.admin('PUT', '/blocks', { patterns: [`${NEW_HOST}/open/blocked`], reason: 'it leaks' });
  const { blocks } = await renamed.admin('GET', '/files/blocks.json');
  expect(blocks.map(({ pattern }) => pattern)).toEqual([NEW_HOST, OWN_HOST].map((host) => `${host}/open/blocked`));
});
