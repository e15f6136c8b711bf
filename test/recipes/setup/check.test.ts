/** The check of both scripts on machines and mirrors that are healthy, or nearly so. */
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { type Larder, startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';
import { publish, rootOf } from './providers-world.ts';
import {
  createMachine,
  createPath,
  locate,
  PWSH,
  startMirror,
  TOKEN,
  takeLeaks,
  variablesForPwsh,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('curl', 'tofu', 'terraform', 'mise', 'pwsh');
const larder = await startMirror();

/** Returns a machine whose `setUp` runs a script with the options of setup.sh. */
async function create(language: string, mirror: Larder, path: string, files = {}) {
  const machine = createMachine(files, { PATH: `${path}:${createPath(['git'])}:/usr/bin:/bin` });
  writeFileSync(join(machine.root, `setup.${language}`), (await mirror.get(`/setup.${language}`)).body);
  const setUp = (options: string, variables = {}) => {
    if (language === 'sh') return machine.run(`sh ../setup.sh ${options}`, variables);
    const text = `try { ../setup.ps1 ${options.replace(/--(\w+)-?/g, '-$1')} } catch { "error: $_"; exit 1 }; exit 0`;
    return machine.run(text, { ...variablesForPwsh(machine), ...variables }, [locate('pwsh'), ...PWSH.slice(1)]);
  };
  return { ...machine, setUp };
}

/** Behaves like a shim of tenv 4.14 for a CLI of which no version is installed. */
const TENV_SHIM = `[ "$TENV_AUTO_INSTALL" != true ] || touch "$HOME/installed"
echo 'Failed to detect a version allowing to call terraform : no compatible version found'
exit 42`;

describe.for(['sh', 'ps1'])('setup.%s', (language) => {
  test.for(['', '--job ../job'])(
    "keeps its changes with '%s' when only one of tenv's CLIs has a version",
    async (options) => {
      const machine = await create(language, larder, createPath(['tofu'], { terraform: TENV_SHIM, tenv: '' }));
      const { exitCode, output } = await machine.setUp(options, { TENV_AUTO_INSTALL: 'true' });
      expect(exitCode, output).toBe(0);
      expect(output).toMatch(/not checked: terraform .*\n +Failed to detect a version/);
      expect(output).toContain('has confirmed 5 requests');
      expect(existsSync(join(machine.home, 'installed'))).toBe(false);
    },
  );

  test('confirms nothing when neither a CLI nor git runs', async () => {
    const path = createPath([], { tofu: TENV_SHIM, git: 'echo "no developer tools were found" >&2; exit 1' });
    const machine = await create(language, larder, path);
    const unchecked = expect.stringMatching(/not checked: git .*not checked: neither tofu nor terraform runs/s);
    expect(await machine.setUp('')).toEqual({ exitCode: 0, output: unchecked });
    expect(await machine.setUp('--check')).toEqual({ exitCode: 1, output: unchecked });
  });

  test("checks mise's shim with a global version, and not the one with a project's version", async () => {
    const shims = createPath([]);
    const config = '[tools]\nopentofu = "1.11.5"\n';
    const machine = await create(language, larder, `${shims}:${createPath(['mise'])}`, {
      '.config/mise/config.toml': config,
    });
    writeFiles(machine.project, { '.tool-versions': 'terraform 1.15.5\n' });
    const data = join(machine.root, 'mise');
    for (const [cli, directory] of Object.entries({ tofu: 'opentofu/1.11.5', terraform: 'terraform/1.15.5' })) {
      mkdirSync(join(data, 'installs', directory), { recursive: true });
      symlinkSync(locate(cli), join(data, 'installs', directory, cli));
      symlinkSync(locate('mise'), join(shims, cli));
    }
    const { exitCode, output } = await machine.setUp('--job ../job', { MISE_DATA_DIR: data });
    expect(exitCode, output).toBe(0);
    expect(output).toContain("ok: tofu's request for providers of registry.opentofu.org");
    expect(output).toContain('not checked: terraform');
    expect(takeLeaks()).toEqual([]);
  });

  test('still fails for a CLI that runs and does not reach the mirror', async () => {
    const files = { '.terraformrc': 'provider_installation {\n  filesystem_mirror { path = "/nonexistent" }\n}\n' };
    const machine = await create(language, larder, createPath(['tofu']), files);
    expect(await machine.setUp('', { TF_CLI_ARGS: '-input=false' })).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/\.terraformrc goes first\. See \S+section=providers-that-you-keep-elsewhere/),
    });
  });

  test('warns of the registries that the mirror cannot reach, unless it is sealed', async () => {
    const registry = await startRegistry();
    const upstreams = { hosts: { 'registry.example.test': undefined, [registry.host]: undefined } };
    const tls = { mode: 'selfsigned', cert: undefined, key: undefined };
    const mirror = await startLarder({ registry, config: { tls, upstreams, access: WITH_TOKENS } });
    registry.provider('registry.opentofu.org/acme/demo');
    registry.on('registry.terraform.io/.well-known/', (_req, res) => res.writeHead(403).end('Blocked by the firewall'));
    const machine = await create(language, mirror, createPath(['tofu']));
    const bundle = join(machine.home, '.larder-setup/ca-bundle.pem');
    const warningsOf = async (options: string) => {
      const { exitCode, output } = await machine.setUp(
        options,
        options ? { SSL_CERT_FILE: bundle } : { LARDER_TOKEN: TOKEN },
      );
      expect(exitCode, output).toBe(0);
      return output.match(/^warning: .*/gm) ?? [];
    };
    const warning = expect.stringMatching(/cannot reach registry\.terraform\.io, .*larder doctor$/);
    expect(await warningsOf('')).toEqual([warning]);
    expect(await warningsOf('--check')).toEqual([warning]);
    // No client has needed that registry, so the operator has nothing to do.
    expect(JSON.stringify(await mirror.admin('GET', '/status'))).not.toMatch(/lastTrouble|firewall/);
    expect(`${(await mirror.get('/metrics')).body}`).not.toMatch(/^larder_upstream_requests_total.*UPSTREAM_.* [1-9]/m);
    await mirror.admin('PUT', '/seal', { sealed: true });
    expect(await warningsOf('--check')).toEqual([]);
  });
});

