import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { MAIN } from '../test/support/larder.ts';
import { start } from '../test/support/resources.ts';
import { unpack } from '../test/upgrade/fixtures/open.ts';
import { IS_SMALL, recordUnder, report } from './figures.ts';

recordUnder('Upgrading a store of 0.1');

const ARCHIVES = IS_SMALL ? 100 : 5_000;
const PLATFORMS = ['darwin_arm64', 'linux_amd64'];
const VERSIONS = 50;

/** Returns the store of the fixture with more archives, which are copies of one version under other names. */
function createStore(archives: number): string {
  const data = join(unpack('0.1-disk'), 'data');
  const source = join(data, 'providers/registry.terraform.io/acme/widget');
  const originals = readdirSync(source).map((name) => [name, readFileSync(join(source, name), 'latin1')] as const);
  for (let index = 0; index < archives / PLATFORMS.length; index += 1) {
    const provider = `providers/registry.terraform.io/team${Math.floor(index / VERSIONS)}/widget`;
    const version = `1.${index % VERSIONS}.0`;
    const rename = (text: string): string => text.replaceAll('1.0.0', version);
    for (const root of ['.', 'last-use']) mkdirSync(join(data, root, provider), { recursive: true });
    for (const [name, text] of originals) {
      writeFileSync(join(data, provider, rename(name)), name.endsWith('.zip') ? text : rename(text), 'latin1');
    }
    const file = join(data, provider, `${version}.json`);
    const record = JSON.parse(readFileSync(file, 'utf8'));
    for (const platform of PLATFORMS) {
      const entry = record.archives[platform];
      entry.mtime = Math.floor(statSync(join(data, provider, entry.url)).mtimeMs);
      writeFileSync(join(data, 'last-use', provider, entry.url), '');
    }
    writeFileSync(file, JSON.stringify(record));
  }
  return data;
}

test('the first start', async () => {
  const data = createStore(ARCHIVES);
  const config = join(data, '../larder.yaml');
  writeFileSync(config, JSON.stringify({ data, listen: { host: '127.0.0.1', port: 0 } }));
  const startedAt = performance.now();
  const { child, output } = start(process.execPath, [MAIN, 'serve', '--config', config]);
  await expect.poll(output, { timeout: 900_000 }).toMatch(/Larder is ready|^larder: /m);
  const seconds = (performance.now() - startedAt) / 1_000;
  expect(output()).toContain(`"unverified":0,"upgraded":${ARCHIVES + 6}`);
  const [, kilobytes] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8')) ?? [];
  report('The first start, s', [seconds]);
  report('Its peak memory, MB', [(Number(kilobytes) * 1024) / 1e6]);
});
