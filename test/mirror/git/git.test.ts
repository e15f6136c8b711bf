import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { createGitHome } from '../../support/as-client.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startDeadEnd } from '../../support/proxy.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd, start, temporaryDirectory } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ (?:github\.com|git\.example\.test)\//, repositories.serve);
const deadEnd = await startDeadEnd();
const config = {
  freshness: { versions: '1h' },
  git: { 'github.com': { ca }, 'git.example.test': { ca, token: 'git-token', serve: ['acme/shared'] } },
};

/** Runs git as a client of the mirror. */
async function git(home: string, ...args: string[]) {
  const env = { PATH: process.env['PATH'], HOME: home, GIT_TERMINAL_PROMPT: '0', HTTPS_PROXY: deadEnd };
  const { exited, output } = start('git', args, { cwd: home, env });
  return { exitCode: await exited, output: output() };
}

test('one fetch serves all clients, and an outage breaks only what is new', async () => {
  const larder = await startInProcess({ registry, config });
  repositories.commit('acme/many.git', { 'main.tf': '' });
  const home = await createGitHome(larder);
  const clone = (name: string, ...args: string[]) =>
    git(home, 'clone', '--quiet', `https://github.com/acme/${name}`, ...args);
  const startedAt = Date.now();
  const all = ['1', '2', '3', '4', '5'].map((directory) => clone('many', directory, '--depth=1', '--filter=blob:none'));
  for (const result of await Promise.all(all)) expect(result).toEqual({ exitCode: 0, output: '' });
  const fetches = Math.ceil((Date.now() - startedAt) / 10_000);
  expect(registry.count('GET github.com/acme/many')).toBeLessThanOrEqual(2 * fetches); // what the default branch is, and the rest

  await registry.stop();
  await larder.restart();
  expect(await clone('many', 'old')).toEqual({ exitCode: 0, output: '' });
  const { output } = await clone('other');
  expect(output).toContain('remote: git cannot fetch HEAD of github.com/acme/other: ');
  await registry.start();
});

test('warming fetches what modules in repositories need, and a tag that is missing is fetched later', async () => {
  const larder = await startInProcess({ registry, config, timing: { incompleteMs: 300 } });
  const call = (source: string) => ({ 'main.tf': `module "a" {\n  source = "${source}"\n}` });
  repositories.commit('acme/caller.git', call('github.com/acme/called?ref=v1'));
  repositories.commit('acme/called.git', call('git::https://git.example.test/b'), 'v1');
  const { output } = await larder.command(['warm', '--module', 'github.com/acme/caller']);
  expect(output).toMatch(/b is in no registry.*an operator can add it to git\.git\.example\.test\.serve\n2 downloaded/);

  repositories.commit('acme/called.git', { 'main.tf': '' }, 'v2');
  const home = await createGitHome(larder);
  // As the CLIs do, it clones without naming the tag.
  const install = async () => {
    const directory = temporaryDirectory();
    await git(home, 'clone', '--quiet', 'https://github.com/acme/called.git', directory);
    return git(home, '-C', directory, 'checkout', '--quiet', 'v2');
  };
  await expect.poll(install, { interval: 300 }).toEqual({ exitCode: 0, output: '' });
});

test('clients get only what the configuration lets them have', async () => {
  for (const name of ['shared', 'secret']) repositories.commit(`acme/${name}.git`, { 'main.tf': '' });
  const closed = await startInProcess({
    registry,
    config: { ...config, access: { anonymous: 'none', tokens: [{ name: 'ci', token: 'client-token' }] } },
  });
  const [stranger, client] = [await createGitHome(closed), await createGitHome(closed, 'client-token')];
  const read = (home: string, name: string) => git(home, 'ls-remote', `https://git.example.test/${name}`);
  expect((await read(stranger, 'acme/shared')).output).toContain('could not read Username');
  expect(registry.count('git.example.test')).toBe(0);
  const refusal = await closed.get('/git/git.example.test/acme/shared/info/refs?service=git-upload-pack');
  expect(`${refusal.body}`).toMatch(/needs a token; .*run setup\.sh with it, or give it to git as the password/);
  expect(await read(client, 'acme/shared')).toMatchObject({ exitCode: 0, output: expect.stringContaining('main') });
  expect(registry.requests.at(-1)?.authorization).toBe(`Basic ${Buffer.from('git:git-token').toString('base64')}`);
  const basic = { headers: { authorization: `Basic ${Buffer.from('me:client-token').toString('base64')}` } };
  const get = async (path: string) =>
    (await closed.get(`/git/${path}/info/refs?service=git-upload-pack`, basic)).status;
  expect(await get('git.example.test/acme/shared')).toBe(200);
  for (const path of ['git.example.test/acme/secret', 'other.example.test/acme/net', '__proto__/acme/net'])
    expect(await get(path), path).toBe(404);
  expect((await read(client, 'acme/secret')).output).toContain('run setup.sh --direct git.example.test/acme\n');
  for (const path of ['acme/..%2Fsecret', 'acme/%2E%2E%2F%2E%2E%2Fpartial', '-u%0A', `acme/${'a'.repeat(200)}`])
    expect(await get(`github.com/${path}`), path).toBe(400);
  const push = await closed.get('/git/github.com/acme/net/info/refs?service=git-receive-pack', basic);
  expect(push.status).toBe(403);
});

const listRefs = (larder: Larder, name: string) =>
  larder.get(`/git/github.com/acme/${name}/info/refs?service=git-upload-pack`);
