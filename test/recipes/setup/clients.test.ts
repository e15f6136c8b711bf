import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { testWith } from '../../support/resources.ts';
import {
  createMachine,
  EVERYTHING,
  HOMES,
  installedIn,
  lineOf,
  MAIN_TF,
  publicHosts,
  snapshot,
  startMirror,
  TOKEN,
  takeLeaks,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'mise', 'terragrunt', 'curl');
const mirrors = { open: await startMirror(), tokens: await startMirror({ access: WITH_TOKENS }) };

const UNIT = { 'terragrunt.hcl': 'terraform {\n  source = "tfr:///acme/app/aws?version=1.0.0"\n}\n' };

describe.for([
  ['open', 'empty', 'terraform'],
  ['open', 'used', 'tofu'],
  ['tokens', 'empty', 'tofu'],
  ['tokens', 'used', 'terraform'],
])('after the line of "Connect", %s, in the %s home', async ([access, kind, cliOfTerragrunt]) => {
  const machine = createMachine(HOMES[kind], { TG_TF_PATH: cliOfTerragrunt });
  const before = snapshot(machine.home);

  test('the mirror has confirmed the requests of both CLIs and git, and the token is only in private files', async () => {
    const { exitCode, output } = await machine.run(
      await lineOf(mirrors[access], access === 'tokens' ? TOKEN : undefined),
    );
    expect(exitCode, output).toBe(0);
    expect(output).toContain('has confirmed 10 requests');
    expect(output).not.toContain(TOKEN);
    const modes = Object.values(snapshot(machine.home))
      .filter((file) => file.includes('laptop#1'))
      .map((file) => file.slice(0, 3));
    expect(modes).toEqual(access === 'tokens' ? ['600', '600', '600', '600'] : []);
    expect(snapshot(machine.temporary)).toEqual({});
    expect(takeLeaks()).toEqual([]);
    expect(await mirrors[access].admin('GET', '/failures')).toEqual({ failed: [], refused: [] });
  });

  test.for([
    ['terraform init', { 'main.tf': MAIN_TF }],
    ['tofu init', { 'main.tf': MAIN_TF }],
    ['terragrunt init', UNIT],
    ['TG_PROVIDER_CACHE=1 terragrunt init', UNIT],
  ])('%s gets a provider, a registry module and git modules, and asks no public host', async ([command, files]) => {
    const directory = join(machine.root, command.replace(/\W/g, '-'));
    writeFiles(directory, files);
    const { exitCode, output } = await machine.runInNewShell(`cd ${directory}\n${command}`, {
      XDG_CACHE_HOME: join(directory, 'cache'),
    });
    expect(exitCode, output).toBe(0);
    expect(installedIn(directory)).toEqual(EVERYTHING);
    expect(takeLeaks()).toEqual([]);
  });

  if (kind === 'used') {
    test("OpenTofu still sends the token of the user's login", async () => {
      const source = publicHosts.module('private.example.test/acme/net/aws', {
        '1.0.0': 'https://files.example.test/net.zip',
      });
      writeFiles(machine.project, { 'main.tf': `module "net" {\n  source = "${source}"\n}\n` });
      expect(await machine.runInNewShell('tofu get')).toMatchObject({ exitCode: 0 });
      expect(takeLeaks()).toContain('private.example.test/v1/modules/acme/net/aws/versions Bearer token-of-a-login');
    });
  }

  test('--undo restores the home byte for byte', async () => {
    const { exitCode, output } = await machine.run('sh ~/.larder-setup/setup.sh --undo');
    expect(exitCode, output).toBe(0);
    expect(snapshot(machine.home)).toEqual(before);
  });
});

