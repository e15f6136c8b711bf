// What the benchmarks of CI jobs share: a mirror with the aws provider, and the jobs.
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { type Larder, startLarder } from '../test/support/larder.ts';
import { startDeadEnd } from '../test/support/proxy.ts';
import { startRegistry } from '../test/support/registry.ts';
import { start, temporaryDirectory } from '../test/support/resources.ts';
import { AWS_VERSION, readAwsProvider } from './aws-provider.ts';
import { IS_SMALL } from './figures.ts';
import { shell } from './shell.ts';

export const CLIS = [
  { cli: 'terraform', name: 'Terraform' },
  { cli: 'tofu', name: 'OpenTofu' },
];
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
export const archive = provider.archive();
// Only the two default registries, because the check of setup.sh runs each CLI for each registry.
const hosts = { 'registry.example.test': undefined, [registry.host]: undefined };
/** @param main another build of Larder */
export const startMirror = (main?: string): Promise<Larder> =>
  startLarder({ registry, config: { upstreams: { hosts } }, ...(main && { main }) });
export const larder = await startMirror();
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
export class Job {
  private readonly home = temporaryDirectory();
  private isTerragrunt = false;
  private hasLinks = false;

  /** @param variables for all its steps; they name what the jobs of a machine share */
  constructor(
    private readonly cli: string,
    roots: string[],
    lock: string | undefined,
    private readonly variables: Record<string, string> = {},
    private readonly mirror: Larder = larder,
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
    this.hasLinks = options.includes('--providers');
    const script = 'url=$1; shift; curl -fsS "$url/setup.sh" | sh -s -- --job "$HOME/job" "$@"';
    await shell(script, [this.mirror.url, ...options], { cwd: this.path(), env: this.env });
  }

  /** Makes a root module a Terragrunt unit, whose source is another directory. */
  useTerragrunt(root: string): this {
    this.isTerragrunt = true;
    mkdirSync(this.path('module'));
    renameSync(this.path(root, 'main.tf'), this.path('module/main.tf'));
    writeFileSync(this.path(root, 'terragrunt.hcl'), 'terraform {\n  source = "../module"\n}\n');
    return this;
  }

  useNetworkMirror(): void {
    const file = join(this.home, 'job/mirror.tfrc');
    mkdirSync(join(file, '..'));
    writeFileSync(
      file,
      `provider_installation {\n  network_mirror {\n    url = "${this.mirror.url}/providers/"\n  }\n}\n`,
    );
    writeFileSync(join(file, '../env'), `export TF_CLI_CONFIG_FILE='${file}'\n`);
  }

  async tryInit(root: string): Promise<{ exitCode: number | null; output: string }> {
    const program = this.isTerragrunt ? 'terragrunt' : this.cli;
    const args = ['-ec', '. "$HOME/job/env"; exec "$0" init -no-color -input=false', program];
    const { exited, output } = start('sh', args, { cwd: this.path(root), env: this.env, timeout: 600_000 });
    return { exitCode: await exited, output: output() };
  }

  async init(root: string): Promise<void> {
    const { exitCode, output } = await this.tryInit(root);
    expect(exitCode, output).toBe(0);
    if (this.hasLinks) expect(output).toContain('Using previously-installed');
  }

  /** Removes a root module. The system would otherwise write its provider to the disk during the next measurement. */
  async remove(root: string): Promise<void> {
    await rm(this.path(root), { recursive: true });
    await rm(join(this.home, '.cache/terragrunt'), { recursive: true, force: true });
  }

  private get env(): NodeJS.ProcessEnv {
    return { ...commonVariables, HOME: this.home, TG_TF_PATH: this.cli, ...this.variables };
  }
}

const locks = new Map<string, string>();

/** Returns the lock file that this CLI writes on this platform. */
export async function lockOf(cli: string): Promise<string> {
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
export async function countDownloads(): Promise<number> {
  const metrics = `${(await larder.get('/metrics')).body}`;
  return Math.round(Number(/^larder_served_bytes_total (\S+)/m.exec(metrics)?.[1]) / archive.bytes.length);
}

/** Lets Larder fetch the archive, and waits until it is stored. */
export async function fillMirror(mirror: Larder): Promise<void> {
  expect((await mirror.get(`/providers/${provider}/${archive.name}`)).status).toBe(200);
  await vi.waitFor(() => mirror.stored(1), 120_000);
}
