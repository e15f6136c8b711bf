import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { testWith } from '../../support/resources.ts';
import {
  ca,
  createBusyBoxPath,
  createMachine,
  createPath,
  locate,
  PWSH,
  snapshot,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  variablesForPwsh,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('curl', 'dash', 'busybox', 'pwsh');

const github = new GitHub(upstream);
for (const version of ['0.99.0', '1.0.5', '1.0.6']) await github.tool('terragrunt', version);
await github.tool('terragrunt', '1.0.7', { prerelease: true });
await github.tool('tflint', '0.62.1');
await github.tool('trivy', '0.70.0');
await github.tool('acme/deployer', '2.1.0');
for (const version of ['0.1.0', '0.2.0']) await github.tool('terraform-linters/tflint-ruleset-aws', version);
await upstream.cli('tofu', ['1.11.5', '1.12.6']);
const settings = {
  access: WITH_TOKENS,
  clis: { 'get.opentofu.org': { ca, key: join(inject('identity'), 'key.asc') } },
  tools: toolSettings(['terragrunt', 'tflint', 'trivy', 'acme/deployer', 'infracost/infracost', 'opentofu/opentofu']),
};
const larder = await startMirror(settings);
await larder.admin('PUT', '/blocks', {
  patterns: ['github.com/gruntwork-io/terragrunt 1.0.5'],
  reason: 'loses outputs',
});
const sealed = await startMirror({ ...settings, sealed: true });

const PLATFORM = `linux_${process.arch === 'x64' ? 'amd64' : process.arch}`;
const SOURCE = 'github.com/terraform-linters/tflint-ruleset-aws';
const plugin = (version = '0.1.0', name = 'aws') =>
  `plugin "${name}" {\n  enabled = true\n  version = "${version}"\n  source  = "${SOURCE}"\n  secret_key = "SECRET"\n}\n`;
const pluginPath = (version = '0.1.0') => `${SOURCE}/${version}/tflint-ruleset-aws`;
const asOnWindows = (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}`;

const MISE = `[env]
TOKEN = "SECRET"
NOTE = """
[tools]
SECRET = "1.0.0"
"""

[tools] # pinned
node = "22"
"aqua:terraform-linters/tflint" = { version = "0.62", install_env = { KEY = "SECRET" } }
"aqua:opentofu/opentofu" = [
  '1.11', # the first counts
  '1.12.6',
]
terragrunt = "0.99.0"
go = "{{ exec(command='login SECRET') }}"
rust = { components = [
  "SECRET",
], version = "path:/SECRET" }

[tools."github:acme/deployer"]
postinstall = "echo SECRET"
version = "2"

[tasks.plan]
run = "echo SECRET"
`;

const TFLINT = `# source = "SECRET"
/* plugin "old" {
  version = "SECRET" */
config { variables = ["version=SECRET", "\${"SECRET"}"] }
rule "SECRET" { source = "SECRET" }
plugin "own" { key = "SECRET" }
plugin aws {
  version = "0.1.0" // SECRET
  signing_key = <<-SECRET
    version = "SECRET" }
    SECRET
  auth { source = "SECRET" }
  tags = { SECRET = -1.5, version = SECRET }
  source = /* SECRET */ "${SOURCE}"
}
`;
const TFLINT_JSON = `{"config": {"variables": ["SECRET"], "force": false}, "plugin": [{"//": "SECRET"}, {"aws":
  {"SECRET": 1, "source": "${SOURCE}", "key": "SECRET", "version":
  "0.2.0"}}]}`;

/** Returns a machine with a repository, and what runs a set-up script there. curl records what it uploads. */
async function create(shell: string, files: Record<string, string>, mirror = larder, curl = '') {
  const recorder = `for each; do case $each in @*) cat "\${each#@}" >>"$TMPDIR/../uploaded";; esac; done
    ${locate('curl')} "$@" || exit\n${curl}`;
  const others = shell === 'busybox' ? createBusyBoxPath([]) : '/usr/bin:/bin';
  const PATH = `${createPath(['bash'], { curl: recorder })}:${others}`;
  const isPwsh = shell === 'pwsh';
  const machine = createMachine(isPwsh ? { 'xdg/powershell/empty': '' } : {}, { PATH, LARDER_TOKEN: TOKEN });
  writeFiles(machine.project, { '.git': '', ...files });
  const name = isPwsh ? 'setup.ps1' : 'setup.sh';
  writeFileSync(join(machine.root, name), (await mirror.get(`/${name}`)).body);
  /** Each command is one for sh, in which `setup` stands for the script. PowerShell gets the same options. */
  const run = (commands: string[], variables = {}) => {
    const script = isPwsh ? join(machine.root, name) : `${shell === 'busybox' ? 'sh' : shell} ${machine.root}/${name}`;
    const text = commands.map((line) => (isPwsh ? toPowerShell(line) : line).replace(/^setup/, script)).join('\n');
    if (!isPwsh) return machine.run(text, variables);
    const caught = `try {\n${text}\n} catch { "error: $_"; exit 1 }`;
    return machine.run(caught, { ...variablesForPwsh(machine), ...variables }, [locate('pwsh'), ...PWSH.slice(1)]);
  };
  return { ...machine, run, uploaded: () => readFileSync(join(machine.root, 'uploaded'), 'utf8') };
}

function toPowerShell(line: string): string {
  return line
    .replace(/^\. (.*)\/env$/, '. $1/env.ps1')
    .replace(/(?<=--install \S+) --install/g, ',')
    .replace(/ --(\w+)-?(\w*)/g, ' -$1$2');
}

test.for([
  ['dash', '0.97.1', 'tar.gz'],
  ['busybox', '0.97.2', 'zip'],
  ['pwsh', '0.97.3', 'tar.gz'],
])('with %s, a program is found whose name in its archive ends with the platform', async ([shell, version, format]) => {
  await github.tool('terragrunt', version);
  await github.tool('infracost/infracost', '0.10.40');
  // Another client, such as mise, has fetched the archive, so the mirror prefers it to the bare program.
  const [tool, archive] = ['github.com/gruntwork-io/terragrunt', `terragrunt_${PLATFORM}.${format}`];
  const headers = { authorization: `Bearer ${TOKEN}` };
  await larder.get(`/tools/${tool}/releases/download/v${version}/${archive}`, { headers });
  const locateProgram = async () =>
    `${(await larder.get(`/tools/${tool}/platforms/${PLATFORM}/${version}`, { headers })).body}`;
  await expect.poll(locateProgram).toContain(archive);

  const machine = await create(shell, {});
  const { exitCode, output } = await machine.run([
    `setup --job ../job --no-check --install terragrunt@${version} --install infracost`,
    '../job/bin/terragrunt',
    '../job/bin/infracost',
  ]);
  expect(exitCode, output).toBe(0);
  expect(output).toContain(`\nterragrunt ${version}\ninfracost 0.10.40\n`);
});

test.for(['dash', 'bash', 'busybox', 'pwsh'])(
  'with %s, a job installs what the files name, and sends no secret',
  async (shell) => {
    const machine = await create(shell, {
      'mise.toml': asOnWindows(MISE),
      '.tool-versions': asOnWindows(
        '# SECRET\ntflint[key=SECRET] 9.9.9\nruby 3.4.1\nubi:https://me:SECRET@a.test/b?SECRET ref:SECRET\ntrivy system\n',
      ),
      'live/.terragrunt-version': asOnWindows('~> 1.0 # not 1.0.7, which is a SECRET prerelease\n'),
      'live/.tflint.hcl': asOnWindows(TFLINT),
      'live/my unit/.tflint.json': TFLINT_JSON,
      'live/.terraform/modules/other/.tflint.hcl': plugin('9.9.9'),
    });
    writeFiles(machine.root, { '.terraform-version': 'above the repository' });
    const before = [snapshot(machine.home), snapshot(machine.project)];
    const { exitCode, output } = await machine.run([
      'setup --job ../job --no-check --install ./live --install trivy',
      '. ../job/env',
      ...['tofu', 'terragrunt', 'tflint', 'deployer', 'trivy'],
      `sh -c 'echo $TFLINT_PLUGIN_DIR'`,
      ...['0.1.0', '0.2.0'].map((version) => `../job/tflint-plugins/${pluginPath(version)}`),
    ]);
    expect(exitCode, output).toBe(0);
    expect(output.split('\n').slice(-9, -1)).toEqual([
      'tofu 1.11.5',
      'terragrunt 1.0.6',
      'tflint 0.62.1',
      'deployer 2.1.0',
      'trivy 0.70.0',
      expect.stringMatching(/job\/tflint-plugins$/),
      'tflint-ruleset-aws 0.1.0',
      'tflint-ruleset-aws 0.2.0',
    ]);
    expect(output).toMatch(/note: .*mise\.toml: node is not mirrored here.*note: .*tool-versions: ruby is not/s);
    expect(machine.uploaded()).toContain(SOURCE);
    expect(machine.uploaded()).not.toContain('SECRET');
    expect([snapshot(machine.home), snapshot(machine.project), takeLeaks()]).toEqual([...before, []]);
  },
);

describe.for(['dash', 'pwsh'])('with %s', (shell) => {
  test('tools and plugins are installed for a user, checked, and removed by --undo', async () => {
    const machine = await create(shell, { '.tflint.hcl': plugin() });
    const before = snapshot(machine.home);
    expect((await machine.run(['setup --dry-run --install tflint'])).output).toContain('would install tflint 0.62.1');
    expect(snapshot(machine.home)).toEqual(before);

    const first = await machine.run(['setup --install tflint', 'setup --install tflint', 'setup']);
    expect(first).toEqual({
      exitCode: 0,
      output: expect.stringMatching(/installed tflint-ruleset-aws.*kept tflint-r/s),
    });
    expect(await machine.run(['. ~/.larder-setup/env', 'tflint', `~/.tflint.d/plugins/${pluginPath()}`])).toEqual({
      exitCode: 0,
      output: 'tflint 0.62.1\ntflint-ruleset-aws 0.1.0\n',
    });

    writeFiles(machine.home, { [`.tflint.d/plugins/${pluginPath()}`]: 'changed' });
    expect(await machine.run(['setup --check'])).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/tflint-ruleset-aws is missing, or has changed.*PATH does not lead tflint to /s),
    });
    expect(await machine.run(['setup --undo'])).toMatchObject({ exitCode: 0 });
    expect(snapshot(machine.home)).toEqual(before);
  });

  test('the files that warm reads are read in hidden directories too, and the others are named', async () => {
    const machine = await create(shell, {
      '.config/.tflint.hcl': `config {\n  plugin_dir = "plugins"\n}\n${plugin()}`,
      '.github/linters/.tflint.hcl': plugin('0.2.0'),
      '.config/mise.toml': '[tools]\nterragrunt = "1.0.6"\ntflint = "9.9.9"\n"npm:@acme/lint" = "1"',
      '.config/mise/conf.d/scan.toml': '[tools]\ntrivy = "0.70"',
      'mise.ci.toml': '[tools]\ntflint = "0.62.1"',
      'mise.production.toml': '[tools]\ntflint = "9.9.9"',
      'mise.production.lock': '',
      'live/.terragrunt-version': '0.99.0',
    });
    const { exitCode, output } = await machine.run(['setup --job ../job --no-check --install .'], { MISE_ENV: 'ci' });
    expect(exitCode, output).toBe(0);
    expect(output.match(/(?<=^installed ).*/gm)).toEqual([
      ...['tflint 0.62.1', 'terragrunt 1.0.6', 'trivy 0.70.0'],
      ...['tflint-ruleset-aws 0.1.0', 'tflint-ruleset-aws 0.2.0'],
    ]);
    expect(existsSync(join(machine.project, 'plugins', pluginPath()))).toBe(true);
    expect(output).toContain('npm:@acme/lint is not mirrored here');
    const unread = output.match(/(?<=^ {4}\S*\/project\/).*/gm)?.sort();
    expect(unread).toEqual(['live/.terragrunt-version', 'mise.production.lock', 'mise.production.toml']);
  });

  test("a version in mise's lock file counts while it matches, and the tools of tasks are named", async () => {
    const locked = (name: string, version: string) =>
      `[[tools.${name}]]\nversion = "${version}"\nbackend = "SECRET"\n[tools.${name}."platforms.linux-x64"]\nurl = "SECRET"\n`;
    const machine = await create(shell, {
      'mise.toml': '[tools]\nterragrunt = "latest"\ntflint = "0.62"\n[tasks.scan]\ntools = { trivy = "0.70" }',
      'mise.lock': asOnWindows(locked('terragrunt', '0.99.0') + locked('tflint', '0.6.0')),
      '.config/mise/conf.d/cli.toml': '[tools]\n"aqua:opentofu/opentofu" = "1"',
      '.config/mise/mise.lock': locked('"aqua:opentofu/opentofu"', '1.11.5'),
    });
    const { output } = await machine.run(['setup --dry-run --install .']);
    const installed = ['terragrunt 0.99.0', 'tflint 0.62.1', 'tofu 1.11.5'];
    expect(output.match(/(?<=would install )\S+ \S+/g), output).toEqual(installed);
    expect(output.match(/^note: .*(?:toml|not read).*/gm)).toEqual([
      expect.stringMatching(/mise\.toml: .*tools of tasks are not/),
    ]);
    expect(machine.uploaded()).not.toContain('SECRET');
  });

  test('a project below a directory named conf.d has its own lock file of mise', async () => {
    const machine = await create(shell, {
      'conf.d/live/mise.toml': '[tools]\nterragrunt = "latest"',
      'conf.d/live/mise.lock': '[[tools.terragrunt]]\nversion = "0.99.0"\n',
    });
    const { output } = await machine.run(['setup --dry-run --install ./conf.d/live']);
    expect(output).toContain('would install terragrunt 0.99.0');
  });

  test('min-required follows the required_version of the directory, and nothing else of it is sent', async () => {
    const machine = await create(shell, {
      '.opentofu-version': asOnWindows('min-required\n'),
      '.terragrunt-version': 'latest:^0\\.99\\.[0-9]\\+$',
      'live/a.tf': '# required_version = "9.9.9"\nterraform { required_version = ">= 1.0" } # SECRET',
      'live/b.tofu.json': '{"locals": {"a": "SECRET"}, "terraform": {"required_version": ">= 1.11.5", "b": "SECRET"}}',
    });
    const { output } = await machine.run(['setup --dry-run --install ./live']);
    expect(output.match(/(?<=would install )\S+ \S+/g), output).toEqual(['tofu 1.11.5', 'terragrunt 0.99.0']);
    expect(machine.uploaded()).toContain('min-required');
    expect(machine.uploaded()).not.toContain('SECRET');
  });

  test('plugins go where tflint looks for them', async () => {
    const withDirectory = (directory: string) => `config {\n  plugin_dir = "${directory}"\n}\n${plugin()}`;
    const machine = await create(shell, {
      'named/.tflint.hcl': withDirectory('./my $(plugins)'),
      'usual/.tflint.hcl': withDirectory('~/.tflint.d/plugins'),
      'local/.tflint.hcl': plugin(),
      'local/.tflint.d/plugins/by-hand': '',
      'lint.hcl': plugin('0.2.0'),
    });
    const cache = join(machine.temporary, 'cache');
    const install = (wanted: string, variables = {}) =>
      machine.run([`setup --job ../job --no-check --install ${wanted}`], variables);
    await install('.');
    await install('tflint', { TFLINT_PLUGIN_DIR: cache, TFLINT_CONFIG_FILE: 'lint.hcl' });
    const expected = [
      join(machine.project, 'named/my $(plugins)', pluginPath()),
      join(machine.home, '.tflint.d/plugins', pluginPath()),
      join(machine.project, 'local/.tflint.d/plugins', pluginPath()),
      join(cache, pluginPath('0.2.0')),
    ];
    expect(expected.filter(existsSync)).toEqual(expected);
  });

  test('no plugin is written outside the checkout through a link', async () => {
    const withDirectory = `config {\n  plugin_dir = "plugins"\n}\n${plugin()}`;
    const machine = await create(shell, {
      'a/.tflint.hcl': withDirectory,
      'b/.tflint.hcl': plugin(),
      'b/.tflint.d/plugins/by-hand': '',
      'inside/.tflint.hcl': withDirectory,
      'inside/real/by-hand': '',
      '../outside/by-hand': '',
    });
    symlinkSync('../../outside', join(machine.project, 'a/plugins'));
    symlinkSync(join(machine.root, 'outside'), join(machine.project, 'b/.tflint.d/plugins/github.com'));
    symlinkSync('real', join(machine.project, 'inside/plugins'));
    const { exitCode, output } = await machine.run(['setup --install .']);
    expect(output.match(/\w+(?=\/\.tflint\.hcl: a link leads .* out of the directory)/g), output).toEqual(['a', 'b']);
    expect(exitCode).toBe(1);
    expect(readdirSync(join(machine.root, 'outside'))).toEqual(['by-hand']);
  });

  test('all that cannot be installed is named with its reason, and nothing is changed', async () => {
    const machine = await create(shell, {
      '.terragrunt-version': '1.0.5',
      '.opentofu-version': '$(touch ran)',
      '.tool-versions': 'tflint 9.9.9\n',
      'a/.tflint.hcl': 'plugin "aws" {\n',
      'b/.tflint.hcl': plugin('0.1.0', '../../../../ran'),
      'c/.tflint.hcl': `config {\n  plugin_dir = "../../ran"\n}\n${plugin()}`,
    });
    const before = [snapshot(machine.home), snapshot(machine.project)];
    const { exitCode, output } = await machine.run(['setup --install nodejs --install .']);
    expect(output.split('\n').filter((line) => /^(problem|error)/.test(line))).toEqual(
      [
        /nstall nodejs: nodejs is not mirrored here/,
        /\.opentofu-version: "\$\(touch ran\)" is no version of opentofu/,
        /terragrunt 1\.0\.5: 410 .*blocked: loses outputs/,
        /tflint 9\.9\.9: 404/,
        /a\/\.tflint\.hcl: 400 line \d/,
        /b\/\.tflint\.hcl: the name of the plugin/,
        /c\/\.tflint\.hcl: plugin_dir leads out of the directory/,
        /nothing was changed/,
      ].map((pattern) => expect.stringMatching(pattern)),
    );
    expect([exitCode, snapshot(machine.home), snapshot(machine.project)]).toEqual([1, ...before]);
  });

  test('what a sealed mirror lacks is an error', async () => {
    const machine = await create(
      shell,
      { '.tool-versions': 'terragrunt 1.0.6\ntflint latest\nopentofu 1.11.5' },
      sealed,
    );
    const { exitCode, output } = await machine.run(['setup --install .']);
    expect([exitCode, output.match(/^problem: .*cannot install.*sealed/gm)?.length], output).toEqual([1, 3]);
  });

  test('a download with another SHA-256 is not installed', async () => {
    const damage = `case "$*" in */releases/download/*) for each; do [ "$last" != -o ] || echo >>"$each"; last=$each; done;; esac`;
    const machine = await create(shell, {}, larder, damage);
    expect(await machine.run(['setup --job ../job --install terragrunt'])).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/terragrunt_linux_\w+ does not have the SHA-256/),
    });
    expect(existsSync(join(machine.root, 'job/bin/terragrunt'))).toBe(false);
  });

  test("tenv's variables for Terragrunt, and its password, are set only if the mirror has Terragrunt", async () => {
    const printVariables = async (mirror) => {
      const machine = await create(shell, {}, mirror);
      const PATH = `${createPath([], { tenv: 'env | grep ^TG_REMOTE | sort' })}:/usr/bin:/bin`;
      const commands = ['setup --job ../job --no-check', '. ../job/env', 'tenv'];
      const variables = (await machine.run(commands, { PATH })).output.match(/^TG_REMOTE.*/gm);
      const { output } = await machine.run(['setup --check'], { PATH });
      return [variables, /not as the set-up sets them: .*TG_REMOTE/.test(output)];
    };
    expect(await printVariables(larder)).toEqual([
      [`TG_REMOTE=${larder.url}/tools/github.com`, `TG_REMOTE_PASSWORD=${TOKEN}`, 'TG_REMOTE_USER=token'],
      true,
    ]);
    expect(await printVariables(await startMirror({ access: WITH_TOKENS }))).toEqual([null, false]);
  });
});

test('the mirror reads files only for clients that it admits, and within limits', async () => {
  const post = (body: string, token = TOKEN) =>
    larder.get('/setup/tools?format=.tool-versions', {
      method: 'POST',
      headers: { authorization: `Bearer ${token}` },
      body,
    });
  expect(`${(await post('terragrunt 1.0\n')).body}`).toBe('tool terragrunt 1.0.6 github.com/gruntwork-io/terragrunt\n');
  expect((await post('terragrunt 1.0\n', 'unknown')).status).toBe(401);
  expect((await post('node 22\n'.repeat(201))).json().errors[0]).toContain('over the limit of 200');
  expect((await post('#'.repeat(300_000))).status).toBe(400);
});
