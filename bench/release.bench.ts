import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { start, temporaryDirectory } from '../test/support/resources.ts';
import { recordUnder, repeat, report } from './figures.ts';
import { load, pin } from './load.ts';
import { publishModule } from './publish.ts';

recordUnder('Warm answers against the last release');

const RELEASE = process.env['BENCH_AGAINST'] ?? 'aad8d83';

/** Builds a commit of this repository. Returns its program. */
async function build(commit: string): Promise<string> {
  const directory = temporaryDirectory();
  const script = 'git archive "$1" | tar -x -C "$2" && cd "$2" && npm ci --prefer-offline --no-audit';
  const { exited, output } = start('sh', ['-ec', script, 'sh', commit, directory]);
  expect(await exited, output()).toBe(0);
  return join(directory, 'dist/main.js');
}

test('warm answers with tokens', async () => {
  const registry = await startRegistry();
  const versions = Array.from({ length: 100 }, (_, index) => `1.${index}.0`);
  const provider = registry.provider('acme/many', { versions });
  const large = registry.provider('acme/large', { platforms: ['linux_amd64'], size: 50_000_000 });
  const module = await publishModule(registry, 'acme/small/aws', { 'module.bin': randomBytes(58_000) });
  const base = '/registry/registry.terraform.io/v1';
  const works = {
    'network mirror, answers/s': ['index.json', '1.0.0.json'].map((file) => `/providers/${provider}/${file}`),
    'registry protocol, answers/s': ['versions', '1.0.0/download/linux/amd64'].map(
      (path) => `${base}/providers/acme/many/${path}`,
    ),
    'module package of 58 kB, answers/s': [`/registry/${module.replace('/', '/v1/modules/')}/1.0.0/package.tar.gz`],
    'archive of 50 MB, MiB/s': [`/providers/${large}/${large.archive().name}`],
  };
  const headers = { authorization: 'Bearer secret-of-a-team', 'accept-encoding': 'gzip' };
  const config = { access: { anonymous: 'none', tokens: [{ name: 'team', token: 'secret-of-a-team' }] } };
  const main = await build(RELEASE); // first, so that neither server has been idle for longer
  const [now, before] = await Promise.all([startLarder({ registry, config }), startLarder({ registry, config, main })]);
  for (const larder of [now, before]) {
    for (const path of Object.values(works).flat()) expect((await larder.get(path, { headers })).status).toBe(200);
    pin(larder.pid);
  }
  for (const [work, paths] of Object.entries(works)) {
    const requests = paths.map((path) => ({ path, headers }));
    const [connections, unit] = work.endsWith('MiB/s') ? ([4, 'MiB'] as const) : ([32, 'answers'] as const);
    // At the same time and on the same core, so that a slow second of the machine meets both.
    const rates = await repeat(7, async () => {
      const loads = [now, before].map(({ url }) => load(url, requests, connections, unit));
      const [ours = 0, theirs = 0] = await Promise.all(loads);
      return { now: ours, before: theirs };
    });
    report(`with tokens, against ${RELEASE}: ${work}`, rates.now, rates.before);
  }
});
