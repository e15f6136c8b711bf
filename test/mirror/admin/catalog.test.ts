/** What the page Browse and the page of a release read: `/admin/search` and `/admin/versions` with `catalog=true`. */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Found } from '../../../src/inventory/search.ts';
import { installProvider } from '../../support/as-client.ts';
import { startInProcess } from '../../support/in-process.ts';
import { GIT_HOST, MONOREPO, READER_TOKEN, startCompanyGit } from '../../support/own-modules.ts';
import { status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const [TERRAFORM, OPENTOFU] = ['registry.terraform.io', 'registry.opentofu.org'];
const OWN = 'larder.example.test';
const SHARED_TAGS = 'shared/modules.git';
const MODULE = { 'main.tf': '' };

const { registry, repositories, git, startOwn } = await startCompanyGit(startInProcess);
const tokens = [
  { name: 'reader', token: READER_TOKEN },
  { name: 'queue', token: 'token-of-queue', addresses: [`${OWN}/infra/queue/*`] },
  { name: 'terraform', token: 'token-of-terraform', addresses: [`${TERRAFORM}/*`] },
];
const larder = await startOwn(
  {
    namespaces: { shared: { repository: `${GIT_HOST}/${SHARED_TAGS}`, directory: '{system}/{name}' } },
    access: { tokens },
    cooldown: { patterns: [{ address: `${OWN}/infra/young/*`, age: '7d' }] },
    upstreams: { hosts: { 'registry.example.test': { credentials: { token: 'token-of-registry' } } } },
  },
  OWN,
  { timing: { allReplicasMs: 0, listingMs: 0, incompleteMs: 200 } },
);

const request = (path: string, name: string) =>
  larder.get(`/admin/${path}`, { headers: name ? { authorization: `Bearer token-of-${name}` } : {} });
const read = async (path: string, name = 'reader') => (await request(path, name)).json();
/** Waits for the tags, because a search waits only briefly for them. */
const search = async (query: string, name?: string): Promise<Found[]> => {
  await expect.poll(async () => (await read(`search?catalog=true&${query}`, name)).warnings).toEqual([]);
  return (await read(`search?catalog=true&${query}`, name)).items;
};
const find = async (query: string, name?: string) => (await search(query, name)).map(({ address }) => address);

beforeAll(async () => {
  repositories.commit(MONOREPO, { 'modules/queue/main.tf': '', 'modules/young/main.tf': '' }, 'modules/queue/v1.0.0');
  for (const tag of [
    'modules/queue/v1.1.0',
    'modules/queue/v2.0.0-rc.1',
    'modules/young/v1.0.0',
    'modules/typo/v1.0.0',
  ])
    git(MONOREPO, ['tag', tag]);
  const files = { 'aws/SqlServer/main.tf': '', 'google/dns/main.tofu': '', 'docs/images/a.txt': '' };
  repositories.commit(SHARED_TAGS, files, 'v3.0.0');

  registry.provider(`${TERRAFORM}/acme/cloud`, { versions: ['1.0.0', '1.1.0', '1.2.0', '1.3.0', '2.0.0-rc1'] });
  registry.provider(`${OPENTOFU}/acme/cloud`, { versions: ['0.9.0', '1.0.0', '1.1.0', '1.2.0'] });
  for (const address of [`${TERRAFORM}/acme/alone`, 'registry.example.test/acme/cloud']) registry.provider(address);
  const downloads = [
    [`${TERRAFORM}/acme/cloud`, '1.0.0'],
    [`${OPENTOFU}/acme/cloud`, '1.0.0'],
    [`${OPENTOFU}/acme/cloud`, '1.1.0'],
    [`${TERRAFORM}/acme/alone`, '1.0.0'],
    [`${TERRAFORM}/acme/alone`, '1.0.0'],
    ['registry.example.test/acme/cloud', '1.0.0'],
  ];
  for (const [address, version] of downloads) await installProvider(larder, address, version);
  await larder.stored(5);
});

async function block(...patterns: string[]): Promise<void> {
  await larder.admin('PUT', '/blocks', { patterns, reason: 'it is broken' });
  atEnd(() => larder.admin('DELETE', '/blocks', { patterns }));
}

describe('own modules', () => {
  test('a client that may not read them finds none, and makes Larder fetch no repository', async () => {
    for (const name of ['', 'terraform']) expect(await find('kind=module', name)).toEqual([]);
    expect(registry.count(GIT_HOST)).toBe(0);
  });

  test('those of a monorepo are found by their tags or directories, before any request names them', async () => {
    expect(await search('kind=module')).toMatchObject([
      { address: `${OWN}/infra/queue/aws`, isOwn: true, versions: 0, latest: { version: '1.1.0' } },
      { address: `${OWN}/infra/young/aws` },
      { address: `${OWN}/shared/dns/google`, latest: { version: '3.0.0' } },
      { address: `${OWN}/shared/sqlserver/aws` },
    ]);
    expect(await find('', 'queue')).toEqual([`${OWN}/infra/queue/aws`]);
  });

  test('the search of 0.4 still lists only what is cached', async () => {
    expect((await read('search?kind=module')).items).toEqual([]);
    expect(Object.keys((await read('search?query=alone')).items[0]).join()).toBe(
      'kind,address,newest,versions,bytes,usedAt',
    );
  });

  test('a version that the cooldown holds back is marked', async () => {
    const withheld = { isBlocked: false, reason: expect.stringContaining('held back until') };
    await expect.poll(() => search('query=young')).toMatchObject([{ latest: { version: '1.0.0', withheld } }]);
  });

  test('a new module in a monorepo is found after a refresh, and is gone with its last tag', async () => {
    repositories.commit(MONOREPO, { 'modules/labels/main.tf': '' }, 'modules/labels/v0.1.0');
    await larder.admin('POST', '/refresh');
    expect(await find('query=labels')).toEqual([`${OWN}/infra/labels/aws`]);
    git(MONOREPO, ['tag', '--delete', 'modules/labels/v0.1.0']);
    await larder.admin('POST', '/refresh');
    await expect.poll(() => read('search?catalog=true&query=labels')).toMatchObject({ total: 0, items: [] });
  });

  test('a module in a new repository is found after its webhook, and links to its commit', async () => {
    const [address, path] = [`${OWN}/platform/cache/aws`, 'platform/terraform-aws-cache'];
    const commit = repositories.commit(`${path}.git`, MODULE, 'v1.0.0');
    const event = { ref: 'refs/tags/v1.0.0', repository: { clone_url: `https://${GIT_HOST}/${path}.git` } };
    await larder.admin('POST', '/refresh', event);
    await expect.poll(() => find('query=cache')).toEqual([address]);
    const release = await read(`release?address=${address}&version=1.0.0`);
    expect(release).toMatchObject({ repository: `https://${GIT_HOST}/${path}`, commit });
  });

  test('a reader is told that modules may be missing when a record is damaged, but not which', async () => {
    const file = join(larder.data, 'state/own-modules/platform/damaged/aws.json');
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, '{');
    const { warnings } = await read('search?catalog=true&query=damaged');
    rmSync(file);
    expect(warnings).toContain('Own modules may be missing: a stored record cannot be read');
    expect(warnings.join()).not.toContain('damaged');
  });

  test('while the git host fails, the last modules stay, and only an operator is told the reason', async () => {
    registry.on(` ${GIT_HOST}/shared/`, status(500));
    await larder.admin('POST', '/refresh').catch(() => {}); // it reports the same failure
    const path = 'search?catalog=true&query=dns';
    await expect.poll(async () => (await larder.admin('GET', `/${path}`)).warnings.join()).toContain('shared/modules');
    expect(await read(path)).toMatchObject({
      items: [{ address: `${OWN}/shared/dns/google` }],
      warnings: [
        'New modules of the namespace shared may be missing: the tags of its repository could not be read yet',
      ],
    });
  });

  test('a sealed mirror lists no module that it cannot serve', async () => {
    await larder.admin('PUT', '/seal', { sealed: true });
    atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
    expect(await find('kind=module')).toEqual([]);
  });
});

