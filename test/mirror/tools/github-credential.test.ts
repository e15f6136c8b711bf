import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { installModule } from '../../support/as-client.ts';
import { movedTo } from '../../support/git-host.ts';
import { GITHUB_TOKEN, GitHub } from '../../support/github.ts';
import { APP_ID, LimitedGitHub } from '../../support/github-limits.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const [PUBLIC, PRIVATE] = ['registry.terraform.io', 'registry.example.test'];
const SECRET = 'https://github.com/private/net.git';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const api = new GitHub(registry);
const github = new LimitedGitHub(registry);
const { repositories } = github;
const commit = repositories.commit('private/net.git', { 'main.tf': '# confidential' });
repositories.commit(
  'acme/open.git',
  { 'main.tf': '# for all', large: repositories.pointer('large'), '.gitattributes': 'large filter=lfs\n' },
  'v1',
);
repositories.commit('acme/super.git', { sub: `submodule ${SECRET} ${commit}` });
registry.on('/acme/moved.git', movedTo(SECRET));
registry.on('/acme/renamed.git', movedTo('https://github.com/acme/open.git'));
api.private.add('private/deployer');
for (const tool of ['acme/deployer', 'private/deployer']) await api.tool(tool, '1.0.0', { platforms: ['linux_amd64'] });

const app = { id: APP_ID, keyFile: github.keyFile };
const start = (config: object) => startInProcess({ registry, env: { SSL_CERT_FILE: ca }, config });
const tools = { releases: ['acme/*', 'private/*'] };
const withApp = await start({ github: { app }, git: { 'github.com': {} }, tools });

let published = 0;
/** Publishes a module with this source, and returns its main.tf. Sources differ by their ref, so no package is shared. */
async function install(larder: Larder, source = 'https://github.com/acme/open.git', host = PUBLIC): Promise<string> {
  const address = registry.module(`${host}/acme/m${++published}/aws`, { '1.0.0': `git::${source}` });
  const { files } = await installModule(larder, address, '1.0.0');
  return files['main.tf'] ?? files['sub/main.tf'];
}

const listRefs = (larder: Larder, path: string) =>
  larder.get(`/git/github.com/${path}.git/info/refs?service=git-upload-pack`);
const listReleases = (larder: Larder, path: string) => larder.get(`/tools/api.github.com/repos/${path}/releases`);
const listLogins = (part: string, since: number) =>
  registry.requests.slice(since).filter(({ path, authorization }) => path.includes(part) && authorization);
const findCheck = async (larder: Larder, name: string) =>
  (await larder.admin('POST', '/doctor')).checks.find((check) => check.subject === 'GitHub' && check.name === name);

function change(changes: Partial<LimitedGitHub>): void {
  const before = Object.fromEntries(Object.keys(changes).map((key) => [key, github[key]]));
  Object.assign(github, changes);
  atEnd(() => Object.assign(github, before));
}

describe('without a credential', async () => {
  const larder = await start({});

  test.for(['401', 'error packet'] as const)('the error for the limit by %s names the setting', async (limit) => {
    change({ limit });
    await expect(install(larder)).rejects.toThrow(
      /^502 .*limits git without credentials.*set github\.token or github\.app/,
    );
    expect((await larder.command(['status'])).output).toMatch(/^github\.com \(git\) .*set github\.token/m);
  });

  test('doctor warns of the limit', async () => {
    expect(await findCheck(larder, 'limit for git')).toMatchObject({
      verdict: 'warning',
      detail: expect.stringContaining('set github.token'),
    });
  });
});

