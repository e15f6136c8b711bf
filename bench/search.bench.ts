import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';
import { expect, test, vi } from 'vitest';
import { startLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { recordUnder, repeat, report } from './figures.ts';

recordUnder('Search');

/** Writes 1,000 providers with 25 versions for 2 platforms. A search does not read the archives. */
function fill(data: string): void {
  for (let provider = 0; provider < 1_000; provider += 1) {
    const directory = join(data, `providers/registry.terraform.io/team${provider % 10}/p${provider}`);
    mkdirSync(directory, { recursive: true });
    for (let minor = 0; minor < 25; minor += 1) {
      for (const platform of ['linux_amd64', 'darwin_arm64']) {
        const archive = join(directory, `terraform-provider-p${provider}_1.${minor}.0_${platform}.zip`);
        writeFileSync(archive, 'archive');
        writeFileSync(`${archive}.h1`, 'h1:hash');
      }
    }
  }
}

test('search', async () => {
  const data = temporaryDirectory();
  fill(data);
  const tokens = [
    { name: 'team', token: 'token-of-team', roles: ['read'], addresses: ['registry.terraform.io/team*'] },
  ];
  const larder = await startLarder({ registry: await startRegistry(), config: { data, access: { tokens } } });
  const search = async (query: string, total: number): Promise<number> => {
    const startedAt = performance.now();
    const answer = await larder.get(`/admin/search?${query}`, { headers: { authorization: 'Bearer token-of-team' } });
    const ms = performance.now() - startedAt;
    expect(answer.json().total).toBe(total);
    return ms;
  };
  report('50,000 archives: the first search, which waits for the scan at the start (ms)', [await search('', 1_000)]);
  const { word, all } = await repeat(11, async () => ({
    word: await search('query=team3', 100),
    all: await search('sort=bytes', 1_000),
  }));
  report('50,000 archives: one word, with a limited token (ms)', word);
  report('50,000 archives: all 1,000 providers by size (ms)', all);
});

/** Writes modules with one version, whose package has a README. */
function fillWithModules(data: string, count: number): void {
  const cwd = temporaryDirectory();
  writeFileSync(
    join(cwd, 'README.md'),
    '# Network\n\nCreates a network with private and public subnets in three zones.',
  );
  create({ cwd, file: join(cwd, 'package'), gzip: true, sync: true }, ['README.md']);
  const bytes = readFileSync(join(cwd, 'package'));
  for (let module = 0; module < count; module += 1) {
    const path = `team${module % 10}/m${module}/aws`;
    const directory = join(data, 'modules/registry.terraform.io', path);
    mkdirSync(directory, { recursive: true });
    writeFileSync(
      join(directory, '1.0.0.json'),
      JSON.stringify({ location: { subdir: '' }, package: `${path}/1.0.0` }),
    );
    writeFileSync(join(directory, '1.0.0.tar.gz'), bytes);
    writeFileSync(join(directory, '1.0.0.tar.gz.sha256'), hash('sha256', bytes));
  }
}

test('search in descriptions', async () => {
  const data = temporaryDirectory();
  fillWithModules(data, 3_000);
  const larder = await startLarder({ registry: await startRegistry(), config: { data } });
  const time = async (run: () => Promise<unknown>): Promise<number> => {
    const startedAt = performance.now();
    await run();
    return performance.now() - startedAt;
  };
  const count = async (query: string): Promise<number> => (await larder.admin('GET', `/search?${query}`)).total;
  const isComplete = async () => (await count('query=subnets&descriptions=true&merge=true')) === 3_000;
  const reading = await time(() => vi.waitUntil(isComplete, { timeout: 200_000, interval: 1_000 }));
  report('3,000 modules: reading all descriptions, once (ms)', [reading]);
  await larder.restart();
  const search = () => time(async () => expect(await isComplete()).toBe(true));
  report('3,000 modules: the first search in descriptions after a restart (ms)', [await search()]);
  const { descriptions, names } = await repeat(11, async () => ({
    descriptions: await search(),
    names: await time(() => count('query=aws')),
  }));
  report('3,000 modules: a search in descriptions (ms)', descriptions);
  report('3,000 modules: a search in names (ms)', names);
});
