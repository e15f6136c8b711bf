import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { githubStep, gitlabInclude, jobLines } from '../../../src/connect/lines.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { publishIssuer } from '../../support/oidc.ts';
import { listen } from '../../support/proxy.ts';
import { freePort, testWith } from '../../support/resources.ts';
import { publish, REUSED, rootOf, succeeds } from './providers-world.ts';
import {
  ca,
  createMachine,
  createPath,
  EVERYTHING,
  HOMES,
  installedIn,
  locate,
  MAIN_TF,
  PWSH,
  publicHosts,
  snapshot,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  variablesForPwsh,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'mise', 'curl', 'busybox');
const DEPLOY = join(import.meta.dirname, '../../../deploy');

const issuer = await publishIssuer(upstream, 'https://ci.example.test');
await upstream.cli('tofu', ['1.9.1', '1.12.6', '1.13.0-rc1']);
await upstream.cli('terraform', ['1.11.4']);
const github = new GitHub(upstream);
await github.tool('tflint', '0.62.1');
await github.tool('terragrunt', '1.0.6');
await github.tool('terraform-linters/tflint-ruleset-aws', '0.1.0');
const AWS_RULES = 'github.com/terraform-linters/tflint-ruleset-aws';
const TOOL_FILES = {
  '.terragrunt-version': '1.0.6\n',
  '.tflint.hcl': `plugin "aws" {\n  enabled = true\n  version = "0.1.0"\n  source = "${AWS_RULES}"\n}\n`,
};
const RUN_TOOLS = `terragrunt; tflint; "$TFLINT_PLUGIN_DIR/${AWS_RULES}/0.1.0/tflint-ruleset-aws"`;
const TOOLS_OUTPUT = 'terragrunt 1.0.6\ntflint 0.62.1\ntflint-ruleset-aws 0.1.0\n';
const port = await freePort();
const url = `https://localhost:${port}`;
const rules = [{ claims: { repository: 'acme/net' }, name: 'ci:{repository}', roles: ['read', 'admin'] }];
const access = { ...WITH_TOKENS, issuers: [{ issuer: issuer.issuer, audience: url, ca, rules }] };
const publisher = { ca, key: join(inject('identity'), 'key.asc') };
const larder = await startMirror(
  {
    access,
    clis: { 'releases.hashicorp.com': publisher, 'get.opentofu.org': publisher },
    tools: toolSettings(['terragrunt', 'tflint']),
  },
  {},
  port,
);
const connection = (await larder.get('/connect.json')).json();
const ask = (path: string, token: string, method = 'GET') =>
  larder.get(path, { method, headers: { authorization: `Bearer ${token}` } });

/** Larder allows clocks to differ by 30 s, so these tokens count for 15 s. */
const idTokens: string[] = [];
async function createIdToken(aud: string, repository = 'acme/net'): Promise<string> {
  idTokens.unshift(await issuer.sign({ aud, repository, exp: Math.floor(Date.now() / 1_000) - 15 }));
  return idTokens[0];
}
async function waitUntilExpired(): Promise<void> {
  await expect
    .poll(async () => `${(await ask('/admin/whoami', idTokens[0])).body}`, { interval: 500, timeout: 30_000 })
    .toContain('has expired');
}

/** GitHub's token service: a URL that has a query already, and a bearer token of the runner. */
const tokenService = await listen(
  createServer(async (req, res) => {
    const { searchParams } = new URL(`${req.url}`, 'http://localhost');
    if (req.headers.authorization !== 'Bearer token-of-the-runner' || !searchParams.has('api-version'))
      return res.writeHead(401).end();
    res.end(
      JSON.stringify({
        count: 1,
        value: await createIdToken(searchParams.get('audience') ?? 'https://github.com/acme'),
      }),
    );
  }),
);
const OIDC = {
  ACTIONS_ID_TOKEN_REQUEST_URL: `http://${tokenService}/idtoken?api-version=2.0`,
  ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'token-of-the-runner',
};

