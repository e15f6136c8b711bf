import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../test/support/git-host.ts';
import { type Larder, startLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { atEnd, temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { median, recordUnder, repeat, report, time } from './figures.ts';
import { publishModule } from './publish.ts';

recordUnder('Good and bad days');

const ca = join(inject('identity'), 'ca.pem');
const GIT_HOST = 'git.example.test';
/** The defaults are 5 minutes and 1. These let fewer lists be refreshed in one period, and spare the wait. */
const [FRESH_MS, refreshesPerSecond] = [4_000, 10];
/** How often a round repeats each `init` that takes less than a few seconds. Their median counts. */
const SHORT_RUNS = 3;

const CASES = ['terraform', 'tofu'].flatMap((cli) => [
  { cli, door: 'mirror', modules: 0, repositories: 0, name: '10 providers, `network_mirror`' },
  { cli, door: 'host', modules: 5, repositories: 0, name: '10 providers and 5 modules, `host` blocks' },
  { cli, door: 'host', modules: 5, repositories: 3, name: 'the same and 3 git sources' },
]);

test.for(CASES)('$cli: $name', async ({ cli, door, name, ...counts }) => {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on('.git/', repositories.serve);
  const names = Array.from({ length: 10 }, (_, index) => `acme/n${index}`);
  const providers = names.map((each) => registry.provider(each, { platforms: ['linux_amd64'], size: 2_000_000 }));
  const modules = await Promise.all(
    names.slice(0, counts.modules).map((each) => publishModule(registry, `${each}/aws`, { 'main.tf': Buffer.of() })),
  );
  const calls = names.slice(0, counts.repositories).map((each, index) => {
    repositories.commit(`${each}.git`, { 'main.tf': '' }, 'v1');
    return `module "g${index}" { source = "git::https://${GIT_HOST}/${each}.git?ref=v1" }\n`;
  });
  const other = registry.provider('acme/other');
  registry.latencyMs = 80;

  const run = (larder?: Larder): Promise<number> => {
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'git.tf'), calls.join(''));
    const rewrite = larder ? `[url "${larder.url}/git/${GIT_HOST}/"]\ninsteadOf = https://${GIT_HOST}/\n` : '';
    writeFileSync(join(directory, '.gitconfig'), rewrite);
    const env = { GIT_SSL_CAINFO: ca, NO_PROXY: 'localhost' };
    const from = larder ? { door, larder } : { door: 'direct', registry };
    return time(async () => {
      const { exitCode, output } = await init({ cli, providers, modules, directory, env, ...from });
      expect(exitCode, output).toBe(0);
    });
  };
  const git = { [GIT_HOST]: { ca } };

  const ms = await repeat(3, async () => {
    const direct = await run();
    const freshness = { versions: `${FRESH_MS}ms` };
    const larder = await startLarder({ registry, config: { git, freshness, limits: { refreshesPerSecond } } });
    await larder.get(`/providers/${other}/${other.archive().name}`); // the process has worked before
    const cold = await run(larder);
    await run(larder);
    const [old, fresh]: [number[], number[]] = [[], []];
    while (old.length < SHORT_RUNS) {
      await delay(FRESH_MS);
      old.push(await run(larder));
      fresh.push(await run(larder));
    }
    await larder.stop();

    // Without refreshing ahead, which would find the outage before a client does.
    const config = { git, data: larder.data, freshness: { versions: '0s' } };
    const unaware = await startLarder({ registry, config });
    registry.latencyMs = 0;
    await run(unaware);
    registry.latencyMs = 80;
    const repair = registry.on('', () => {});
    const silent = await run(unaware);
    const knownSilent: number[] = [];
    while (knownSilent.length < SHORT_RUNS) knownSilent.push(await run(unaware));
    repair();
    await unaware.kill();
    const wait = silent - median(fresh);
    return { direct, cold, fresh: median(fresh), old: median(old), wait, knownSilent: median(knownSilent) };
  });
  report(`**${cli}, ${name}:** nothing stored, against direct, ms`, ms.cold, ms.direct);
  report('all stored and lists fresh, against direct', ms.fresh, ms.direct);
  report('last used longer ago than `freshness.versions`, against fresh', ms.old, ms.fresh);
  report('every host silent: what the first `init` takes longer than fresh', ms.wait);
  report('every host known to be silent, against fresh', ms.knownSilent, ms.fresh);
});
