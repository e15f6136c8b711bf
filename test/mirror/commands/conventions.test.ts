/** What HTTP and git clients may send: conditions, ranges, and any name that a git host allows. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const key = join(inject('identity'), 'key.asc');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
const config = {
  clis: { 'get.opentofu.org': { ca, key } },
  git: { 'git.example.test': { ca, serve: ['*'] } },
  tools: toolSettings(['acme/*']),
};
const larder = await startInProcess({ registry, config });
const provider = registry.provider('acme/widget', { platforms: ['linux_amd64'] });
const archive = `/providers/${provider}/${provider.archive().name}`;
await registry.cli('tofu', ['1.12.6']);
await new GitHub(registry).release('acme/tool', 'v1.0.0', { a: 'program' }, { checksums: 'SHA256SUMS' });
const pointer = repositories.pointer('large');
repositories.commit('acme/lfs.git', { 'main.tf': '' });

test.for([
  `/providers/${provider}/index.json`,
  archive,
  '/registry/registry.terraform.io/v1/providers/acme/widget/1.0.0/SHA256SUMS',
  '/registry/registry.terraform.io/v1/providers/acme/widget/1.0.0/SHA256SUMS.sig',
  `/v2/providers/${provider}/manifests/1.0.0`,
  '/tofu/',
  '/tofu/v1.12.6/tofu_1.12.6_SHA256SUMS',
  '/tools/github.com/acme/tool/releases/download/v1.0.0/SHA256SUMS',
  `/git/git.example.test/acme/lfs.git/info/lfs/objects/${/[\da-f]{64}/.exec(pointer)}/5`,
  '/.well-known/terraform.json',
])('%s answers conditional requests', async (path) => {
  const { status, headers } = await larder.get(path);
  expect(status).toBe(200);
  const { etag } = headers;
  const ask = async (known: string, more = {}) =>
    (await larder.get(path, { headers: { 'if-none-match': known, ...more } })).status;
  expect(await ask(`"other",\tW/${etag}`, { 'cache-control': 'no-cache' })).toBe(304);
  expect(await ask('*')).toBe(304);
  expect(await ask(`"other"`)).toBe(200);
});

test('a condition does not hide an error', async () => {
  const headers = { 'if-none-match': '*' };
  expect((await larder.get('/providers/registry.terraform.io/acme/none/index.json', { headers })).status).toBe(404);
});

test("a registry's other APIs get the condition", async () => {
  registry.on('/v1/modules/search', (req, res) =>
    res.writeHead(req.headers['if-none-match'] === '"a"' ? 304 : 200).end(),
  );
  const path = '/registry/registry.terraform.io/v1/modules/search?q=net';
  expect((await larder.get(path, { headers: { 'if-none-match': '"a"' } })).status).toBe(304);
});

test.for<[string, number, start: number]>([
  ['bytes=-10', 206, -10],
  ['bytes=-99999', 206, 0],
  ['lines=1-2', 200, 0],
  ['lines=99999-', 200, 0],
])('the range %s gives %i', async ([range, status, start]) => {
  const body = provider.archive().bytes.subarray(start);
  expect(await larder.get(archive, { headers: { range } })).toMatchObject({ status, body });
});

describe('the path of a repository', () => {
  const listRefs = (path: string) => larder.get(`/git/git.example.test/${path}/info/refs?service=git-upload-pack`);

  test('may have parentheses and letters of any script, and is one repository however it is encoded', async () => {
    const name = 'Zürich/Platform(old)/Инфраструктура и сети предприятия';
    const commit = repositories.commit(`${name}.git`, { 'main.tf': '' });
    const address = `git.example.test/${encodeURI(name).replace('(old)', '%28old%29')}`;
    for (const path of [encodeURI(name), encodeURI(name).replace('%C3%BC', '%c3%bc').replace('(', '%28')])
      expect(`${(await listRefs(`${path}.git`)).body}`).toContain(commit);
    expect(existsSync(join(larder.data, `repositories/${address}.bundle`))).toBe(true);

    const directory = temporaryDirectory();
    expect(await larder.command(['export', directory, 'git.example.test/zürich'])).toMatchObject({ exitCode: 0 });
    await larder.admin('POST', '/purge', { patterns: [address] });
    expect(await larder.command(['import', directory])).toMatchObject({ exitCode: 0, output: '1 imported\n' });
  });

  test.for(['Genève', 'gen%C3%88ve'])('is blocked in each spelling by the pattern %s', async (pattern) => {
    const patterns = [`git.example.test/${pattern}`];
    await larder.admin('PUT', '/blocks', { patterns, reason: 'test' });
    for (const spelling of ['Gen%C3%A8ve', 'GEN%C3%88VE', 'Gene%CC%80ve'])
      expect((await listRefs(`${spelling}/net`)).status, spelling).toBe(410);
    await larder.admin('DELETE', '/blocks', { patterns });
  });

  test.for(['a%2Fb', 'a%5Cb', 'a%252Fb', 'a;x', 'a%EF%BC%8Fb', 'a%00', '%C3%BC'.repeat(50)])(
    'may not have %s, which a host could misread or no disk could hold',
    async (part) => {
      expect((await listRefs(`acme/${part}`)).status).toBe(400);
    },
  );
});
