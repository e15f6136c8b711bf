import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { download, GIT_HOST, listVersions, startCompanyGit } from '../test/support/own-modules.ts';
import { IS_SMALL, recordUnder, repeat, report, seconds } from './figures.ts';

recordUnder('Your own modules');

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

test('a monorepo', async () => {
  const tags = IS_SMALL ? 50 : 1_500;
  const { namespaces, modules } = createMonorepo(tags);
  let rounds = 0;
  const figures = await repeat(2, async () => {
    const larder = await startOwn({ namespaces });
    const [idle, asked] = [larder.memory().now, registry.count(`mono-${tags}.git/info/refs`)];
    const first = await seconds(() => listPatiently(larder, modules[0]));
    const others = await seconds(async () => {
      for (const module of modules.slice(1)) expect(await listVersions(larder, module)).toHaveLength(TAGS_OF_ONE);
    });
    const megabytes = (larder.memory().peak - idle) / 1e6;
    const pack = await seconds(() => download(larder, modules[1], '1.24.0'));
    const fetches = registry.count(`mono-${tags}.git/info/refs`) - asked;
    expect(fetches).toBe(1);

    // Another replica has the bundle and no clone, and then has to store a new tag.
    await larder.stop();
    for (const name of ['git', 'metadata']) rmSync(join(larder.data, name), { recursive: true });
    const tag = `m0-2.${rounds++}.0`;
    git(`mono-${tags}.git`, ['tag', tag, 'main']);
    await larder.start();
    const isListed = async () => expect(await listVersions(larder, modules[0])).toContain(tag.slice(3));
    const restored = await seconds(() => vi.waitFor(isListed, 120_000));
    await larder.stop();
    return { first, restored, all: first + others, pack, megabytes };
  });
  report('The first version list, which fetches the repository, s', figures.first);
  report('The version lists of all modules, s', figures.all);
  report("Growth of the server's peak memory meanwhile, without git, MB", figures.megabytes);
  report('The first package, s', figures.pack);
  report('A new tag, at a replica that has no clone yet, s', figures.restored);
});
