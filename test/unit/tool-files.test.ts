import { expect, test } from 'vitest';
import { kindOf, scopeOf } from '../../src/terraform/file-kinds.ts';
import { prepareFiles } from '../../src/terraform/request.ts';
import { parseFile } from '../../src/terraform/syntax/parse.ts';
import { readToolFile } from '../../src/terraform/tools/read.ts';
import { FILES_WITH_SECRETS, plugin } from '../support/tool-secrets-table.ts';

/** Reads a file as the command sends it. The server has to read the same from the file as it is. */
async function read(path, text) {
  const [sent] = prepareFiles([{ path, text }]);
  const found = await readToolFile(sent, { parseFile });
  expect(await readToolFile({ path, text }, { parseFile })).toEqual(found);
  return { ...found, sent, needs: found.entries.map(({ name, constraints }) => `${name} ${constraints}`.trim()) };
}

test.for([
  ['mise.toml', '.'],
  ['app/.mise.toml', 'app'],
  ['app/mise.ci.local.toml', 'app'],
  ['mise.lock', '.'],
  ['.rtx.toml', '.'],
  ['.config/mise/mise.local.toml', '.'],
  ['../.config/mise.toml', '..'],
  ['app/.config/mise/config.toml', 'app'],
  ['.mise/config.local.toml', '.'],
  ['app/mise/conf.d/terraform.toml', 'app'],
])('%s is a file of mise that holds for %s', ([path, directory]) => {
  expect([kindOf(path), scopeOf(path)]).toEqual(['mise', directory]);
});

test.for(['config.toml', '.cargo/config.toml', 'promise.toml', 'premise/config.toml', 'mise/tasks/a.toml'])(
  '%s is no file of mise',
  (path) => expect(kindOf(path)).toBeUndefined(),
);

test.for([
  ['1.0.6\n', '1.0.6'],
  ['\uFEFFv1.0.6 # pinned\r\n', '1.0.6'],
  ['0.99', '~> 0.99.0'],
  ['>= 0.90, < 1.0', '>= 0.90, < 1.0'],
  ['1.1.0-rc1', '1.1.0-rc1'],
  ['latest', ''],
  ['latest:^(0', undefined],
  ['min-required', undefined],
  ['1.0.6\n1.0.7', undefined],
  ['', undefined],
])('.terragrunt-version with %j asks for %j', async ([text, constraints]) => {
  expect((await read('.terragrunt-version', text)).entries).toMatchObject([{ name: 'terragrunt', constraints }]);
});

test('.tool-versions names each version of each line', async () => {
  const text = `# ours
opentofu\t1.11.5   1.10 # both
tflint latest\r
terragrunt latest:0.99 system
aqua:aquasecurity/trivy prefix:0.60
ubi:acme/lint[exe=lint] v2.0.0
nodejs lts
packer {{ env.PACKER }}
sentinel`;
  expect(await read('.tool-versions', text)).toMatchObject({
    needs: [
      ...['opentofu 1.11.5', 'opentofu ~> 1.10.0', 'tflint', 'terragrunt ~> 0.99.0'],
      ...['aqua:aquasecurity/trivy ~> 0.60.0', 'ubi:acme/lint 2.0.0', 'nodejs undefined', 'packer undefined'],
    ],
    problems: [{ file: '.tool-versions', line: 9 }],
    notes: [expect.stringContaining('terragrunt comes from the machine')],
  });
});

test('mise.toml names tools as texts, arrays and tables, through aliases, and for tasks', async () => {
  const text = `
[settings]
disable_tools = ["vault"]
[tool_alias]
lint = "github:acme/lint"
[tool_alias.terragrunt.versions]
stable = "1.0.6"
[tools]
opentofu = ["1.11.5", { prefix = "1.10" }, { ref = "main" }]
terragrunt = "stable"
lint = { version = "latest", os = ["macos", "linux/x64"] }
vault = "1"
terraform = 1.10
packer = "{{ vars.packer }}"
"github:acme/own" = { version = "1.0.0", api_url = "https://git.example.test/api/v3" }
[tools."aqua:terraform-docs/terraform-docs"]
version = "0.20"
[tasks.lint]
tools.tflint = "0.61.0"`;
  const { needs, entries, problems } = await read('mise.toml', text);
  expect(needs).toEqual([
    ...['opentofu 1.11.5', 'opentofu ~> 1.10.0', 'terragrunt 1.0.6', 'github:acme/lint'],
    ...['terraform undefined', 'packer undefined', 'github:acme/own (not at github.com) 1.0.0'],
    ...['aqua:terraform-docs/terraform-docs ~> 0.20.0', 'tflint 0.61.0'],
  ]);
  expect([entries[3].only, problems]).toEqual([['darwin', 'linux_amd64'], []]);
});

