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
      namespaces: { own: { repository: 'git.example.test/own/{name}.git', system: 'aws', anonymous: 'read' } },
    },
  },
});

/** Sends a login page for the next request for a path of a repository. */
const sendPage = (name: string, path: string) =>
  registry.on(`/own/${name}.git/${path}`, (_req, res) => res.end('<html>'), 1);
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