/** Runs the Action's step as the runner does. Returns its log, and the variables of later steps. */
async function runAction(machine, inputs: Record<string, string>, variables = {}) {
  const action = parse(readFileSync(join(DEPLOY, 'github-action/action.yml'), 'utf8'));
  expect(Object.keys(action.inputs)).toEqual(expect.arrayContaining(Object.keys(inputs)));
  const [step] = action.runs.steps;
  const fill = (text: string) =>
    text.replace(/^\$\{\{ inputs\.(\S+) \}\}$/, (_, name) => inputs[name] ?? action.inputs[name].default);
  const env = Object.fromEntries(Object.entries(step.env).map(([name, value]) => [name, fill(value)]));
  const files = { GITHUB_ENV: join(machine.temporary, 'env'), GITHUB_PATH: join(machine.temporary, 'path') };
  for (const file of Object.values(files)) writeFileSync(file, '');
  const shell = ['bash', '--noprofile', '--norc', '-eo', 'pipefail'];
  const result = await machine.run(step.run, { RUNNER_TEMP: machine.temporary, ...files, ...variables, ...env }, shell);
  const lines = (file: string) => readFileSync(file, 'utf8').split('\n').filter(Boolean);
  return {
    ...result,
    later: Object.fromEntries(lines(files.GITHUB_ENV).map((line) => line.split(/=(.*)/, 2))),
    paths: lines(files.GITHUB_PATH),
  };
}

/** The published CLIs are stand-ins that print their version, so jobs that run `init` use the machine's. */
const { install: _, ...INPUTS } = parse(githubStep(connection, 'tofu'))[0].with;

testWith('actionlint', 'shellcheck')(
  'actionlint accepts the step of "Connect", the Action and its script',
  async () => {
    const machine = createMachine();
    cpSync(join(DEPLOY, 'github-action'), join(machine.project, 'action'), { recursive: true });
    const [step] = parse(githubStep(connection, 'tofu'));
    const action = parse(readFileSync(join(DEPLOY, 'github-action/action.yml'), 'utf8'));
    const job = (steps) => ({ 'runs-on': 'ubuntu-latest', steps });
    // actionlint reads only the inputs of an action, so its steps are checked in a workflow with the same inputs.
    const inputs = Object.fromEntries(Object.keys(action.inputs).map((name) => [name, { type: 'string' }]));
    const jobs = { user: job([step, { ...step, uses: './action' }]), action: job(action.runs.steps) };
    writeFiles(machine.project, {
      '.github/workflows/plan.yml': JSON.stringify({ on: { workflow_call: { inputs } }, jobs }, null, 2),
    });
    expect(await machine.run('git init -q -b main; actionlint')).toEqual({ exitCode: 0, output: '' });
  },
);

test('the Action connects later steps, also after the OIDC token has expired', async () => {
  const machine = createMachine(HOMES.used, {
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: 'user.email',
    GIT_CONFIG_VALUE_0: 'ci@example.test',
  });
  const before = snapshot(machine.home);
  const { exitCode, output, later } = await runAction(machine, INPUTS, OIDC);
  expect([exitCode, output]).toEqual([0, expect.stringContaining('has confirmed 10 requests')]);
  expect([snapshot(machine.home), snapshot(machine.project)]).toEqual([before, {}]);
  const token = /^::add-mask::(.+)$/m.exec(output)?.[1] ?? '';
  expect(output.replace(/^::add-mask::.*/m, '')).not.toContain(token);
  expect(output + JSON.stringify(later)).not.toContain(idTokens[0]);
  const withToken = Object.keys(later).filter((name) => later[name].includes(token));
  expect(withToken).toEqual(['TFENV_REMOTE_PASSWORD', 'TOFUENV_REMOTE_PASSWORD', 'TG_REMOTE_PASSWORD']);

  writeFiles(machine.project, { 'first/main.tf': MAIN_TF, 'second/main.tf': MAIN_TF });
  expect(await machine.run('git config user.email; cd first; terraform init', later)).toEqual({
    exitCode: 0,
    output: expect.stringMatching(/^ci@example/),
  });
  await waitUntilExpired();
  const replica = await startMirror({ data: larder.data, tls: {}, access });
  expect((await replica.get('/admin/whoami', { headers: { authorization: `Bearer ${token}` } })).status).toBe(200);
  const second = await machine.run('cd second; tofu init', later);
  expect(second.exitCode, second.output).toBe(0);
  expect([installedIn(join(machine.project, 'second')), takeLeaks()]).toEqual([EVERYTHING, []]);

  const source = publicHosts.module('private.example.test/acme/net/aws', {
    '1.0.0': 'https://files.example.test/net.zip',
  });
  writeFiles(machine.project, { 'main.tf': `module "net" {\n  source = "${source}"\n}\n` });
  await machine.run('tofu get', later);
  expect(takeLeaks()).toContain('private.example.test/v1/modules/acme/net/aws/versions Bearer token-of-a-login');
});

