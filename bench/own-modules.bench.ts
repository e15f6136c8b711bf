import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { download, GIT_HOST, listVersions, READER_TOKEN, startCompanyGit } from '../test/support/own-modules.ts';
import { recordUnder, repeat, report, time } from './figures.ts';
import { load, pin } from './load.ts';

recordUnder('Own modules');

const TAGS_OF_ONE = 25;
const { registry, repositories, git, startOwn } = await startCompanyGit();

/** Creates a monorepo in which each release of a module is a commit with a tag. Returns its settings and its modules. */
function createMonorepo(tags: number) {
  const count = tags / TAGS_OF_ONE;
  const data = (text: string): string => `data ${text.length}\n${text}\n`;
  const commits = Array.from({ length: tags }, (_, index) => {
    const [name, version] = [`m${index % count}`, `1.${Math.floor(index / count)}.0`];
    return [
      `commit refs/heads/main\nmark :${index + 1}\ncommitter test <test@example.test> ${1_600_000_000 + index} +0000\n`,
      data('release'),
      `M 644 inline modules/${name}/main.tf\n${data(`output "release" { value = "${name} ${version}" }`)}`,
      `reset refs/tags/${name}-${version}\nfrom :${index + 1}\n\n`,
    ].join('');
  });
  const cwd = join(repositories.root, `mono-${tags}.git`);
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd);
  execFileSync('git', ['init', '--quiet', '--bare', '--initial-branch=main'], { cwd });
  execFileSync('git', ['fast-import', '--quiet', '--force'], { cwd, input: commits.join('') });
  execFileSync('git', ['pack-refs', '--all'], { cwd });
  const mono = {
    repository: `${GIT_HOST}/mono-${tags}.git`,
    tag: '{name}-{version}',
    directory: 'modules/{name}',
    system: 'aws',
  };
  return { namespaces: { mono }, modules: Array.from({ length: count }, (_, index) => `mono/m${index}/aws`) };
}

/** On a slow machine, the first fetch takes longer than a client is kept waiting. */
function listPatiently(larder, module: string): Promise<string[]> {
  return vi.waitFor(() => listVersions(larder, module), 120_000);
}

test('time and memory by the number of tags', async () => {
  for (const tags of [500, 1_500, 5_000]) {
    const { namespaces, modules } = createMonorepo(tags);
    let rounds = 0;
    const figures = await repeat(3, async () => {
      const larder = await startOwn({ namespaces });
      const [idle, asked] = [larder.memory().now, registry.count(`mono-${tags}.git/info/refs`)];
      const first = await time(() => listPatiently(larder, modules[0]));
      const others = await time(async () => {
        for (const module of modules.slice(1)) expect(await listVersions(larder, module)).toHaveLength(TAGS_OF_ONE);
      });
      const megabytes = (larder.memory().peak - idle) / 1e6;
      const pack = await time(() => download(larder, modules[1], '1.24.0'));
      const fetches = registry.count(`mono-${tags}.git/info/refs`) - asked;
      expect(fetches).toBe(1);

      // Another replica has the bundle and no clone, and then has to store a new tag.
      await larder.stop();
      for (const name of ['git', 'metadata']) rmSync(join(larder.data, name), { recursive: true });
      const tag = `m0-2.${rounds++}.0`;
      git(`mono-${tags}.git`, ['tag', tag, 'main']);
      await larder.start();
      const isListed = async () => expect(await listVersions(larder, modules[0])).toContain(tag.slice(3));
      const restored = await time(() => vi.waitFor(isListed, 120_000));
      await larder.stop();
      return { first, restored, all: first + others, pack, megabytes, fetches };
    });
    const work = `a monorepo with ${modules.length} modules and ${tags.toLocaleString('en')} tags`;
    report(`${work}: fetches for all lists and one package`, figures.fetches);
    report('the same, the first list, ms', figures.first);
    report('the same, all lists, ms', figures.all);
    report('the same, the first package, ms', figures.pack);
    report('the same, a new tag at a replica without the clone, ms', figures.restored);
    report("the same, growth of the server's peak memory for all lists, MB", figures.megabytes);
  }
});

test('a warm list against that of a mirrored module', async () => {
  const { namespaces, modules } = createMonorepo(5_000);
  const larder = await startOwn({ namespaces, freshness: { versions: '1h' } });
  const versions = await listPatiently(larder, modules[0]);
  const locations = Object.fromEntries(versions.map((version) => [version, 'https://files.example.test/unused.zip']));
  const mirrored = modules.map((module) => module.replace('mono', 'acme'));
  for (const module of mirrored) registry.module(`registry.opentofu.org/${module}`, locations);
  for (const module of [...modules, ...mirrored]) expect(await listVersions(larder, module)).toHaveLength(TAGS_OF_ONE);
  const headers = { authorization: `Bearer ${READER_TOKEN}` };
  const ask = (all: string[]) =>
    load(
      larder.url,
      all.map((module) => ({ path: `/v1/modules/${module}/versions`, headers })),
    );
  pin(larder.pid);
  const rates = await repeat(7, async () => ({ own: await ask(modules), mirrored: await ask(mirrored) }));
  report('warm lists of 200 own modules, against those of 200 mirrored ones, answers/s', rates.own, rates.mirrored);
});
