import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, test, vi } from 'vitest';
import { startLarder } from '../test/support/larder.ts';
import { startDeadEnd } from '../test/support/proxy.ts';
import { startRegistry } from '../test/support/registry.ts';
import { start, temporaryDirectory } from '../test/support/resources.ts';
import { AWS_VERSION, readAwsProvider } from './aws-provider.ts';
import { cpuSecondsOf, cpuSecondsOfPrograms, IS_SMALL, recordUnder, repeat, report, seconds } from './figures.ts';
import { shell } from './shell.ts';

recordUnder('`init` with the aws provider');

const CLIS = [
  { cli: 'terraform', name: 'Terraform' },
  { cli: 'tofu', name: 'OpenTofu' },
];
const [JOBS, JOBS_AT_ONCE, ROOTS] = [8, 4, ['network', 'database', 'service']];
const LOCK_FILE = '.terraform.lock.hcl';
const CONFIGURATION = `terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
`;

const registry = await startRegistry();
const content = IS_SMALL ? { size: 2_000_000 } : { archive: await readAwsProvider() };
const provider = registry.provider('hashicorp/aws', {
  versions: [AWS_VERSION],
  platforms: ['linux_amd64'],
  ...content,
});
const archive = provider.archive();
// Only the two default registries, because the check of setup.sh runs each CLI for each registry.
const hosts = { 'registry.example.test': undefined, [registry.host]: undefined };
const larder = await startLarder({ registry, config: { upstreams: { hosts } } });
const ca = join(inject('identity'), 'ca.pem');
const commonVariables = {
  PATH: process.env['PATH'],
  CHECKPOINT_DISABLE: '1',
  SSL_CERT_FILE: ca,
  CURL_CA_BUNDLE: ca,
  HTTPS_PROXY: await startDeadEnd(),
  NO_PROXY: 'localhost',
};

/** A CI job. It has a home directory of its own, and a checkout with the root modules. */
class Job {
  private readonly home = temporaryDirectory();

  /** @param variables for all its steps; they name what the jobs of a machine share */
  constructor(
    private readonly cli: string,
    roots: string[],
    lock: string | undefined,
    private readonly variables: Record<string, string> = {},
  ) {
    for (const root of roots) {
      mkdirSync(this.path(root), { recursive: true });
      writeFileSync(this.path(root, 'main.tf'), CONFIGURATION);
      if (lock) writeFileSync(this.path(root, LOCK_FILE), lock);
    }
  }

  path(...names: string[]): string {
    return join(this.home, 'checkout', ...names);
  }

  /** Runs `setup.sh`, which writes `host` blocks. */
  async setUp(...options: string[]): Promise<void> {
    const script = 'url=$1; shift; curl -fsS "$url/setup.sh" | sh -s -- --job "$HOME/job" "$@"';
    await shell(script, [larder.url, ...options], { cwd: this.path(), env: this.env });
  }

  useNetworkMirror(): void {
    const file = join(this.home, 'job/mirror.tfrc');
    mkdirSync(join(file, '..'));
    writeFileSync(file, `provider_installation {\n  network_mirror {\n    url = "${larder.url}/providers/"\n  }\n}\n`);
    writeFileSync(join(file, '../env'), `export TF_CLI_CONFIG_FILE='${file}'\n`);
  }

  async tryInit(root: string): Promise<{ exitCode: number | null; output: string }> {
    const args = ['-ec', '. "$HOME/job/env"; exec "$0" init -no-color -input=false', this.cli];
    const { exited, output } = start('sh', args, { cwd: this.path(root), env: this.env, timeout: 600_000 });
    return { exitCode: await exited, output: output() };
  }

  async init(root: string): Promise<void> {
    const { exitCode, output } = await this.tryInit(root);
    expect(exitCode, output).toBe(0);
  }

  /** Removes a root module. The system would otherwise write its provider to the disk during the next measurement. */
  remove(root: string): Promise<void> {
    return rm(this.path(root), { recursive: true });
  }

  private get env(): NodeJS.ProcessEnv {
    return { ...commonVariables, HOME: this.home, ...this.variables };
  }
}

const locks = new Map<string, string>();

/** Returns the lock file that this CLI writes on this platform. */
async function lockOf(cli: string): Promise<string> {
  if (!locks.has(cli)) {
    const job = new Job(cli, ['root'], undefined);
    await job.setUp();
    await job.init('root');
    locks.set(cli, readFileSync(job.path('root', LOCK_FILE), 'utf8'));
    await job.remove('root');
  }
  return locks.get(cli) ?? '';
}

/** Returns how often Larder has sent the archive so far. Its other responses are too small to change the count. */
async function countDownloads(): Promise<number> {
  const metrics = `${(await larder.get('/metrics')).body}`;
  return Math.round(Number(/^larder_served_bytes_total (\S+)/m.exec(metrics)?.[1]) / archive.bytes.length);
}

test('filling the cache', async () => {
  const before = cpuSecondsOf(larder.pid);
  expect((await larder.get(`/providers/${provider}/${archive.name}`)).status).toBe(200);
  await vi.waitFor(() => larder.stored(1), 120_000);
  report(`Size of the zip of aws ${AWS_VERSION}, MB`, [archive.bytes.length / 1e6]);
  report("Larder's CPU time to fetch, verify and hash it once, s", [cpuSecondsOf(larder.pid) - before]);
});

test.for(CLIS)('$name: one root module', async ({ cli, name }) => {
  const lock = await lockOf(cli);
  const times = await repeat(1, async () => {
    const plain = new Job(cli, ['root'], lock);
    await plain.setUp();
    const hostBlocks = await seconds(() => plain.init('root'));
    await plain.remove('root');

    const mirrored = new Job(cli, ['root'], lock);
    mirrored.useNetworkMirror();
    const networkMirror = await seconds(() => mirrored.init('root'));
    await mirrored.remove('root');

    const cache = temporaryDirectory();
    const withLinks = (job: Job) => seconds(() => job.setUp('--providers', '.').then(() => job.init('root')));
    const firstJob = new Job(cli, ['root', 'further'], lock, { LARDER_PROVIDER_CACHE: cache });
    const before = await countDownloads();
    const first = await withLinks(firstJob);
    const further = await seconds(() => firstJob.init('further'));
    const later = await withLinks(new Job(cli, ['root'], lock, { LARDER_PROVIDER_CACHE: cache }));
    expect((await countDownloads()) - before).toBe(1);
    await shell('chmod -R u+w "$1" && rm -r "$1"', [cache]);
    return { hostBlocks, networkMirror, first, further, later };
  });
  const compare = (work: string, values: number[]): void => report(`${name}: ${work}, s`, values, times.hostBlocks);
  compare('`init` with `network_mirror`', times.networkMirror);
  compare('`setup.sh --providers` and the first `init` on a new machine', times.first);
  compare('`init` of each further root module', times.further);
  compare('`setup.sh --providers` and `init` in a later job', times.later);
});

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
