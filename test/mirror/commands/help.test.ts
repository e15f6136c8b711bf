/** Reads the help of every command, runs its examples, and tries each other spelling. */

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Subcommand } from '../../../src/cli/output/help.ts';
import { writeFiles } from '../../support/freeze.ts';
import { program, runCommand, startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { GIT_HOST, startCompanyGit } from '../../support/own-modules.ts';
import { writeRelease } from '../../support/own-providers.ts';
import { freePort } from '../../support/resources.ts';
import { atTerminal } from '../../support/terminal.ts';

const { registry, repositories, ca } = await startCompanyGit();
const [aws] = ['registry.terraform.io', 'registry.opentofu.org'].map((host) =>
  registry.provider(`${host}/hashicorp/aws`, { versions: ['3.0.0', '5.1.0'], size: 100 }),
);
registry.provider('registry.example.test/platform/vault');
// doctor checks every configured host.
registry.provider(`${registry.host}/acme/any`, { size: 100 });
await registry.cli('tofu', ['1.9.0']);
repositories.commit('platform/network.git', { 'main.tf': '' }, 'v1.0.0');
const larder = await startInProcess({
  registry,
  config: {
    providers: { namespaces: { 'terraform.local/platform': {} } },
    clis: { 'releases.hashicorp.com': null, 'get.opentofu.org': { ca } },
    git: { [GIT_HOST]: { ca, username: 'git', token: 'token-of-git' } },
    modules: {
      hostname: 'larder.example.test',
      namespaces: { platform: { repository: `${GIT_HOST}/platform/{name}.git`, system: 'aws' } },
    },
    warm: { client: 'tofu', platforms: ['linux_amd64'] },
  },
});

const commands = program.commands.filter((command) => command instanceof Subcommand);
const printed = (output: string | RegExp) => ({ exitCode: 0, output: expect.stringMatching(output) });
const readHelp = async (...args: string[]) => (await runCommand([...args, '--help'])).output;

describe('the help', () => {
  test('lists every command in a group, then the first steps and the way to the manual', async () => {
    const help = await readHelp();
    expect(commands).toHaveLength(program.commands.length);
    for (const command of commands) expect(help).toMatch(new RegExp(`^  ${command.name()}\\b.* [A-Z]\\w+ `, 'm'));
    expect(help).not.toContain('\nCommands:');
    expect(help).toMatch(/^Run a mirror:.*^Fill the cache:.*^First steps:\n {2}larder serve .*choose Manual/ms);
  });

  test.for(commands.map((command) => [command.name(), command] as const))(
    'of %s has a sentence, its own options first, and the exit codes',
    async ([name, { about }]) => {
      const help = await readHelp(name);
      expect(about.summary).toMatch(/^[A-Z].*\.$/);
      const shared = about.role ? ['Shared options:'] : [];
      const headings = help.match(/^(?:Options|Shared options|Example|Exit codes)(?=s?:$)/gm);
      expect(headings?.map((heading) => `${heading}:`)).toEqual(['Options:', ...shared, 'Example:', 'Exit codes:']);
      expect(help.replaceAll(/\s+/g, ' ').match(/a token with the role (\w+)/)?.[1]).toBe(about.role);
    },
  );
});

test('every example in the help works, with a token that has only the role which the help names', async () => {
  const archive = aws.archive('5.1.0', 'linux_amd64').bytes;
  const directory = writeFiles({
    'infrastructure/main.tf': 'provider "aws" {}',
    '.terraform.lock.hcl': `provider "${aws}" {\n  version = "5.1.0"\n}\n`,
    'larder.yaml': readFileSync(larder.configFile, 'utf8'),
  });
  writeFileSync(join(directory, 'terraform-provider-random_3.7.2_linux_amd64.zip'), archive);
  cpSync(writeRelease('widget').directory, join(directory, 'dist'), { recursive: true });
  const before = process.cwd();
  process.chdir(directory);
  onTestFinished(() => process.chdir(before));
  atTerminal(`${LARDER_ADMIN_TOKEN}\n`); // for login
  for (const version of ['3.0.0', '5.1.0']) await larder.command(['warm', '--provider', `${aws} ${version}`]);
  const tokens = { admin: LARDER_ADMIN_TOKEN };
  for (const [role, roles] of Object.entries({
    read: ['read'],
    warm: ['read', 'warm'],
    refresh: ['refresh'],
    publish: ['publish'],
  }))
    tokens[role] = (await larder.admin('POST', '/tokens', { name: role, roles })).token;

  for (const command of commands) {
    const [, examples = ''] = /^Examples?:\n(.*?)\n\n/ms.exec(await readHelp(command.name())) ?? [];
    expect(examples, command.name()).toContain(`larder ${command.name()}`);
    for (const example of examples.split('\n')) {
      const [{ id }] = await larder.admin('GET', '/jobs');
      const line = (/larder ([^|)]*)/.exec(example)?.[1] ?? '')
        .replace('https://larder.corp.example', larder.url)
        .replace('registry.corp.example', 'registry.example.test')
        .replace(/\d{17}-\w+/, id);
      const args = Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word);
      if (command.name() === 'serve' && !args.includes('--check')) args.push('--check'); // or it would not return
      const LARDER_TOKEN = tokens[command.about.role ?? 'admin'];
      const { exitCode, output } = await larder.command(args, larder.url, { LARDER_TOKEN });
      // Nothing has been unused for 90 days, so that purge finds nothing.
      expect.soft(exitCode, `${example}\n${output}`).toBe(/purge .*--unused/.test(line) ? 1 : 0);
    }
  }
});