describe('the list', () => {
  test('has one row for both public registries, and another one for a private namesake', async () => {
    expect(await search('query=cloud')).toMatchObject([
      {
        address: `${OPENTOFU}/acme/cloud`,
        alsoAt: [`${TERRAFORM}/acme/cloud`],
        versions: 2,
        downloads: 3,
        isOwn: false,
      },
      { address: 'registry.example.test/acme/cloud', downloads: 1, isOwn: true },
    ]);
    expect(await find('own=true&kind=provider')).toEqual(['registry.example.test/acme/cloud']);
  });

  test('counts only the registries that the client may read', async () => {
    const [row] = await search('query=cloud', 'terraform');
    expect(row).toMatchObject({ address: `${TERRAFORM}/acme/cloud`, downloads: 1, latest: { version: '1.0.0' } });
    expect(row).not.toHaveProperty('alsoAt');
  });

  test.for([
    ['downloads', [`${OPENTOFU}/acme/cloud`, `${TERRAFORM}/acme/alone`, 'registry.example.test/acme/cloud']],
    ['updatedAt', ['registry.example.test/acme/cloud', `${TERRAFORM}/acme/alone`, `${OPENTOFU}/acme/cloud`]],
  ])('is sorted by %s', async ([sort, expected]) => {
    expect(await find(`kind=provider&sort=${sort}&order=descending`)).toEqual(expected);
  });

  test('marks a blocked version', async () => {
    await block('*/acme/alone 1.0.0');
    expect(await search('query=alone')).toMatchObject([{ latest: { withheld: { isBlocked: true } } }]);
  });
});

