/** Git takes a login page without a line break for an empty repository. A gateway may send one for a single request. */
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
const larder = await startInProcess({
  registry,
  config: {
    freshness: { versions: '0s' },
    git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
    modules: {
      hostname: 'larder.example.test',
      namespaces: {
        own: { repository: 'git.example.test/own/{name}.git', system: 'aws', anonymous: 'read' },
        mono: { repository: 'git.example.test/own/all.git', directory: '{name}', system: 'aws' },
      },
    },
  },
});

/** Sends a login page for the next requests for a path of a repository. */
const sendPage = (name: string, path: string, times = 1) =>
  registry.on(`/own/${name}.git/${path}`, (_req, res) => res.end('<html>'), times);
const publish = (name: string, tag: string) => repositories.commit(`own/${name}.git`, { 'main.tf': `# ${tag}` }, tag);
const getVersions = (name: string) => larder.get(`/registry/larder.example.test/v1/modules/own/${name}/aws/versions`);

test('after a login page in place of the refs, an own module still has its versions', async () => {
  publish('listed', 'v1.0.0');
  // Larder asks for the refs itself, and then with git.
  sendPage('listed', 'git-upload-pack');
  sendPage('listed', 'info/refs');
  expect(`${(await getVersions('listed')).body}`).toContain('"1.0.0"');
});

test('a login page during the first fetch does not mean that an own module is missing', async () => {
  publish('fetched', 'v1.0.0');
  sendPage('fetched', 'info/refs');
  const failed = await getVersions('fetched');
  expect(`${failed.status} ${failed.body}`).toMatch(/^502 .*UPSTREAM_INVALID/);
  expect(`${(await getVersions('fetched')).body}`).toContain('"1.0.0"');
});

test('a login page during a later fetch leaves the branches of the clone alone', async () => {
  const listBranches = () =>
    readdirSync(larder.data, { recursive: true, encoding: 'utf8' })
      .filter((path) => /pruned.*\/HEAD$/.test(path))
      .map((path) => `${execFileSync('git', ['--git-dir', join(larder.data, dirname(path)), 'branch'])}`)
      .join('');
  publish('pruned', 'v1.0.0');
  await getVersions('pruned');
  const before = listBranches();
  expect(before).not.toBe('');

  publish('pruned', 'v1.1.0');
  sendPage('pruned', 'info/refs');
  const stale = await getVersions('pruned');
  expect(stale.headers.warning).toBeDefined();
  expect(`${stale.body}`).toContain('"1.0.0"');
  expect(listBranches()).toBe(before);
});

test('doctor does not take a login page for a repository without tags', async () => {
  publish('examined', 'v1.0.0');
  const examine = async () => (await larder.command(['doctor', 'larder.example.test/own/examined/aws'])).output;
  sendPage('examined', 'info/refs');
  expect(await examine()).toMatch(/ok .* 1 of the 1 tags/);
  sendPage('examined', 'info/refs', Infinity);
  expect(await examine()).toMatch(/failed .* is empty or is not a git repository/);
});

test('doctor does not take a login page for a missing tag', async () => {
  repositories.commit('own/all.git', { 'network/main.tf': '' }, 'v1.0.0');
  let requests = 0;
  // The first request lists the tags, and the second one begins the fetch of the newest.
  registry.on('/own/all.git/info/refs', (_req, res, next) => {
    requests += 1;
    return requests === 2 ? res.end('<html>') : next();
  });
  const { output } = await larder.command(['doctor', 'larder.example.test/mono/network/aws']);
  expect(output).toContain('v1.0.0 has the directory network');
});

test('a repository that has tags and no branch is fetched', async () => {
  publish('tagged', 'v1.0.0');
  repositories.git('own/tagged.git', ['update-ref', '-d', 'HEAD']);
  expect(`${(await getVersions('tagged')).body}`).toContain('"1.0.0"');
});
