/** Runs the recipes of docs/own-modules.md with the real clients, which have no git credentials and no host block. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { parse } from 'yaml';
import { writeFiles } from '../support/freeze.ts';
import { startLarder } from '../support/larder.ts';
import { GIT_HOST, listVersions, MONOREPO, READER_TOKEN, readRecipe, startCompanyGit } from '../support/own-modules.ts';
import { startDeadEnd } from '../support/proxy.ts';
import { freePort, start, temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('terraform', 'tofu', 'terragrunt');
const CLIS = ['terraform', 'tofu'];
const NETWORK = 'platform/terraform-aws-network.git';

const { ca, registry, repositories, startOwn } = await startCompanyGit();
const deadEnd = await startDeadEnd();
const larder = await startOwn(); // the last test stops it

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

/** Starts a second Larder with another name, and without access to git. */
async function startSecond(change = (_config) => {}) {
  const port = await freePort();
  const name = `127.0.0.1:${port}`;
  const hosts = { 'larder.corp.example': larder.name, 'larder.plant.example': name };
  const config = parse(readRecipe('Chains and sealed mirrors', hosts)[0]);
  config.upstreams.hosts[larder.name].ca = ca;
  config.access = { tokens: [{ name: 'reader', token: READER_TOKEN }] };
  change(config);
  const env = { OUTER_TOKEN: READER_TOKEN, NO_PROXY: '127.0.0.1' };
  return Object.assign(await startLarder({ registry, port, config, env }), { name });
}

test('a range picks the newest tag, and a new one after the refresh request', async () => {
  for (const version of ['1.0.0', '1.1.0', '2.0.0']) release(version);
  const directories = CLIS.map(() => configure(larder.name));
  for (const [index, cli] of CLIS.entries())
    expect(await install(cli, directories[index]), cli).toBe('network 1.1.0, queue 1.1.0');

  release('1.2.0');
  const [create, request] = readRecipe('Release', { 'larder.corp.example': larder.name });
  const env = { LARDER_TOKEN: (await larder.command(create.trim().split(' ').slice(1))).output.trim() };
  await run(['sh', '-c', request], directories[0], larder.name, { env });
  expect(await install('tofu', directories[1])).toBe('network 1.2.0, queue 1.1.0');
  expect(await larder.command(['refresh', 'infra/queue/aws'], larder.url, env)).toMatchObject({ exitCode: 0 });
  for (const [index, cli] of CLIS.entries())
    expect(await install(cli, directories[index]), cli).toBe('network 1.2.0, queue 1.2.0');
});

describe('Terragrunt', () => {
  const [, recipe, wrapper] = readRecipe('Clients', { 'larder.corp.example': larder.name });
  const [settings] = readRecipe('Clients', { 'larder.corp.example': '127.0.0.1' }); // it leaves out the port
  const plan = (unit, exitCode = 0) =>
    run(['terragrunt', 'plan', '-no-color'], unit, larder.name, { settings, exitCode });
  const call = (source) => `module "m" { source = "${source}" }\noutput "release" { value = module.m.release }`;

  test('loses what a tfr:// module calls outside of its directory, which gaps foresees and a module block avoids', async () => {
    const unit = writeFiles({ 'terragrunt.hcl': recipe.replace('worker', 'queue') });
    expect(await plan(unit, 1)).toContain('Unreadable module directory');
    const foreseen = /terragrunt.hcl.* Terragrunt keeps only modules\/queue .*\.\.\/labels.*module block/;
    for (const command of ['warm', 'gaps']) {
      const { exitCode, output } = await larder.command([command, unit]);
      expect([exitCode, output], command).toEqual([1, expect.stringMatching(foreseen)]);
    }

    const output = 'output "release" { value = module.queue.release }';
    const mended = writeFiles({ 'terragrunt.hcl': '', 'main.tf': wrapper + output });
    expect(await plan(mended)).toContain('queue 1.1.0');
    expect(await larder.command(['gaps', mended])).toMatchObject({ exitCode: 0 });
  });

  test('gets a tfr:// module that has a link to each module that it reaches', async () => {
    const files = {
      'modules/worker/main.tf': call('./role'),
      'modules/worker/role': '-> ../role',
      'modules/worker/labels': '-> ../labels',
      'modules/role/main.tf': call('../labels'),
    };
    repositories.commit(MONOREPO, files, 'modules/worker/v1.1.0');
    await larder.admin('POST', '/refresh?module=infra/worker/aws');
    const unit = writeFiles({ 'terragrunt.hcl': recipe });
    expect(await plan(unit)).toContain('queue 1.2.0');
    expect(await larder.command(['gaps', unit])).toMatchObject({ exitCode: 0 });
  });
});

test('a second Larder serves them under its own name, keeps them private, and inherits blocks', async () => {
  const inner = await startSecond((config) => Object.assign(config, { freshness: { versions: '1s' } }));
  expect(await install('tofu', configure(inner.name), inner.name)).toBe('network 1.2.0, queue 1.2.0');
  for (const root of ['', `/registry/${larder.name}`])
    expect((await inner.get(`${root}/v1/modules/platform/network/aws/versions`)).status).toBe(401);
  await expect(listVersions(inner, 'platform/unknown/aws')).rejects.toThrow(/^404 /);

  const patterns = [`${larder.name}/platform/network/aws 1.0.0`];
  await larder.admin('PUT', '/blocks', { patterns, reason: 'it opens port 22' });
  await expect.poll(async () => (await inner.command(['block'])).output).toContain('it opens port 22');
});

test('init succeeds with the git host stopped, and in a sealed mirror with another name after export and import', async () => {
  release('1.3.0');
  await larder.admin('POST', '/refresh');
  const directory = configure(larder.name);
  expect(await larder.command(['warm', directory])).toMatchObject({ exitCode: 0 });

  await registry.stop();
  await larder.stop();
  await run(['rm', '-r', 'metadata', 'git'], larder.data);
  await larder.start();
  for (const cli of CLIS) expect(await install(cli, configure(larder.name)), cli).toBe('network 1.3.0, queue 1.3.0');

  const carried = temporaryDirectory();
  const exported = await larder.command(['export', carried]);
  expect(exported).toEqual({ exitCode: 0, output: expect.stringContaining('infra/modules is left out') });
  expect(readFileSync(join(carried, 'larder-export.json'), 'utf8')).not.toContain(GIT_HOST);
  await larder.stop();
  const sealed = await startSecond((config) => {
    config.sealed = true;
    delete config.upstreams.hosts[larder.name].credentials;
  });
  expect(await sealed.command(['import', carried])).toMatchObject({ exitCode: 0 });
  const settings = `host "${larder.name}" {\n  services = { "modules.v1" = "https://${sealed.name}/registry/${larder.name}/v1/modules/" }\n}\n`;
  for (const cli of CLIS) {
    expect(await install(cli, configure(sealed.name), sealed.name), cli).toBe('network 1.3.0, queue 1.3.0');
    expect(await install(cli, configure(larder.name), larder.name, { settings }), cli).toBe(
      'network 1.3.0, queue 1.3.0',
    );
  }
  for (const name of [sealed.name, larder.name])
    expect(await sealed.command(['gaps', configure(name)])).toMatchObject({ exitCode: 0 });
  // The stand-in is also both public registries.
  expect(registry.requests.filter(({ host }) => host !== GIT_HOST)).toEqual([]);
});
