import { test } from 'vitest';
import { temporaryDirectory } from '../test/support/resources.ts';
import { AWS_VERSION } from './aws-provider.ts';
import { archive, CLIS, fillMirror, Job, larder, lockOf, startMirror } from './ci-jobs.ts';
import { earlierRelease } from './earlier.ts';
import { cpuSecondsOf, cpuSecondsOfPrograms, recordUnder, repeat, report } from './figures.ts';
import { shell } from './shell.ts';

recordUnder('`init` with the aws provider');

const ROOT = 'root';
const WITH_PROVIDERS = ['--providers', '.'];
const earlier = await startMirror(await earlierRelease());

/** Returns the CPU time of a job's `init`, without that of its set-up. */
async function timeInit(job: Job, setUp: (job: Job) => unknown): Promise<number> {
  await setUp(job);
  const cpu = await cpuSecondsOfPrograms(() => job.init(ROOT));
  await job.remove(ROOT);
  return cpu;
}

/** Returns the CPU time of `setup.sh --providers`, with its check, and of `init`. */
function timeJob(job: Job): Promise<number> {
  return cpuSecondsOfPrograms(() => job.setUp(...WITH_PROVIDERS).then(() => job.init(ROOT)));
}

test('filling the cache', async () => {
  const before = cpuSecondsOf(larder.pid);
  await fillMirror(larder);
  report(`Size of the zip of aws ${AWS_VERSION}, MB`, [archive.bytes.length / 1e6]);
  report("Larder's CPU time to fetch, verify and hash it once, s", [cpuSecondsOf(larder.pid) - before]);
  await fillMirror(earlier);
});

test.for(CLIS)('$name: one root module', async ({ cli, name }) => {
  const [lock, cache] = [await lockOf(cli), temporaryDirectory()];
  const createJob = (lockFile?: string, mirror = larder) =>
    new Job(cli, [ROOT], lockFile, { LARDER_PROVIDER_CACHE: cache }, mirror);
  const plainly = (job: Job) => job.setUp('--no-check');
  const withLinks = (job: Job) => job.setUp('--no-check', ...WITH_PROVIDERS);
  const first = await timeJob(createJob(lock));
  // Both releases share the unpacked provider, but each mirror's first job runs the check of the clients.
  await createJob(lock, earlier).setUp(...WITH_PROVIDERS);
  const times = await repeat(3, async () => ({
    plain: await timeInit(createJob(lock), plainly),
    later: await timeJob(createJob(lock)),
    laterWithEarlier: await timeJob(createJob(lock, earlier)),
    networkMirror: await timeInit(createJob(lock), (job) => job.useNetworkMirror()),
    plainUnit: await timeInit(createJob(lock).useTerragrunt(ROOT), plainly),
    unit: await timeInit(createJob(lock).useTerragrunt(ROOT), withLinks),
    plainUnlocked: await timeInit(createJob(), plainly),
    unlocked: await timeInit(createJob(), withLinks),
  }));
  await shell('chmod -R u+w "$1" && rm -r "$1"', [cache]);

  const compare = (work: string, values: number[], others: number[]) =>
    report(`${name}: ${work}, CPU s`, values, others);
  compare('`init` of a Terragrunt unit with a lock file', times.unit, times.plainUnit);
  compare('`init` of a root module without a lock file', times.unlocked, times.plainUnlocked);
  compare('`init` with `network_mirror`, without `--providers`', times.networkMirror, times.plain);
  compare('`setup.sh --providers` and `init` in a later job', times.later, times.plain);
  compare('the same in the first job of a machine', [first], times.plain.slice(0, 1));
  compare('the later job against the same job with Larder 0.6', times.later, times.laterWithEarlier);
});