describe('other spellings', () => {
  test.for([
    ['list', 'ls'],
    ['version', '--version'],
    ['help block', 'block --help'],
    ['block --list', 'block'],
    ['allow --list', 'allow'],
    ['pin --list', 'pin'],
    ['tokens --list', 'tokens'],
    ['jobs --list', 'jobs'],
    ['unseal', 'seal --off'],
  ])('larder %s does what larder %s does', async ([alias, original]) => {
    const { output } = await larder.command(original.split(' '));
    expect(await larder.command(alias.split(' '))).toEqual({ exitCode: 0, output });
  });

  test('--list with a pattern changes no rule', async () => {
    const refusal = { exitCode: 2, output: 'larder: --list takes no pattern\n' };
    expect(await larder.command(['block', '--list', 'acme/listed', '--reason', 'no'])).toEqual(refusal);
    expect(await larder.command(['allow', '--list', 'acme/listed 1.0.0'])).toEqual(refusal);
  });

  test.for(['tofu', 'opentofu'])('%s names OpenTofu in flags, lists and the API', async (name) => {
    const covered = /^for linux_amd64 with OpenTofu$/m;
    expect(await larder.command(['warm', '--provider', 'hashicorp/aws', '--client', name])).toEqual(printed(covered));
    const files = [{ path: 'list.txt', text: `${name} 1.9.1` }];
    const gaps = await larder.admin('POST', '/gaps', { client: name, clis: [`${name} 1.9.0`], files });
    expect(gaps).toMatchObject({ clients: ['opentofu'], problems: [] });
    expect(gaps.missing.map(({ subject }) => subject.address)).toEqual(Array(2).fill('get.opentofu.org/opentofu/tofu'));
    expect((await larder.get(`/renovate/${name}.json`)).json()).toEqual(
      (await larder.get('/renovate/tofu.json')).json(),
    );
  });

  test('tofu names OpenTofu in the setting warm.client', async () => {
    expect(await larder.admin('POST', '/gaps', { providers: ['hashicorp/aws'] })).toMatchObject({
      clients: ['opentofu'],
    });
  });

  test('a wrong value gets one line that says what is allowed', async () => {
    expect((await larder.command(['gaps', '--client', 'pulumi'])).output).toMatch(/^.*terraform, tofu, opentofu\.\n$/);
    expect((await larder.command(['ls', '--unused', 'long'])).output).toMatch(
      /^larder: unused is not valid: [^\\]*\n$/,
    );
    await expect(larder.admin('POST', '/gaps', { client: 'pulumi' })).rejects.toThrow(
      'client is not valid: write terraform, tofu or opentofu',
    );
  });
});

