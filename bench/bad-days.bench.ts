import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../test/support/git-host.ts';
import { type Larder, startLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { atEnd, temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { recordUnder, repeat, report, seconds } from './figures.ts';
import { publishModule } from './publish.ts';

recordUnder('Good and bad days');

const ca = join(inject('identity'), 'ca.pem');
const GIT_HOST = 'git.example.test';
/** The defaults are 5 minutes and 1. These let fewer lists be refreshed in one period, and spare the wait. */
const [FRESH_MS, refreshesPerSecond] = [4_000, 10];
const timeoutMs = 120_000;

const CASES = [
  { cli: 'terraform', gitSources: 0, name: 'Terraform' },
  { cli: 'tofu', gitSources: 3, name: 'OpenTofu, with 3 git sources' },
];

test.for(CASES)('$name', async ({ cli, gitSources, name }) => {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on('.git/', repositories.serve);
  const names = Array.from({ length: 10 }, (_, index) => `acme/n${index}`);
  const providers = names.map((each) => registry.provider(each, { platforms: ['linux_amd64'], size: 2_000_000 }));
  const modules = await Promise.all(
    names.slice(0, 5).map((each) => publishModule(registry, `${each}/aws`, { 'main.tf': Buffer.of() })),
  );
  const calls = names.slice(0, gitSources).map((each, index) => {
    repositories.commit(`${each}.git`, { 'main.tf': '' }, 'v1');
    return `module "g${index}" { source = "git::https://${GIT_HOST}/${each}.git?ref=v1" }\n`;
  });
  registry.latencyMs = 80;

  const run = (larder?: Larder): Promise<number> => {
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'git.tf'), calls.join(''));
    const rewrite = larder ? `[url "${larder.url}/git/${GIT_HOST}/"]\ninsteadOf = https://${GIT_HOST}/\n` : '';
    writeFileSync(join(directory, '.gitconfig'), rewrite);
    const env = { GIT_SSL_CAINFO: ca, NO_PROXY: 'localhost' };
    const from = larder ? { door: 'host', larder } : { door: 'direct', registry };
    return seconds(async () => {
      const { exitCode, output } = await init({ cli, providers, modules, directory, env, timeoutMs, ...from });
      expect(exitCode, output).toBe(0);
    });
  };
  const git = { [GIT_HOST]: { ca } };

  const times = await repeat(3, async () => {
    const direct = await run();
    const freshness = { versions: `${FRESH_MS}ms` };
    const larder = await startLarder({ registry, config: { git, freshness, limits: { refreshesPerSecond } } });
    const cold = await run(larder);
    await run(larder); // the first download from the cache checks each file
    await delay(FRESH_MS);
    const old = await run(larder);
    const fresh = await run(larder);
    await larder.stop();

    // Without refreshing ahead, which would find the outage before a client does.
    const config = { git, data: larder.data, freshness: { versions: '0s' } };
    const unaware = await startLarder({ registry, config });
    registry.latencyMs = 0;
    await run(unaware);
    registry.latencyMs = 80;
    const repair = registry.on('', () => {});
    const silent = await run(unaware);
    const knownSilent = await run(unaware);
    repair();
    await unaware.kill();
    return { direct, cold, fresh, old, wait: silent - fresh, knownSilent };
  });
  report(`**${name}:** a new process with an empty cache, against no mirror, s`, times.cold, times.direct);
  report('Everything cached, against no mirror, s', times.fresh, times.direct);
  report('Last used longer ago than `freshness.versions`, against just used, s', times.old, times.fresh);
  report('Outage: additional time for the first `init`, s', times.wait);
  report('Outage: each later `init`, against no outage, s', times.knownSilent, times.fresh);
});
