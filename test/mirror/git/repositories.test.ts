import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories, movedTo } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN, type Larder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' github.com/', repositories.serve);
const config = { git: { 'github.com': { ca } }, freshness: { versions: '0s' } };
const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };

const atHost = (name: string, ...args: string[]) =>
  execFileSync('git', args, { cwd: join(repositories.root, `acme/${name}.git`), stdio: 'pipe' });
const listRefs = async (larder: Larder, name: string) =>
  `${(await larder.get(`/git/github.com/acme/${name}/info/refs?service=git-upload-pack`)).body}`;
const seal = (larder: Larder) => larder.admin('PUT', '/seal', { sealed: true });
const call = (source: string) => `module "a" {\n  source = "${source}"\n}\n`;
const findGaps = (larder: Larder, source: string) =>
  larder.admin('POST', '/gaps', { client: 'terraform', files: [{ path: 'main.tf', text: call(source) }] });

test('a submodule is a gap when git would not ask the mirror for its address', async () => {
  const commit = repositories.commit('acme/part.git', { 'a.txt': '' });
  const larder = await startInProcess({ registry, config });
  const check = async (name: string, prefix: string) => {
    repositories.commit(`acme/${name}.git`, { 'main.tf': '', part: `submodule ${prefix}acme/part.git ${commit}` });
    const { job } = await larder.admin('POST', '/warm', { modules: [`github.com/acme/${name}`] });
    await expect.poll(async () => (await larder.admin('GET', `/jobs/${job}`)).state, { timeout: 20_000 }).toBe('done');
    return (await findGaps(larder, `github.com/acme/${name}`)).missing.map(({ reason }) => reason);
  };
  expect(await check('usual', 'git@github.com:')).toEqual([]);
  expect(await check('unusual', 'https://me@github.com/')).toEqual([
    expect.stringMatching(/^the submodule part: clients fetch it without this mirror; git comes here only if/),
  ]);
});

test('a slash after the colon of an scp-like address leads to the same repository', async () => {
  const commit = repositories.commit('acme/rooted.git', { 'main.tf': '' });
  const larder = await startInProcess({ registry, config });
  const { body } = await larder.get('/git/github.com//acme/rooted.git/info/refs?service=git-upload-pack');
  expect(`${body}`).toContain(commit);
});

test('a mirror of 0.2 is stored whole while sealed, and imports add to it', async () => {
  repositories.commit('acme/old.git', { 'a.tf': '' }, 'v1');
  const older = atHost('old', 'bundle', 'create', '-', '--all');
  repositories.commit('acme/old.git', { 'b.tf': '' }, 'v2');
  atHost('old', 'branch', 'develop'); // the same commit as the default branch
  const larder = await startInProcess({ registry, config });
  await seal(larder);
  await larder.stop();
  atHost('old', 'clone', '--bare', '.', join(larder.data, 'git/github.com/acme%2Fold.git'));
  await larder.start();
  expect(JSON.stringify(await larder.admin('GET', '/inventory'))).toContain('github.com/acme/old');
  const refs = await listRefs(larder, 'old');
  expect(refs).toMatch(/symref=HEAD:refs\/heads\/main.*develop.*v1.*v2/s);
  rmSync(join(larder.data, 'git'), { recursive: true });
  expect(await listRefs(larder, 'old')).toBe(refs);

  const { body: newer } = await larder.get('/admin/files/repositories/github.com/acme/old.bundle', { headers });
  const put = async (body: Buffer) =>
    (await larder.get('/admin/files/repositories/github.com/acme/copy.bundle', { method: 'PUT', headers, body }))
      .status;
  for (const wrong of [newer.subarray(0, -30), Buffer.from('# v2 git bundle\n\n'), Buffer.from('text')])
    expect(await put(wrong)).toBe(400);
  expect(await listRefs(larder, 'copy')).toContain('sealed and has no');
  for (const bundle of [older, newer, older]) expect(await put(bundle)).toBe(200);
  rmSync(join(larder.data, 'git'), { recursive: true });
  expect(await listRefs(larder, 'copy')).toBe(refs);
  atHost('old', 'tag', '--force', 'v2', 'v1');
  expect(await put(atHost('old', 'bundle', 'create', '-', '--all'))).toBe(502); // a tag that was set back
  atHost('old', 'tag', '--force', 'v2', /(\w{40}) refs\/tags\/v2\n/.exec(refs)[1]);

  writeFileSync(join(larder.data, 'repositories/github.com/acme/old.bundle'), newer.subarray(0, -30));
  expect(await listRefs(larder, 'old')).toContain('old.bundle is damaged in the store');
  await larder.admin('PUT', '/seal', { sealed: false });
  expect(await listRefs(larder, 'old')).toBe(refs);
  await seal(larder);
  rmSync(join(larder.data, 'git'), { recursive: true });
  expect(await listRefs(larder, 'old')).toBe(refs);
});