test('the Action installs a CLI from the mirror, and says what a job lacks', async () => {
  const machine = createMachine();
  const { output, paths } = await runAction(machine, { ...INPUTS, install: 'tofu', token: TOKEN });
  expect(output).toContain('installed tofu 1.12.6'); // the newest release
  expect(output).toContain("tofu's request for modules of registry.opentofu.org did not reach the mirror"); // the check runs this stand-in
  expect(paths).toEqual([]); // a failed check leaves later steps as they were

  const failureOf = async (inputs, variables = OIDC) => {
    const { exitCode, output, later } = await runAction(createMachine(), { ...INPUTS, ...inputs }, variables);
    expect([exitCode, later]).toEqual([1, {}]);
    return output;
  };
  expect(await failureOf({}, {})).toContain('Give the job "permissions: id-token: write"');
  expect(await failureOf({ audience: 'other' })).toContain(`is not for the audience ${url}`);
  expect(await failureOf({ 'ca-sha256': createHash('sha256').digest('hex') })).toContain('does not have the digest');
  expect(await failureOf({ install: 'tofu@$(id)' })).toContain('"$(id)" is no version of tofu');
  expect(await failureOf({ install: 'tofu@9.9.9' })).toContain('cannot install tofu 9.9.9: 404');
  expect(takeLeaks()).toEqual([]);
});

test('the Action installs what the repository names, and tools beside that', async () => {
  const machine = createMachine({}, { PATH: '/usr/bin:/bin' });
  writeFiles(machine.project, TOOL_FILES);
  const { exitCode, output, later, paths } = await runAction(machine, { ...INPUTS, install: '. tflint@0.62' }, OIDC);
  expect(exitCode, output).toBe(0);
  expect((await machine.run(RUN_TOOLS, { ...later, PATH: `${paths[0]}:/usr/bin:/bin` })).output).toBe(TOOLS_OUTPUT);
});

test('a Docker action is connected, which gets only one directory, under another path', async () => {
  const machine = createMachine({}, { PATH: '/usr/bin:/bin' });
  const { later } = await runAction(machine, INPUTS, OIDC);
  const [outside, inside] = [join(machine.temporary, '_github_home'), join(machine.root, 'github-home')];
  renameSync(outside, inside);
  const translated = Object.entries(later).map(([name, value]) => [name, value.replace(outside, inside)]);
  writeFiles(machine.project, { 'main.tf': MAIN_TF });
  const { exitCode, output } = await machine.run(`${locate('tofu')} init`, Object.fromEntries(translated));
  expect(exitCode, output).toBe(0);
  expect(installedIn(machine.project)).toEqual(EVERYTHING);
  expect(takeLeaks()).toEqual([]);
});

/** Returns GitLab's template, and the variables that it gives a job of the pipeline on "Connect" with further inputs. */
async function includeTemplate(more: Record<string, string>) {
  const [{ spec }, { '.larder': template }] = parseAllDocuments(
    readFileSync(join(DEPLOY, 'gitlab-ci.yml'), 'utf8'),
  ).map((document) => document.toJS());
  const pipeline = parse(gitlabInclude(connection, 'tofu'));
  const inputs = { ...pipeline.include[0].inputs, ...more };
  expect(Object.keys(spec.inputs)).toEqual(expect.arrayContaining(Object.keys(inputs)));
  expect(inputs.url).toMatch(new RegExp(spec.inputs.url.regex));
  const fill = (text: string) =>
    text.replace(/^\$\[\[ inputs\.(\S+) \]\]$/, (_, name) => inputs[name] ?? spec.inputs[name].default);
  const variables = Object.fromEntries(Object.entries(template.variables).map(([name, value]) => [name, fill(value)]));
  const LARDER_ID_TOKEN = await createIdToken(fill(template.id_tokens.LARDER_ID_TOKEN.aud));
  return { template, pipeline, variables: { ...variables, LARDER_ID_TOKEN } };
}