describe('an App', () => {
  test('gets a public module with its Git LFS files, also after a rename', async () => {
    expect(await install(withApp, 'https://github.com/acme/renamed.git')).toBe('# for all');
  });

  test('gets a new token when GitHub refuses the old one, for git and for the API', async () => {
    await install(withApp);
    const { size } = github.tokens;
    github.expireTokens();
    expect((await listRefs(withApp, 'acme/open')).status).toBe(200);
    expect(github.tokens.size).toBe(size + 1);
    github.expireTokens();
    expect((await listReleases(withApp, 'acme/deployer')).status).toBe(200);
    expect(github.tokens.size).toBe(size + 2);
  });

  test.for([
    ['directly', SECRET],
    ['by its ssh address', 'git@github.com:private/net.git'],
    ['as a submodule', 'https://github.com/acme/super.git'],
    ['behind a redirect', 'https://github.com/acme/moved.git'],
  ])('opens no private repository that a module of a public registry names %s', async ([, source]) => {
    const { length } = registry.requests;
    await expect(install(withApp, source)).rejects.toThrow(/^502 .*UPSTREAM_REFUSED/);
    expect(listLogins('/private/', length)).toEqual([]);
  });

  test.for(['private/net', 'acme/moved'])('does not let clients clone %s', async (path) => {
    const { length } = registry.requests;
    const { status, body } = await listRefs(withApp, path);
    expect(status).toBe(502);
    expect(`${body}`).toContain('github.app opens private repositories only with git.github.com.private');
    expect(listLogins('/private/', length)).toEqual([]);
  });

  test('does not let clients have a Git LFS file of a private repository', async () => {
    const { length } = registry.requests;
    const [, oid] = /sha256:(\w+)/.exec(repositories.pointer('secret')) ?? [];
    const { status } = await withApp.get('/git/github.com/private/net.git/info/lfs/objects/batch', {
      method: 'POST',
      headers: { 'content-type': 'application/vnd.git-lfs+json' },
      body: JSON.stringify({ operation: 'download', objects: [{ oid, size: 6 }] }),
    });
    expect(status).toBe(502);
    expect(listLogins('/private/', length)).toEqual([]);
  });

  test('does not show the releases of a private repository that only a wildcard lists', async () => {
    expect((await listReleases(withApp, 'private/deployer')).status).toBe(404);
  });

  test('is named by doctor, with what is left of its limit', async () => {
    expect((await findCheck(withApp, 'rate limit')).detail).toMatch(
      /^github\.app is accepted, and 5000 of 5000 requests/,
    );
  });

  test('appears in no log', () => {
    for (const token of github.tokens.keys()) expect(withApp.output()).not.toContain(token);
  });
});

test('with git.github.com.private, private registries get private repositories, and nobody else does', async () => {
  const larder = await start({ github: { app }, git: { 'github.com': { private: true } } });
  expect(await install(larder, SECRET, PRIVATE)).toBe('# confidential');
  await expect(install(larder, SECRET)).rejects.toThrow('only if git.github.com.registries names it');
  expect((await listRefs(larder, 'private/net')).status).toBe(404);
});

test('what an IP allow list refuses with the token is asked for without it, unless it is private', async () => {
  change({ limit: 'none', allowLists: new Set(['acme', 'private']) });
  const releases = ['acme/*', { repository: 'private/deployer', private: true }];
  const access = { tokens: [{ name: 'reader', token: 'token-of-reader' }] };
  const larder = await start({ github: { token: GITHUB_TOKEN }, tools: { releases }, access });
  expect(await install(larder)).toBe('# for all');
  expect((await listReleases(larder, 'acme/deployer')).status).toBe(200);
  const headers = { authorization: 'Bearer token-of-reader' };
  const refused = await larder.get('/tools/api.github.com/repos/private/deployer/releases', { headers });
  expect(refused.json()).toMatchObject({ code: 'UPSTREAM_REFUSED', hint: expect.stringContaining('IP address') });
});

test('a wrong credential costs no public module, and the error under the limit says what is wrong with it', async () => {
  const larder = await start({ github: { app: { ...app, id: 7 } } });
  await expect(install(larder)).rejects.toThrow(/limits git without credentials.*check github\.app\.id/);
  change({ limit: 'none' });
  expect(await install(larder)).toBe('# for all');
});

test('the credential does not go to a mirror that is asked in place of GitHub', async () => {
  const url = 'https://outer.example.test';
  const larder = await start({
    github: { token: GITHUB_TOKEN },
    git: { 'github.com': { url: `${url}/git/github.com` } },
    tools: { ...tools, github: { url } },
  });
  expect((await listRefs(larder, 'acme/open')).status).toBe(404);
  expect((await listReleases(larder, 'acme/deployer')).status).toBe(404);
  const asked = registry.requests.filter(({ host }) => host === 'outer.example.test');
  expect(new Set(asked.map(({ authorization }) => authorization))).toEqual(new Set([undefined]));
});

test('credentials that are added during the limit delete nothing that is stored', async () => {
  change({ limit: 'none' });
  const before = await start({});
  await install(before);
  const stored = `${PUBLIC}/acme/m${published}/aws`;
  await before.stored(1);
  await before.stop();
  github.limit = '401';
  const readPending = () => JSON.parse(readFileSync(join(before.data, 'state/private-packages.json'), 'utf8')).pending;
  for (const [token, pending] of [
    ['expired', 1],
    [GITHUB_TOKEN, 0],
  ] as const) {
    const after = await start({ data: before.data, git: { 'github.com': { token } } });
    expect((await installModule(after, stored, '1.0.0')).files['main.tf']).toBe('# for all');
    await expect.poll(readPending).toHaveLength(pending);
    expect(after.output()).not.toContain('was removed');
    await after.stop();
  }
});