test('a repository that git reads but does not serve is a gap', async () => {
  const larder = await startInProcess({ registry, config });
  repositories.commit('acme/unserved.git', { 'main.tf': '' });
  await listRefs(larder, 'unserved');
  expect((await findGaps(larder, 'github.com/acme/unserved')).missing).toEqual([]);
  await seal(larder);
  const settings = join(larder.data, 'git/github.com/acme%2Funserved.git/config');
  writeFileSync(settings, '[uploadpack]\nkeepAlive = no number\n', { flag: 'a' });
  expect(await listRefs(larder, 'unserved')).toContain('git cannot read the mirror');
  expect((await findGaps(larder, 'github.com/acme/unserved')).missing).toMatchObject([{ code: 'STORAGE' }]);
});

test('a damaged note in a local mirror stops neither the start nor a clone', async () => {
  repositories.commit('acme/noted.git', { 'main.tf': '' });
  const larder = await startInProcess({ registry, config });
  const refs = await listRefs(larder, 'noted');
  expect(refs).toContain('refs/heads/main');
  await seal(larder);
  writeFileSync(join(larder.data, 'git/github.com/acme%2Fnoted.git/bundle.json'), '{"bun');
  await larder.restart();
  expect(await listRefs(larder, 'noted')).toBe(refs);
});

test('verify replaces a damaged bundle from a good clone, and a damaged clone replaces no bundle', async () => {
  repositories.commit('acme/flipped.git', { 'main.tf': '# first' }, 'v1');
  const larder = await startInProcess({ registry, config });
  const refs = await listRefs(larder, 'flipped');
  const bundle = join(larder.data, 'repositories/github.com/acme/flipped.bundle');
  const flip = (file: string): Buffer => {
    const bytes = readFileSync(file);
    bytes[bytes.length - 25] ^= 1;
    writeFileSync(file, bytes);
    return bytes;
  };
  const verify = async () => {
    const { job } = await larder.admin('POST', '/verify');
    await expect.poll(async () => (await larder.admin('GET', `/jobs/${job}`)).state, { timeout: 20_000 }).toBe('done');
    return (await larder.admin('GET', `/jobs/${job}`)).items;
  };
  const removeClones = () => rmSync(join(larder.data, 'git'), { recursive: true });
  await seal(larder);
  const damaged = flip(bundle);
  expect(await verify()).toMatchObject([{ state: 'stored' }]);
  expect(readFileSync(bundle.replace('repositories', 'damaged/repositories'))).toEqual(damaged);
  removeClones();
  expect(await listRefs(larder, 'flipped')).toBe(refs);

  // Without a clone here, the bundle stays: another replica may have one, and would remove it.
  removeClones();
  flip(bundle);
  expect(await verify()).toMatchObject([{ state: 'failed', reason: expect.stringContaining('sealed') }]);
  expect(existsSync(bundle)).toBe(true);
  await larder.admin('PUT', '/seal', { sealed: false });
  expect(await verify()).toMatchObject([{ state: 'stored' }]);

  const good = readFileSync(bundle);
  const packs = join(larder.data, 'git/github.com/acme%2Fflipped.git/objects/pack');
  for (const name of readdirSync(packs)) if (name.endsWith('.pack')) flip(join(packs, name));
  atHost('flipped', 'tag', 'v2');
  await listRefs(larder, 'flipped');
  expect(larder.output()).toContain('a repository could not be stored');
  expect(readFileSync(bundle)).toEqual(good);
});

test('a client needs the right to each address that a repository came from, also at a new replica', async () => {
  repositories.commit('other/moved.git', { 'main.tf': '' }, 'v1');
  registry.on('github.com/acme/moved', movedTo('/other/moved.git'));
  const tokens = [
    { name: 'team', token: 'token-of-team', addresses: ['github.com/acme/*'] },
    { name: 'both', token: 'token-of-both', addresses: ['github.com/acme/*', 'github.com/other/*'] },
  ];
  const larder = await startInProcess({ registry, config: { ...config, access: { anonymous: 'none', tokens } } });
  const statuses = () =>
    Promise.all(
      tokens.map(async ({ token }) => {
        const path = '/git/github.com/acme/moved/info/refs?service=git-upload-pack';
        return (await larder.get(path, { headers: { authorization: `Bearer ${token}` } })).status;
      }),
    );
  expect(await statuses()).toEqual([403, 200]);
  await seal(larder);
  rmSync(join(larder.data, 'git'), { recursive: true });
  expect(await statuses()).toEqual([403, 200]);
  await larder.admin('PUT', '/blocks', { patterns: ['github.com/other/moved'], reason: 'leaks keys' });
  expect(await statuses()).toEqual([403, 410]);
});