test('the Action and the template link the providers at init', async () => {
  const provider = publish('registry.opentofu.org/acme/linked');
  const machine = createMachine({}, { LARDER_PROVIDER_CACHE: '../kept' });
  for (const at of ['a', 'b', 'c', 'd']) writeFiles(machine.project, await rootOf(provider, { at }));

  const { output, later, paths } = await runAction(machine, { ...INPUTS, providers: 'a b' }, OIDC);
  expect(output).toMatch(/each init of tofu.* will link its providers from .*kept\n/);
  const PATH = [...paths, process.env['PATH']].join(':');
  expect(await machine.run('cd b; tofu init', { ...later, PATH })).toEqual(succeeds(REUSED));

  const { template, variables } = await includeTemplate({ install: '', providers: 'c d' });
  const job = await machine.run(`${template.before_script}\ncd d; tofu init`, variables, ['busybox', 'sh', '-e']);
  expect(job).toEqual(succeeds(/providers linked from .*kept: 1\n.*previously-installed/s));
  expect(job.output).not.toContain('unpacked');
  expect(takeLeaks()).toEqual([]);
});

test('the Action and the template can skip the check', async () => {
  const PATH = `${createPath([], { tofu: 'echo no request' })}:/usr/bin:/bin`;
  for (const [check, exitCode] of Object.entries({ true: 1, false: 0 })) {
    const action = await runAction(createMachine({}, { PATH }), { ...INPUTS, check }, OIDC);
    const { template, variables } = await includeTemplate({ install: '', check });
    const job = await createMachine({}, { PATH }).run(`${template.before_script}`, variables);
    expect([action.exitCode, job.exitCode], action.output + job.output).toEqual([exitCode, exitCode]);
  }
  expect((await runAction(createMachine(), { ...INPUTS, check: 'no' }, OIDC)).output).toContain('true or false');
});

test("GitLab's template connects the job's script, also after the ID token has expired", async () => {
  const { template, pipeline, variables } = await includeTemplate({ install: '. tflint' });
  const machine = createMachine();
  writeFiles(machine.project, { 'main.tf': MAIN_TF, 'second/main.tf': MAIN_TF, ...TOOL_FILES });
  // The runner gives before_script and script to one shell. This one waits for the test before its second init.
  const script = [
    ...template.before_script,
    '[ -z "$(ls -A ~)" ]', // the home is still empty
    ...pipeline.plan.script,
    'until [ -e ../expired ]; do sleep 0.2; done',
    'cd second',
    'terraform init',
    RUN_TOOLS,
  ];
  const job = machine.run(script.join('\n'), variables, ['busybox', 'sh', '-e']);
  await waitUntilExpired();
  writeFiles(machine.root, { expired: '' });
  const { exitCode, output } = await job;
  expect(exitCode, output).toBe(0);
  expect(output).not.toMatch(/larder_job|eyJ/);
  expect(output).toContain(TOOLS_OUTPUT);
  expect([installedIn(join(machine.project, 'second')), takeLeaks()]).toEqual([EVERYTHING, []]);
});

const BASIC_PROGRAMS = [
  'bash',
  'sh',
  'curl',
  'cat',
  'sed',
  'tr',
  'cut',
  'sort',
  'uname',
  'mktemp',
  'mkdir',
  'rm',
  'mv',
  'chmod',
  'sha256sum',
];

testWith('curl', 'python3')(
  'a job can install with Python and a broken openssl, and runs no file of the project',
  async () => {
    // python3 on the PATH may be the script of a version manager, which needs more programs than this machine has.
    const python = execFileSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' }).trim();
    // -S skips the start-up hooks of installed packages, which may import the real zipfile first and so hide the fault.
    const PATH = createPath(BASIC_PROGRAMS, { python3: `exec ${python} -S "$@"`, openssl: 'exit 1' });
    const machine = createMachine({}, { PATH, LARDER_TOKEN: TOKEN });
    writeFiles(machine.project, { 'zipfile.py': 'raise SystemExit("the project has replaced zipfile")' });
    const { exitCode, output } = await machine.run(`${jobLines(connection, 'terraform@1.11.4 --no-check')}terraform`);
    expect(exitCode, output).toBe(0);
    expect(output).toMatch(/^terraform 1\.11\.4$/m);
  },
);