test('mise.lock names the locked versions', async () => {
  const text = '[[tools.terragrunt]]\nversion = "1.0.5"\nbackend = "aqua:gruntwork-io/terragrunt"\n';
  expect((await read('mise.lock', text)).needs).toEqual(['aqua:gruntwork-io/terragrunt 1.0.5']);
});

test('.tflint.hcl names what tflint --init installs', async () => {
  const text = `
tflint { required_version = ">= 0.50" }
config { plugin_dir = "./plugins" }
plugin "terraform" { enabled = true }
plugin "own" { enabled = true }
plugin "aws" {
  enabled = false
  version = "0.38.0" // the next one is slow
  source  = "github.com/terraform-linters/tflint-ruleset-aws"
}
/* plugin "old" {
  version = "0.1.0"
  source  = "github.com/acme/tflint-ruleset-old"
} */
plugin "range" {
  version = "~> 1.0"
  source  = "github.com/acme/tflint-ruleset-range"
}
plugin "nowhere" { version = "1.0.0" }`;
  expect(await read('.tflint.hcl', text)).toMatchObject({
    entries: [
      { name: 'tflint', constraints: '>= 0.50', isRequirement: true },
      { name: 'github.com/terraform-linters/tflint-ruleset-aws', constraints: '0.38.0', plugin: 'aws' },
    ],
    problems: [
      { message: expect.stringContaining('"nowhere": write its source') },
      { message: expect.stringContaining('"range": write its exact version') },
    ],
    notes: [expect.stringContaining('"own" has no source')],
    pluginDirectory: './plugins',
  });
});

test('a syntax error in .tflint.hcl has its line, also after comments and keys', async () => {
  const text = '/* a\nb */\nplugin "a" {\n  signing_key = <<-KEY\n  text\n  KEY\n  enabled = = true\n}';
  expect((await read('.tflint.hcl', text)).problems).toMatchObject([{ line: 7 }]);
});

test.for(FILES_WITH_SECRETS)('no secret of %s is sent or quoted: %j', async ([path, text, entries, problems]) => {
  const found = await read(path, text);
  expect(JSON.stringify(found)).not.toContain('hunter2');
  expect([found.entries.length, found.problems.length]).toEqual([entries, problems]);
});

test('a TOML file with an unknown name is not sent', () => {
  const file = { path: 'config.toml', text: '[env]\nTOKEN = "hunter2"', isNamed: true };
  expect(prepareFiles([file])).toEqual([{ path: 'config.toml', text: '' }]);
});

test.for(['lint.hcl', '.tflint.HCL', 'tflint.conf'])('a configuration of tflint named %s is not sent', (path) => {
  const file = { path, text: `\uFEFF${plugin} secret_key = "hunter2"\n}` };
  const error = expect.stringContaining('--stdin-name .tflint.hcl');
  expect(prepareFiles([{ ...file, isNamed: true }])).toEqual([{ path, text: '', error }]);
  const unit = { path: 'terragrunt.hcl', text: '' };
  expect(prepareFiles([unit, file])).toEqual([unit]);
});

test.for(['generate "lint" {', 'locals {', 'inputs = {'])('a file of Terragrunt may quote one in %s', (start) => {
  const file = { path: 'root.hcl', text: `${start}\n contents = <<EOT\n${plugin}}\nEOT\n}` };
  const unit = { path: 'terragrunt.hcl', text: '' };
  expect(prepareFiles([unit, { ...file, isNamed: true }])).toEqual([unit, file]);
});