describe('what cannot be made safe', async () => {
  const larder = mirrors.tokens;
  const machine = createMachine({}, { TG_TF_PATH: 'tofu' });
  const NETWORK_MIRROR = {
    '.terraformrc': `provider_installation {\n  network_mirror { url = "${larder.url}/providers/" }\n}\n`,
  };
  const CACHE = { TG_PROVIDER_CACHE: '1', XDG_CACHE_HOME: machine.temporary };
  const check = (variables = {}) => machine.runInNewShell('sh ~/.larder-setup/setup.sh --check', variables);
  const command = (name: string, variables = {}) =>
    larder.command([name, machine.project, '--client', 'opentofu'], larder.url, {
      HOME: machine.home,
      SSL_CERT_FILE: join(larder.data, 'tls/ca.pem'),
      ...variables,
    });
  const gaps = (variables = {}) => command('gaps', variables);

  test('the set-up writes no token where Terragrunt would send it to the public registry', async () => {
    writeFiles(machine.home, NETWORK_MIRROR);
    const before = snapshot(machine.home);
    const { exitCode, output } = await machine.run(await lineOf(larder, TOKEN), CACHE);
    expect(output).toMatch(/TG_PROVIDER_CACHE is set: .*\.terraformrc.*\n.*nothing was changed/);
    expect([exitCode, snapshot(machine.home)]).toEqual([1, before]);
  });

  test("network_mirror with Terragrunt's cache sends the token past the mirror; --check and gaps name that", async () => {
    const setup = await machine.run(await lineOf(larder, TOKEN));
    expect(setup).toEqual({ exitCode: 0, output: expect.stringContaining('warning: do not set TG_PROVIDER_CACHE') });
    writeFiles(machine.project, { 'main.tf': MAIN_TF, 'terragrunt.hcl': '' });
    const named =
      /provider_installation block in .*\.terraformrc, Terragrunt asks the public registry for modules, and sends it/;
    expect(await check(CACHE)).toEqual({ exitCode: 1, output: expect.stringMatching(named) });
    expect(await command('warm')).toMatchObject({ exitCode: 0 });
    expect(await gaps(CACHE)).toEqual({ exitCode: 1, output: expect.stringMatching(named) });
    expect(await gaps()).toEqual({ exitCode: 0, output: expect.stringMatching(/note: .*TG_PROVIDER_CACHE/) });
    expect(takeLeaks()).toEqual([]);

    await machine.runInNewShell('terragrunt init', CACHE);
    expect(takeLeaks()).toContain(`registry.opentofu.org/v1/modules/acme/net/aws/versions Bearer ${TOKEN}`);
    rmSync(join(machine.home, '.terraformrc'));
    expect(await gaps(CACHE)).toMatchObject({ exitCode: 0 });
  });

  test('so does a tfr:// source with the name of a registry', async () => {
    const unit = UNIT['terragrunt.hcl'].replace('///', '//registry.opentofu.org/');
    writeFiles(machine.project, { 'live/terragrunt.hcl': unit });
    expect(await check()).toEqual({
      exitCode: 1,
      output: expect.stringContaining(
        './live/terragrunt.hcl:2: for tfr://registry.opentofu.org/, Terragrunt asks that registry itself, and sends it your token',
      ),
    });
    expect(await gaps()).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/live\/terragrunt\.hcl.*Terragrunt asks registry\.opentofu\.org itself/),
    });
    expect(takeLeaks()).toEqual([]);

    await machine.runInNewShell('cd live; terragrunt init');
    expect(takeLeaks().join('\n')).toContain(`Bearer ${TOKEN}`);
    rmSync(join(machine.project, 'live'), { recursive: true });
  });

  const OTHER_HOST = 'host "registry.terraform.io" {\n  services = { "modules.v1" = "https://old.example.test/" }\n}\n';
  test.for([
    ['TF_CLI_CONFIG_FILE', {}, 'export TF_CLI_CONFIG_FILE=~/.profile', 'because TF_CLI_CONFIG_FILE is set'],
    [
      'a later host block',
      { '.terraform.d/old.tfrc': OTHER_HOST },
      '',
      'old.tfrc leads registry.terraform.io elsewhere',
    ],
    [
      'another token',
      {},
      'export TF_TOKEN_registry_opentofu_org=other',
      'TF_TOKEN_registry_opentofu_org is set, and overrides',
    ],
    [
      'a shell without the variables',
      {},
      'unset TG_TF_DEFAULT_REGISTRY_HOST',
      'for tfr:/// Terragrunt asks another registry, and sends it',
    ],
    ['GIT_SSL_CAINFO', {}, 'export GIT_SSL_CAINFO=$(cat ~/.larder-setup/ca-source)', 'GIT_SSL_CAINFO is set'],
    [
      'an earlier insteadOf',
      { '.config/git/config': '[url "git@github.com:"]\ninsteadOf = https://github.com/\n' },
      '',
      '.config/git/config',
    ],
    [
      'a filesystem_mirror',
      { '.tofurc': 'provider_installation {\n  filesystem_mirror { path = "/nonexistent" }\n}\n' },
      '',
      '.tofurc goes first',
    ],
  ])('--check names %s, and asks no public host', async ([_name, files, command, named]) => {
    writeFiles(machine.home, files);
    const { exitCode, output } = await machine.runInNewShell(`${command}\nsh ~/.larder-setup/setup.sh --check`);
    for (const name of Object.keys(files)) rmSync(join(machine.home, name));
    expect(output).toContain(named);
    expect([exitCode, takeLeaks()]).toEqual([1, []]);
  });

  test('--check fails when the mirror is away', async () => {
    expect(readFileSync(join(machine.home, '.larder-setup/url'), 'utf8')).toBe(`${larder.url}\n`);
    await larder.stop();
    const { exitCode, output } = await check();
    expect(output).toMatch(/^error: the mirror at \S+ does not answer \(curl: .*--undo\n$/);
    expect(exitCode).toBe(1);
  });
});
