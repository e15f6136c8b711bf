import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { Metrics } from '../../../src/common/metrics.ts';
import { Clones } from '../../../src/kinds/repositories/clones.ts';
import { repositoryLayout } from '../../../src/kinds/repositories/layout.ts';
import { Catalog } from '../../../src/storage/catalog.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { listRefs } from '../../../src/upstream/git/bundle.ts';
import { runGit } from '../../../src/upstream/git/process.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const ADDRESS = 'git.example.test/acme/net';

test('replicas without Redis do not overwrite what the other one has stored', async () => {
  const host = new GitRepositories();
  atEnd(() => host.remove());
  for (const tag of ['a', 'b']) host.commit('net.git', { [tag]: '' }, tag);
  const store = temporaryDirectory();
  const openReplica = (): Clones => {
    const scratch = temporaryDirectory();
    const files = new DiskFiles(store, scratch);
    const catalog = new Catalog(files, [repositoryLayout], 0, new Metrics());
    // A slow upload, during which the other replica would read the store and find no bundle.
    const add = (file: string, path: string, bytes: number) => delay(500).then(() => catalog.add(file, path, bytes));
    const parts = { files, catalog, artifacts: { add }, redis: undefined, requireData: async () => {} };
    return new Clones(temporaryDirectory(), scratch, parts as never, { warn: vi.fn() } as never);
  };
  const fetch = (tag: string) =>
    openReplica().change(ADDRESS, (directory) => {
      const args = ['fetch', '--no-tags', join(host.root, 'net.git'), `refs/tags/${tag}:refs/tags/${tag}`];
      return runGit(directory, args, { env: { GIT_ALLOW_PROTOCOL: 'file' } });
    });
  await Promise.all([fetch('a'), fetch('b')]);

  const third = openReplica();
  await third.restore(ADDRESS);
  expect([...(await listRefs(third.directoryOf(ADDRESS))).keys()]).toEqual(['refs/tags/a', 'refs/tags/b']);
});