test("any other job installs a CLI with BusyBox's unzip, and gets the variables printed", async () => {
  const programs = [...BASIC_PROGRAMS, 'busybox'];
  const machine = createMachine({}, { PATH: createPath(programs), LARDER_TOKEN: TOKEN });
  const { exitCode, output } = await machine.run(`${jobLines(connection, 'terraform@1.11.4 --no-check')}terraform`);
  expect([exitCode, output]).toEqual([
    0,
    expect.stringMatching(/^export TF_CLI_CONFIG_FILE=.*^terraform 1\.11\.4\n$/ms),
  ]);
  expect(output).not.toContain('laptop#1');
  expect([snapshot(machine.home), snapshot(machine.project)]).toEqual([{}, {}]);
});

test("a job's token only reads, has no successor, and is given for nothing but an OIDC token that counts", async () => {
  const exchange = (token: string) => ask('/setup/token', token, 'POST');
  const idToken = await createIdToken(url);
  const { token } = (await exchange(idToken)).json();
  expect((await ask('/admin/whoami', idToken)).json()).toMatchObject({ name: 'ci:acme/net', isAdmin: true });
  expect((await ask('/admin/whoami', token)).json()).toMatchObject({ name: 'ci:acme/net', isAdmin: false });
  const refused = [
    token,
    TOKEN,
    '',
    await createIdToken(url, 'stranger/net'),
    await issuer.sign({ aud: url, repository: 'acme/net', exp: 1 }),
  ];
  for (const other of refused) expect((await exchange(other)).status).toBe(401);
  expect((await ask('/admin/whoami', `${token.slice(0, -8)}AAAAAAAA`)).status).toBe(401);
  expect(larder.output()).not.toContain(token);
});

test("a job's token ends with its lifetime, and with the rule that admitted the job", async () => {
  const withRules = (rules, more = {}) => ({
    anonymous: 'none',
    issuers: [{ issuer: issuer.issuer, audience: url, ca, rules }],
    ...more,
  });
  const { token } = (await ask('/setup/token', await createIdToken(url), 'POST')).json();
  const stricter = await startMirror({
    data: larder.data,
    tls: {},
    access: withRules([{ claims: { repository: 'acme/other' } }], { jobTokens: { lifetime: '1s' } }),
  });
  const askStricter = async (path: string, token: string, method = 'GET') =>
    (await stricter.get(path, { method, headers: { authorization: `Bearer ${token}` } })).json();
  expect((await askStricter('/admin/whoami', token)).errors[0]).toContain('no rule admits');
  const short = await askStricter('/setup/token', await createIdToken(url, 'acme/other'), 'POST');
  await expect
    .poll(async () => (await askStricter('/admin/whoami', short.token)).errors)
    .toEqual(["the job's token has expired"]);
});

testWith('pwsh', 'curl').for(['sh', 'ps1'])(
  'where only own modules need a token, setup.%s gets one if the job has any',
  async (language) => {
    const modules = { namespaces: { platform: 'https://github.com/acme/terraform-{system}-{name}' } };
    const port = await freePort();
    const publicUrl = `https://127.0.0.1:${port}`;
    const config = { publicUrl, modules, tls: {}, access: { ...access, anonymous: 'read' } };
    const mirror = await startMirror(config, {}, port);
    const setUp = async (LARDER_ID_TOKEN: string) => {
      const machine = createMachine({}, { LARDER_ID_TOKEN });
      writeFileSync(join(machine.root, `setup.${language}`), (await mirror.get(`/setup.${language}`)).body);
      const { exitCode, output } = await (language === 'sh'
        ? machine.run('sh ../setup.sh --job ../job --no-check')
        : machine.run('../setup.ps1 -Job ../job -NoCheck', variablesForPwsh(machine), PWSH));
      expect(exitCode, output).toBe(0);
      return output + readFileSync(join(machine.root, 'job/larder.tfrc'), 'utf8');
    };
    const idToken = await issuer.sign({ aud: url, repository: 'acme/net' });
    expect(await setUp(idToken)).toContain(`credentials "127.0.0.1:${port}" {\n  token = "larder_job`);
    const refused = await setUp(await createIdToken(url, 'stranger/net'));
    expect(refused).toMatch(
      /warning: the mirror refuses the job's OIDC token.*private providers and modules cannot be installed/s,
    );
    expect(refused).not.toContain('credentials');
  },
);
