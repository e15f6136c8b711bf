import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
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
