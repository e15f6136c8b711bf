import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, inject, test } from 'vitest';
import { GitRepositories, movedTo } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const [PUBLIC, PRIVATE] = ['registry.terraform.io', 'registry.example.test'];
const SECRET = 'https://git.example.test/private/net.git';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ (?:github\.com|git\.example\.test)\//, repositories.serve);
registry.on('/private/', (req, res, next) =>
  req.headers.authorization === `Basic ${btoa('git:git-token')}` ? next() : res.writeHead(401).end(),
);
registry.on('/acme/moved.git', movedTo(SECRET));
registry.on('/acme/left.git', movedTo('https://github.com/acme/open.git'));
registry.on('/acme/inward.git', movedTo(`https://${registry.host}/acme/open.git`));
const commit = repositories.commit('private/net.git', { 'main.tf': '# confidential' });
repositories.commit('acme/super.git', { sub: `submodule ${SECRET} ${commit}` });
for (const name of ['open', 'deleted']) repositories.commit(`acme/${name}.git`, { 'main.tf': '# for all' });
const SOURCES = {
  direct: SECRET,
  submodule: 'https://github.com/acme/super.git',
  redirect: 'https://github.com/acme/moved.git',
  open: 'https://git.example.test/acme/open.git',
  deleted: 'https://git.example.test/acme/deleted.git',
  ssh: 'git@git.example.test:acme/open.git',
  left: 'https://git.example.test/acme/left.git',
  inward: 'https://github.com/acme/inward.git',
};
for (const [name, source] of Object.entries(SOURCES))
  for (const host of [PUBLIC, PRIVATE]) registry.module(`${host}/acme/${name}/aws`, { '1.0.0': `git::${source}` });

const hostsWith = (more = {}) => ({
  'github.com': { ca },
  'git.example.test': { ca, token: 'git-token', serve: ['acme/*'], ...more },
});
const larder = await startInProcess({ registry, config: { git: hostsWith() } });

/** Returns the text of a module's package, or of the error. */
async function download(from: Larder, host: string, name: string): Promise<string> {
  const { headers } = await from.get(`/registry/${host}/v1/modules/acme/${name}/aws/1.0.0/download`);
  const { status, body } = await from.get(new URL(`${headers['x-terraform-get']}`).pathname);
  return `${status === 200 ? gunzipSync(body) : body}`;
}

test.for(['direct', 'submodule', 'redirect'])(
  'a private repository is closed to public registries: %s',
  async (name) => {
    expect(await download(larder, PRIVATE, name)).toContain('confidential');
    const { length } = registry.requests;
    expect(await download(larder, PUBLIC, name)).toContain(
      'only if git.git.example.test.registries names it; do not add it, because anybody',
    );
    expect(registry.requests.slice(length).filter(({ authorization }) => authorization)).toEqual([]);
  },
);

test('the error for a private repository says how the user gets past the mirror', async () => {
  const { status, body } = await larder.get('/git/github.com/private/net.git/info/refs?service=git-upload-pack');
  expect(status).toBe(502);
  expect(`${body}`).toMatch(/; .* setup\.sh --direct github\.com\/private; .* larder doctor\n$/);
});

test('without credentials, an ssh address is fetched over https', async () => {
  expect(await download(larder, PUBLIC, 'ssh')).toContain('for all');
});

test('a redirect takes no token along and reaches no private address', async () => {
  expect(await download(larder, PRIVATE, 'left')).toContain('for all');
  expect(registry.requests.filter(({ host, authorization }) => host === 'github.com' && authorization)).toEqual([]);
  expect(await download(larder, PUBLIC, 'inward')).toContain('private address');
});

test('a redirect opens no repository that clients may not clone', async () => {
  const read = async (path: string) =>
    `${(await larder.get(`/git/${path}.git/info/refs?service=git-upload-pack`)).body}`;
  expect(await read('git.example.test/acme/moved')).toContain('only if git.git.example.test.serve names it');
  expect(await read('github.com/acme/inward')).toContain('private address');
});

test('a loop of redirects ends when an address comes again', async () => {
  registry.on('/acme/ping.git', movedTo('https://github.com/acme/pong.git'));
  registry.on('/acme/pong.git', movedTo('https://github.com/acme/ping.git'));
  const { status, body } = await larder.get('/git/github.com/acme/ping.git/info/refs?service=git-upload-pack');
  expect(status).toBe(502);
  expect(`${body}`).toContain('github.com/acme/ping.git redirects in a loop');
});

/** Returns a data directory with packages of a public registry that were fetched with credentials, as 0.2 did. */
async function createOldStore(...names: string[]): Promise<string> {
  const old = await startInProcess({ registry, config: { git: hostsWith({ registries: [PUBLIC] }) } });
  for (const name of names) await download(old, PUBLIC, name);
  await old.stored(names.length);
  await old.stop();
  rmSync(join(old.data, 'state/private-packages.json'));
  return old.data;
}

test('of the packages that 0.2 made with credentials, only the private ones are removed', async () => {
  const data = await createOldStore('direct', 'submodule', 'open', 'deleted');
  const state = join(data, 'state/private-packages.json');
  registry.on('/acme/deleted.git', status(401));
  registry.on('/acme/open.git', status(503));

  const upgraded = await startInProcess({ registry, config: { git: hostsWith(), data } });
  for (const name of ['submodule', 'direct'])
    expect(await download(upgraded, PUBLIC, name)).toContain('UPSTREAM_REFUSED');
  for (const name of ['open', 'deleted']) expect(await download(upgraded, PUBLIC, name)).toContain('for all');
  await expect.poll(() => upgraded.output()).toContain('not checked for private files yet');
  expect(JSON.parse(readFileSync(state, 'utf8')).pending).toEqual([`modules/${PUBLIC}/acme/open/aws/1.0.0.tar.gz`]);
});

test('a private package of 0.2 does not count as checked while its git host sends login pages', async () => {
  const data = await createOldStore('direct');
  let isGatewayFailing = true;
  registry.on('/private/net.git/info/refs', (_req, res, next) => (isGatewayFailing ? res.end('<html>') : next()));

  const upgraded = await startInProcess({ registry, config: { git: hostsWith(), data } });
  await expect.poll(() => upgraded.output()).toContain('not checked for private files yet');
  isGatewayFailing = false;
  await upgraded.restart();
  expect(await download(upgraded, PUBLIC, 'direct')).toContain('UPSTREAM_REFUSED');
});

test('one login page does not hide the private submodule in a package of 0.2', async () => {
  const data = await createOldStore('submodule');
  registry.on('/acme/super.git/info/refs', (_req, res) => res.end('<html>'), 1);

  const upgraded = await startInProcess({ registry, config: { git: hostsWith(), data } });
  expect(await download(upgraded, PUBLIC, 'submodule')).toContain('UPSTREAM_REFUSED');
});

test('a host that is listed with the port 443 gets its token, under the same rules', async () => {
  const git = { 'git.example.test:443': { ca, token: 'git-token' } };
  const withPort = await startInProcess({ registry, config: { git } });
  expect(await download(withPort, PRIVATE, 'direct')).toContain('confidential');
  expect(await download(withPort, PUBLIC, 'direct')).toContain('only if git.git.example.test.registries names it');
});