describe('an address without a hostname', () => {
  const taken = (pattern: string) =>
    `larder: using '*/${pattern}', which matches registry.terraform.io/acme/short, registry.opentofu.org/acme/short and`;

  test('works in every command that takes patterns, which says what it has taken', async () => {
    for (const host of ['registry.terraform.io', 'registry.opentofu.org']) {
      const provider = registry.provider(`${host}/acme/short`, { versions: ['1.0.0'], size: 100 });
      await larder.command(['warm', '--provider', `${provider}`]);
    }
    const both = /opentofu.org\/acme\/short 1.0.0.*\n.*terraform.io\/acme\/short 1.0.0/;
    const steps: [string[], RegExp][] = [
      [['ls'], both],
      [['usage'], /no download was counted/],
      [['pin'], /^\*\/acme\/short 1.0.0$/m],
      [['unpin'], /unpinned/],
      [['allow'], /terraform.io\/acme\/short 1.0.0 +offered/],
      [['allow', '--reason', 'again'], /opentofu.org\/acme\/short 1.0.0 +offered/],
      [['export', writeFiles({})], /^2 exported$/m],
      [['block', '--reason', 'bad'], /^\*\/acme\/short 1.0.0 +blocked by admin/m],
      [['ls'], /linux_amd64 +blocked\n.*linux_amd64 +blocked\n/],
      [['unblock'], /the block was removed/],
      [['ls'], /linux_amd64\n.*linux_amd64\n/],
      [['purge'], both],
    ];
    for (const [args, expected] of steps) {
      const result = await larder.command([...args, 'acme/short 1.0.0']);
      expect(result, args[0]).toEqual(printed(expected));
      expect(result.output, args[0]).toContain(taken('acme/short 1.0.0'));
    }
  });

  test('leaves the output of --json alone', async () => {
    expect(await larder.command(['ls', 'acme/none', '--json'])).toEqual({ exitCode: 0, output: '[]\n' });
  });

  test('is refused as a single name, which could be a namespace or a provider', async () => {
    const hint = expect.stringContaining("'*/*/aws' for all providers");
    expect(await larder.command(['block', 'aws', '--reason', 'bad'])).toEqual({ exitCode: 2, output: hint });
  });
});

describe('at a terminal', () => {
  const pinned = registry.provider('acme/pinned', { versions: ['1.0.0'], size: 100 });
  const storePinned = async () => {
    await larder.command(['warm', '--provider', `${pinned}`]);
    await larder.command(['pin', `${pinned}`]);
  };

  test('ls has column headings, and says when nothing matches', async () => {
    await storePinned();
    atTerminal();
    expect(await larder.command(['ls', `${pinned}`])).toEqual(printed(/^RELEASE +SIZE +LAST USE +PIN +PLATFORMS/));
    expect((await larder.command(['ls', '*/acme/none'])).output).toBe(
      `nothing in the cache matches (the mirror at ${larder.url})\n`,
    );
  });

  test.for([
    { typed: '\n', flags: [], exitCode: 2, left: 1, isAsked: true },
    { typed: 'y\n', flags: [], exitCode: 0, left: 0, isAsked: true },
    { typed: '\n', flags: ['--pinned'], exitCode: 0, left: 0, isAsked: false },
    { typed: '\n', flags: ['--dry-run'], exitCode: 0, left: 1, isAsked: false },
  ])('purge $flags of a pinned version, with the answer $typed', async ({ typed, flags, exitCode, left, isAsked }) => {
    await storePinned();
    const shown = atTerminal(typed);
    expect((await larder.command(['purge', `${pinned}`, ...flags])).exitCode).toBe(exitCode);
    expect(shown().includes('remove it anyway? [y/N]')).toBe(isAsked);
    expect(await larder.admin('GET', `/inventory?pattern=${pinned}`)).toHaveLength(left);
  });
});

test.for([
  [larder.url.replace('https', 'http'), `the mirror probably expects TLS: try ${larder.url}`],
  [`https://localhost:${await freePort()}`, 'check the port, and that the mirror is running'],
])('wrong address %# of the mirror gets advice', async ([url, advice]) => {
  const { exitCode, output } = await larder.command(['ls'], url, { HTTPS_PROXY: undefined });
  expect(output).toContain(advice);
  expect(exitCode).toBe(2);
});
