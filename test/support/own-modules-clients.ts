/** Runs the recipes of docs/modules.md with the real clients, which have no git credentials and no host block. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { MONOREPO, readRecipe, startCompanyGit } from './own-modules.ts';
import { startDeadEnd } from './proxy.ts';
import { start, temporaryDirectory } from './resources.ts';

/** Both, if the machine has them. */
export const CLIS = [...new Set([inject('cli'), ...(inject('missing').includes('tofu') ? [] : ['tofu'])])];
const NETWORK = 'platform/terraform-aws-network.git';

/** Starts the built program, with the releases 1.0.0, 1.1.0 and 2.0.0 of two modules at its git host. */
export async function startWithReleases() {
  const company = await startCompanyGit();
  const { ca, repositories } = company;
  const deadEnd = await startDeadEnd();
  const larder = await company.startOwn();

  function release(version: string): void {
    repositories.commit(NETWORK, { 'main.tf': `output "release" { value = "network ${version}" }` }, `v${version}`);
    const files = {
      'modules/queue/main.tf':
        'module "labels" { source = "../labels" }\noutput "release" { value = module.labels.release }',
      'modules/labels/main.tf': `output "release" { value = "queue ${version}" }`,
    };
    repositories.commit(MONOREPO, files, `modules/queue/v${version}`);
  }

  function configure(name: string): string {
    const directory = temporaryDirectory();
    const [network] = readRecipe('Your own modules', { 'larder.corp.example': name });
    const queue = network.replace('"network"', '"queue"').replace('platform/network', 'infra/queue');
    const output = 'output "releases" { value = join(", ", [module.network.release, module.queue.release]) }\n';
    writeFileSync(join(directory, 'main.tf'), network + queue + output);
    return directory;
  }

  /** Runs a program that can reach only 127.0.0.1, and has a token for the name. */
  async function run(
    [program, ...args]: string[],
    cwd: string,
    name = larder.name,
    { settings = '', env = {}, exitCode = 0 } = {},
  ) {
    const home = temporaryDirectory();
    writeFileSync(join(home, 'cli.tfrc'), readRecipe('Clients', { 'larder.corp.example': name })[0] + settings);
    const trust = { SSL_CERT_FILE: ca, CURL_CA_BUNDLE: ca, HTTPS_PROXY: deadEnd, NO_PROXY: '127.0.0.1' };
    const all = {
      PATH: process.env['PATH'],
      HOME: home,
      CHECKPOINT_DISABLE: '1',
      TF_CLI_CONFIG_FILE: join(home, 'cli.tfrc'),
      ...trust,
      ...env,
    };
    const { exited, output } = start(program, args, { cwd, env: all });
    expect(await exited, output()).toBe(exitCode);
    return output();
  }

  /** Returns what the installed modules say about themselves. */
  async function install(cli: string, directory: string, name = larder.name, options = {}): Promise<string> {
    await run([cli, 'init', '-upgrade', '-no-color'], directory, name, options);
    return /releases = "(.*)"/.exec(await run([cli, 'plan', '-no-color'], directory, name, options))?.[1];
  }

  for (const version of ['1.0.0', '1.1.0', '2.0.0']) release(version);
  return { ...company, larder, release, configure, run, install };
}