const findGaps = async (larder: Larder, source: string) => {
  const files = [{ path: 'main.tf.json', text: JSON.stringify({ module: { a: { source } } }) }];
  return (await larder.admin('POST', '/gaps', { files })).missing;
};
const want = (commit: string) => ({ method: 'POST', body: `0032want ${commit}\n00000009done\n` });

test('branches and tags follow their host, but deleted tags and emptied repositories stay', async () => {
  const larder = await startInProcess({ registry, config: { ...config, freshness: { versions: '0s' } } });
  const atHost = (...args: string[]) => repositories.git('acme/moving.git', args);
  const refs = async () => `${(await listRefs(larder, 'moving')).body}`;
  repositories.commit('acme/moving.git', { 'a.tf': '' }, 'moved');
  const second = repositories.commit('acme/moving.git', { 'b.tf': '' }, 'deleted');
  atHost('checkout', '-b', 'topic');
  const lost = repositories.commit('acme/moving.git', { 'c.tf': '' });
  atHost('checkout', 'main');
  expect(await refs()).toContain('topic');
  expect(await findGaps(larder, `github.com/acme/moving?ref=${lost}`)).toEqual([]);

  atHost('tag', '--force', 'moved');
  atHost('tag', '--delete', 'deleted');
  atHost('branch', '-D', 'topic');
  const changed = await refs();
  expect(changed).not.toContain('topic');
  for (const tag of ['moved', 'deleted']) expect(changed).toContain(`${second} refs/tags/${tag}`);
  expect(await findGaps(larder, `github.com/acme/moving?ref=${lost}`)).toHaveLength(1); // no clone has it

  registry.on('acme/moving', status(200)); // git takes an empty page for an empty repository
  expect(await refs()).toBe(changed);
});

test('the log says why a mirror is old, without the token', async () => {
  const hosts = { 'github.com': { ca, token: 'git-token', serve: ['*'] } };
  const larder = await startInProcess({ registry, config: { git: hosts, freshness: { versions: '0s' } } });
  repositories.commit('acme/old.git', { 'main.tf': '' });
  await listRefs(larder, 'old');
  registry.on('acme/old', status(401));
  expect((await listRefs(larder, 'old')).status).toBe(200);
  await expect.poll(() => larder.output()).toContain('git cannot fetch HEAD of github.com/acme/old');
  for (const secret of ['git-token', btoa('git:git-token')]) expect(larder.output()).not.toContain(secret);
});

test('a damaged mirror is an error and a gap, until the next start sets it aside', async () => {
  const larder = await startInProcess({ registry, config });
  repositories.commit('acme/damaged.git', { 'main.tf': '' });
  await listRefs(larder, 'damaged');
  rmSync(join(larder.data, 'git/github.com/acme%2Fdamaged.git/HEAD'));
  await git(larder.data, 'init'); // which git must not take for the mirror
  const { status, body } = await listRefs(larder, 'damaged');
  expect(status).toBe(500);
  expect(`${body}`).toContain('git cannot read the mirror');
  await expect.poll(() => larder.output()).toMatch(/git cannot read the mirror .*a git repository/);
  expect(await findGaps(larder, 'github.com/acme/damaged')).toHaveLength(1);
  await larder.restart();
  expect((await listRefs(larder, 'damaged')).status).toBe(200);
  expect(readFileSync(join(larder.data, 'git/github.com/damaged/acme%2Fdamaged.git/config'), 'utf8')).toContain('bare');
  expect((await git(larder.data, 'for-each-ref')).output).toBe('');
});

test('replicas create one mirror at the same time, and fetch a commit that another has listed', async () => {
  const larder = await startInProcess({ registry, config });
  const replica = await startInProcess({ registry, config: { ...config, data: larder.data } });
  repositories.commit('acme/both.git', { 'a.tf': '' });
  registry.on('acme/both', (_req, _res, next) => listRefs(replica, 'both').then(() => next()), 1);
  expect((await listRefs(larder, 'both')).status).toBe(200);

  const commit = repositories.commit('acme/both.git', { 'b.tf': '' });
  expect(`${(await replica.get('/git/github.com/acme/both/git-upload-pack', want(commit))).body}`).toContain('PACK');
});

test('a fetch is repeated when another replica has locked a ref of their clone', async () => {
  const larder = await startInProcess({ registry, config: { ...config, freshness: { versions: '0s' } } });
  repositories.commit('acme/locked.git', { 'a.tf': '' });
  await listRefs(larder, 'locked');
  const commit = repositories.commit('acme/locked.git', { 'b.tf': '' });
  const lock = join(larder.data, 'git/github.com/acme%2Flocked.git/refs/heads/main.lock');
  writeFileSync(lock, '');
  let commands = 0; // ls-remote, the fetch that finds the lock, and the next one
  registry.on(/acme\/locked.*\/info\/refs/, (_req, _res, next) => {
    commands += 1;
    if (commands === 3) rmSync(lock);
    next();
  });
  const answer = await larder.get('/git/github.com/acme/locked/git-upload-pack', want(commit));
  expect(`${answer.body}`).toContain('PACK');
  await expect.poll(() => readFileSync(lock.replace('.lock', ''), 'utf8')).toContain(commit);
  expect(larder.output()).not.toContain('cannot lock');
});

test('a sealed mirror tells git which tag it lacks', async () => {
  const larder = await startInProcess({ registry, config });
  repositories.commit('acme/sealed.git', { 'main.tf': '' }, 'v1');
  await listRefs(larder, 'sealed');
  await larder.admin('PUT', '/seal', { sealed: true });
  const { output } = await git(await createGitHome(larder), 'clone', '--branch=v9', 'https://github.com/acme/sealed');
  expect(output).toContain('remote error: the mirror is sealed and has no github.com/acme/sealed v9');
});