describe('a later job with --providers', async () => {
  const tokens = ['first', 'later'].map((name) => ({ name, token: `token-of-a-${name}-job`, roles: ['read'] }));
  const mirror = await startMirror({ access: { ...WITH_TOKENS, tokens } });
  const recorder = `echo >>"$TMPDIR/starts"; exec ${locate('tofu')} "$@"`;
  const programs = createPath([], { tofu: recorder, terraform: TENV_SHIM });
  const machine = await create('sh', mirror, programs);
  writeFiles(machine.project, await rootOf(publish('registry.opentofu.org/acme/checked')));
  const cache = join(machine.root, 'providers');
  let jobs = 0;
  /** Runs a job with a home directory of its own. */
  const runJob = async (variables = {}, files = {}) => {
    const HOME = join(machine.root, `home-${jobs++}`);
    writeFiles(HOME, { '.profile': '', ...files });
    writeFiles(machine.temporary, { starts: '' });
    const all = { HOME, LARDER_TOKEN: 'token-of-a-later-job', LARDER_PROVIDER_CACHE: cache, ...variables };
    const result = await machine.setUp('--job ~/job --providers .', all);
    return { ...result, starts: readFileSync(join(machine.temporary, 'starts'), 'utf8').length };
  };

  test('starts no client, and repeats what was not checked', async () => {
    expect(await runJob({ LARDER_TOKEN: 'token-of-a-first-job' })).toMatchObject({ exitCode: 0, starts: 2 });
    const output = expect.stringMatching(/have passed the check within the last day\nnot checked: terraform/);
    expect(await runJob({ TF_VAR_commit: 'another' })).toEqual({ exitCode: 0, starts: 0, output });
  });

  test.for([
    ['a variable', { TF_TOKEN_registry_opentofu_org: 'stale' }, {}, 'overrides all files'],
    [
      'a CLI file',
      {},
      { '.tofurc': 'provider_installation {\n  filesystem_mirror { path = "/none" }\n}\n' },
      'goes first',
    ],
    [
      "git's settings",
      {},
      { '.gitconfig': '[url "git@github.com:"]\ninsteadOf = https://github.com/\n' },
      'An insteadOf',
    ],
    ['the token', { LARDER_TOKEN: '' }, {}, 'without a valid token'],
  ] as const)(
    'fails when %s has changed for the worse, also the second time',
    async ([_name, variables, files, text]) => {
      for (let times = 0; times < 2; times += 1)
        expect(await runJob(variables, files)).toMatchObject({ exitCode: 1, output: expect.stringContaining(text) });
    },
  );

  test('checks again after a day, and with another CLI', async () => {
    const notes = join(cache, `larder-user-${process.getuid?.()}/.passed-checks`);
    for (const name of readdirSync(notes)) utimesSync(join(notes, name), 1, 1);
    expect(await runJob()).toMatchObject({ exitCode: 0, starts: 2 });
    writeFileSync(join(programs, 'tofu'), '#!/bin/sh\necho no request\n');
    expect(await runJob()).toMatchObject({ exitCode: 1, output: expect.stringContaining('did not reach the mirror') });
  });
});