describe('the page of a release', () => {
  const open = (address: string, name?: string) => read(`versions?catalog=true&address=${address}`, name);

  test('has the versions of both registries, and opens on the newest one that is offered', async () => {
    await block('*/acme/cloud 1.3.0', `${OPENTOFU}/acme/cloud 1.2.0`);
    const { items, ...page } = await open(`${OPENTOFU}/acme/cloud`);
    const [terraform, opentofu] = [TERRAFORM, OPENTOFU].map((host) => ({ address: `${host}/acme/cloud` }));
    const withheld = { isBlocked: true };
    expect(items).toMatchObject([
      { version: '2.0.0-rc1', registries: [terraform] },
      { version: '1.3.0', withheld },
      { version: '1.2.0', registries: [terraform, { ...opentofu, withheld }] },
      { version: '1.1.0', stored: { platforms: ['linux_amd64'] }, registries: [opentofu, terraform] },
      { version: '1.0.0' },
      { version: '0.9.0', registries: [opentofu] },
    ]);
    expect(items[2]).not.toHaveProperty('withheld');
    expect(page).toMatchObject({ selected: { version: '1.1.0' }, warnings: [] });
  });

  test('opens on a release that is not cached, and names the newest cached one', async () => {
    const page = await open(`${OPENTOFU}/acme/cloud`);
    expect(page).toMatchObject({ selected: { version: '1.3.0' }, newestCached: '1.1.0' });
  });

  test('opens under the address of a registry that does not have the name', async () => {
    expect(await open(`${OPENTOFU}/acme/alone`)).toMatchObject({
      addresses: [`${TERRAFORM}/acme/alone`],
      warnings: [],
    });
    expect((await request(`versions?catalog=true&address=${OPENTOFU}/acme/none`, 'reader')).status).toBe(404);
  });

  test('leaves out a registry that the client may not read, and a private namesake', async () => {
    expect((await open(`${TERRAFORM}/acme/cloud`, 'terraform')).addresses).toEqual([`${TERRAFORM}/acme/cloud`]);
    expect((await request(`versions?catalog=true&address=${OPENTOFU}/acme/cloud`, 'terraform')).status).toBe(403);
    expect((await open('registry.example.test/acme/cloud')).addresses).toEqual(['registry.example.test/acme/cloud']);
  });

  test('says so when the other registry fails', async () => {
    const address = `${registry.provider(`${TERRAFORM}/acme/half`)}`;
    registry.on(`${OPENTOFU}/v1/providers/acme/half`, status(403));
    const warnings = [expect.stringContaining(`The versions at ${OPENTOFU} could not be listed`)];
    expect(await open(address)).toMatchObject({ selected: { version: '1.0.0' }, warnings });
  });
});
