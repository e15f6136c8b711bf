import { beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../test/support/resources.ts';
import { CLIS, countDownloads, fillMirror, Job, larder, lockOf } from './ci-jobs.ts';
import { cpuSecondsOfPrograms, recordUnder, report, seconds } from './figures.ts';
import { shell } from './shell.ts';

recordUnder('Many jobs on a new machine');
beforeAll(() => fillMirror(larder));

const [JOBS, JOBS_AT_ONCE, ROOTS] = [8, 4, ['network', 'database', 'service']];

/** Runs all jobs on a new machine. @param variable gets the directory that the jobs share, if they share one */
async function runJobs(cli: string, variable?: string, setUpOptions: string[] = []) {
  const [lock, shared] = [await lockOf(cli), temporaryDirectory()];
  const waiting = Array.from({ length: JOBS }, () => new Job(cli, ROOTS, lock, variable ? { [variable]: shared } : {}));
  const failures: string[] = [];
  const runner = async (): Promise<void> => {
    for (let job = waiting.pop(); job; job = waiting.pop()) {
      await job.setUp(...setUpOptions);
      for (const root of ROOTS) {
        const { exitCode, output } = await job.tryInit(root);
        if (exitCode !== 0) failures.push(output);
        await job.remove(root);
      }
    }
  };
  const before = await countDownloads();
  let wall = 0;
  const cpu = await cpuSecondsOfPrograms(async () => {
    wall = await seconds(() => Promise.all(Array.from({ length: JOBS_AT_ONCE }, runner)));
  });
  await shell('chmod -R u+w "$1" && rm -r "$1"', [shared]);
  return { cpu, wall, failures, downloads: (await countDownloads()) - before };
}

test.for(CLIS)('$name: many jobs', async ({ cli, name }) => {
  const plain = await runJobs(cli);
  const linked = await runJobs(cli, 'LARDER_PROVIDER_CACHE', ['--providers', '.']);
  const pluginCache = await runJobs(cli, 'TF_PLUGIN_CACHE_DIR');
  expect(plain.failures).toEqual([]);
  expect(linked.failures).toEqual([]);
  const jobs = `${name}, ${JOBS} jobs`;
  for (const [other, figures] of Object.entries({ '`host` blocks alone': plain, 'a plugin cache': pluginCache })) {
    const work = `${jobs}: \`--providers\` against ${other}`;
    report(`${work}, CPU s`, [linked.cpu], [figures.cpu]);
    report(`${work}, elapsed s`, [linked.wall], [figures.wall]);
    report(`${work}, downloads`, [linked.downloads], [figures.downloads]);
  }
  // Terraform's plugin cache is not safe for jobs that run at the same time.
  report(`${jobs}: failed runs of \`init\` with a plugin cache`, [pluginCache.failures.length]);
});
