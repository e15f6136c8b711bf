import { linkSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { BuiltLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { freePort } from '../test/support/resources.ts';
import { IS_SMALL, recordUnder, repeat, report, seconds } from './figures.ts';

recordUnder('A large store');

const PLATFORMS = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];
const [PROVIDERS, VERSIONS] = [IS_SMALL ? 5 : 250, 50];

test('a large store', async () => {
  const larder = new BuiltLarder(await freePort(), { registry: await startRegistry() });
  writeArchives(larder.data);
  const status = async (): Promise<void> =>
    expect((await larder.admin('GET', '/status')).stored.files).toBe(PROVIDERS * VERSIONS * PLATFORMS.length);
  const search = async (): Promise<void> =>
    expect((await larder.admin('GET', '/search?query=acme')).total).toBe(PROVIDERS);
  const round = async () => {
    const figures = {
      start: await seconds(() => larder.start()),
      scan: await seconds(status),
      status: await seconds(status),
      list: await seconds(async () => expect((await larder.command(['ls'])).exitCode).toBe(0)),
      search: await seconds(search),
      memory: larder.memory().peak / 1e6,
    };
    await larder.stop();
    return figures;
  };
  const figures = await repeat(2, round, { warmsUp: true });
  report('From the start to the first response, s', figures.start);
  report('The first `/admin/status`, which waits for the scan of the store, s', figures.scan);
  report('Each later `/admin/status`, s', figures.status);
  report('`larder ls --server`, s', figures.list);
  report('A search that matches every provider, s', figures.search);
  report("The server's peak memory, MB", figures.memory);
});

/** Writes the store. The files of a provider are hard links, which are quick to make. */
function writeArchives(data: string): void {
  for (let index = 0; index < PROVIDERS; index += 1) {
    const directory = join(data, `providers/registry.terraform.io/acme/p${index}`);
    mkdirSync(directory, { recursive: true });
    const source = join(data, `../p${index}`);
    writeFileSync(source, 'listing reads no content');
    for (let minor = 0; minor < VERSIONS; minor += 1) {
      const archives = PLATFORMS.map((platform) => `terraform-provider-p${index}_1.${minor}.0_${platform}.zip`);
      const names = [`1.${minor}.0.release.json`, ...archives, ...archives.map((name) => `${name}.h1`)];
      for (const name of names) linkSync(source, join(directory, name));
    }
  }
}
