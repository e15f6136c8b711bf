/** Git takes a login page without a line break for an empty repository. A gateway may send one for a single request. */
import { join } from 'node:path';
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
    git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
    modules: {
      hostname: 'larder.example.test',
      namespaces: { own: { repository: 'git.example.test/own/{name}.git', system: 'aws', anonymous: 'read' } },
    },
  },
});

/** Creates a repository with the tag v1.0.0. Its host then sends a login page once for each path. */
function publish(name: string, paths: readonly string[]): void {
  repositories.commit(`own/${name}.git`, { 'main.tf': `# ${name}` }, 'v1.0.0');
  for (const path of paths) registry.on(`/own/${name}.git${path}`, (_req, res) => res.end('<html>'), 1);
}

test.for([
  // Larder asks for the refs itself, and then with git.
  ['listed', ['/git-upload-pack', '/info/refs']],
  ['fetched', ['/info/refs']],
] as const)('a login page while the tags are %s does not mean that an own module is missing', async (row) => {
  const [name, paths] = row;
  publish(name, paths);
  const versions = `/registry/larder.example.test/v1/modules/own/${name}/aws/versions`;
  const failed = await larder.get(versions);
  expect(`${failed.status} ${failed.body}`).toMatch(/^502 .*UPSTREAM_INVALID/);
  expect(`${(await larder.get(versions)).body}`).toContain('"1.0.0"');
});

test.for([
  ['tag', '?ref=v1.0.0'],
  ['head', ''],
])('a login page while git fetches the %s of a module does not mean that it is missing', async ([name, query]) => {
  publish(name, ['/info/refs']);
  const module = registry.module(`acme/${name}/aws`, {
    '1.0.0': `git::https://git.example.test/own/${name}.git${query}`,
  });
  const base = `/registry/${module.replace('/', '/v1/modules/')}/1.0.0`;
  expect((await larder.get(`${base}/package.tar.gz`)).status).toBe(200);
});