test('a repository that does not fit into the store is served, but is a gap', async () => {
  repositories.commit('acme/large.git', { 'main.tf': '' });
  const larder = await startInProcess({ registry, config: { ...config, limits: { disk: '100B' } } });
  expect(await listRefs(larder, 'large')).toContain('refs/heads/main');
  expect(JSON.stringify(await findGaps(larder, 'github.com/acme/large'))).toContain('limits.disk');
});

test('a mirror fetches through another one, follows renames, and finds a loop', async () => {
  repositories.commit('acme/renamed.git', { 'main.tf': '' }, 'v1');
  registry.on('github.com/acme/former', movedTo('/acme/renamed.git'));
  const access = { anonymous: 'none', tokens: [{ name: 'inner', token: 'inner-token' }] };
  const outer = await startInProcess({
    registry,
    config: { access, git: { 'github.com': {} } },
    env: { GIT_SSL_CAINFO: ca, HTTPS_PROXY: registry.proxy.replace('http://', ''), NO_PROXY: 'github.com:8443' },
  });
  const git = {
    'github.com': { url: `${outer.url}/git/github.com`, token: 'inner-token', serve: ['*'] },
    'git.example.test': { url: `https://${registry.host}/back` },
  };
  const inner = await startInProcess({ registry, config: { git }, env: { SSL_CERT_FILE: ca } });
  expect(await listRefs(inner, 'former')).toContain('refs/tags/v1');
  expect(await listRefs(inner, 'absent')).toContain('not found');
  expect(existsSync(join(outer.data, 'repositories/github.com/acme/former.bundle'))).toBe(true);

  const path = '/git/git.example.test/acme/net/info/refs?service=git-upload-pack';
  registry.on('/back/', async (req, res) => {
    res.writeHead((await inner.get(path, { headers: { via: `${req.headers.via}` } })).status).end();
  });
  expect(`${(await inner.get(path)).body}`).toContain('check git.git.example.test.url');
});

test('comparing an unchanged repository with its host takes one request, and every change is noticed', async () => {
  const larder = await startInProcess({ registry, config });
  const asIs = ['-c', 'user.name=test', '-c', 'user.email=test@example.test'];
  repositories.commit('acme/compared.git', { 'main.tf': '' });
  atHost('compared', ...asIs, 'tag', '--annotate', '--message=first', 'v1');
  atHost('compared', 'branch', 'größe');
  await listRefs(larder, 'compared');
  const asked = registry.count('acme/compared');
  await listRefs(larder, 'compared');
  expect(registry.count('acme/compared') - asked).toBe(1);

  atHost('compared', ...asIs, 'tag', '--annotate', '--force', '--message=second', 'v1');
  expect(await listRefs(larder, 'compared')).toContain(`${atHost('compared', 'rev-parse', 'v1')}`.trim());
  atHost('compared', 'checkout', 'größe');
  expect(await listRefs(larder, 'compared')).toContain('symref=HEAD:refs/heads/größe');
  atHost('compared', 'branch', '--delete', 'main');
  expect(await listRefs(larder, 'compared')).not.toContain('refs/heads/main');
});

test('a host without version 2 of the git protocol is mirrored, and is tried with it only once', async () => {
  const larder = await startInProcess({ registry, config });
  let withoutGit = 0;
  registry.on('acme/older', (req, ...rest) => {
    if (req.headers['user-agent']?.startsWith('Larder/')) withoutGit += 1;
    delete req.headers['git-protocol'];
    return repositories.serve(req, ...rest);
  });
  for (const text of ['first', 'second']) {
    const commit = repositories.commit('acme/older.git', { 'main.tf': text });
    expect(await listRefs(larder, 'older')).toContain(commit);
  }
  expect(withoutGit).toBe(1);
});

test('git does not ask a host when the mirror was sealed during the request before it', async () => {
  const larder = await startInProcess({ registry, config });
  repositories.commit('acme/sealing.git', { 'main.tf': '' });
  registry.on('acme/sealing', async (_req, res) => {
    await seal(larder);
    res.writeHead(500).end();
  });
  expect(await listRefs(larder, 'sealing')).toContain('the mirror is sealed');
  expect(registry.count('acme/sealing')).toBe(1);
});
