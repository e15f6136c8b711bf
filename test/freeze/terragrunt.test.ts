import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import {
  GIT,
  gaps,
  initWith,
  needsIn,
  publishModule,
  requires,
  shortNames,
  startUpstreams,
  type Texts,
  warm,
  writeFiles,
} from '../support/freeze.ts';
import { startLarder } from '../support/larder.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('terragrunt', 'tofu', 'git', 'gpg');

const { registry, config } = await startUpstreams();
const larder = await startLarder({ registry, config: { ...config, warm: { mirrorNames: ['larder.example.test'] } } });

const source = (expression: string): string => `terraform {\n source = ${expression}\n}\n`;
const generate = (label: string, contents: string, ifExists = 'overwrite'): string =>
  `generate "${label}" {\n path = "${label}.tf"\n if_exists = "${ifExists}"\n contents = <<EOT\n${contents}\nEOT\n}\n`;
const INCLUDE = 'include "root" {\n path = find_in_parent_folders("root.hcl")\n expose = true\n}\n';

test('three units are warmed, exported, imported into a sealed mirror, and initialized there', async () => {
  const directory = writeFiles({
    'root.hcl': `locals {
        env    = read_terragrunt_config(find_in_parent_folders("env.hcl"))
        acme   = "tfr:///acme"
        region = get_env("REGION", "eu")
      }
      ${generate('versions', requires('random', '#{local.env.locals.random}'))}
      ${generate('provider', 'provider "null" {\n region = "#{local.region}"\n tags = #{jsonencode({ a = 1 })}\n}')}`,
    'prod/env.hcl': 'locals {\n random = "~> 1.0"\n}',
    'prod/net/terragrunt.hcl': INCLUDE + source('"tfr:///acme/net/aws?version=1.1.0"'),
    'prod/keys/terragrunt.hcl': INCLUDE + source('"#{include.root.locals.acme}/net/aws?version=2.0.0"'),
    'prod/app/terragrunt.hcl': `${INCLUDE + source('"#{get_parent_terragrunt_dir()}/modules//#{basename(get_terragrunt_dir())}"')}
      inputs = { net = "1.0.0" }`,
    'modules/app/main.tf': 'variable "net" {}\nmodule "net" {\n source = "acme/net/aws"\n version = var.net\n}',
    'modules/app/leaf.tf': `module "leaf" {\n source = "git::${GIT}/acme/leaf.git?ref=v1"\n}`,
    'modules/app/versions.tf': requires('random', '2.0.0'), // which is overwritten
  });
  const carried = temporaryDirectory();
  const sealed = await startLarder({ registry, config });
  await sealed.admin('PUT', '/seal', { sealed: true });
  for (const [mirror, ...args] of [
    [larder, 'warm', directory],
    [larder, 'export', carried],
    [sealed, 'import', carried],
    [sealed, 'gaps', directory],
  ] as const) {
    const { exitCode, output } = await mirror.command(args);
    expect(exitCode, output).toBe(0);
  }
  const { length } = registry.requests;
  for (const unit of ['prod/net', 'prod/keys', 'prod/app']) {
    const { exitCode, output } = await initWith('terragrunt', join(directory, unit), sealed);
    expect(exitCode, output).toBe(0);
    expect(readFileSync(join(directory, unit, '.terraform.lock.hcl'), 'utf8')).toMatch(
      /random" \{\s+version += "1.1.0"/,
    );
  }
  expect(readFileSync(join(directory, 'prod/app/.terraform.lock.hcl'), 'utf8')).toContain('hashicorp/tls'); // from git
  expect(registry.requests).toHaveLength(length);
}, 120_000);

test('a file of variables that is not sent may set those of a remote module', async () => {
  const call = 'variable "net" { default = "1.0.0" }\nmodule "net" {\n source = "acme/net/aws"\n version = var.net\n}';
  publishModule(registry, 'acme/app/aws', { '1.0.0': { 'main.tf': call } });
  const directory = writeFiles({
    'terragrunt.hcl': source('"tfr:///acme/app/aws?version=1.0.0"'),
    'terraform.tfvars': 'net = "1.1.0"',
  });
  const unsent = await warm(larder, await needsIn(directory));
  expect(unsent.problems).toMatchObject([{ message: expect.stringContaining('name terraform.tfvars too') }]);
  const sent = await warm(larder, await needsIn(directory, ['.', 'terraform.tfvars'], { client: 'opentofu' }));
  expect(sent.problems).toEqual([]);
  expect(shortNames(sent.items)).toEqual(['tofu:app/aws 1.0.0', 'tofu:net/aws 1.1.0']);
});

const UNIT = 'live/a/terragrunt.hcl';
const absent = source('"tfr:///acme/absent/aws?version=1.0.0"');

test.for<[promise: string, Texts, missing: string[], problem?: string]>([
  ['tfr:/// means the default registry, whatever the client', { [UNIT]: absent }, ['tofu:absent/aws 1.0.0']],
  [
    'so does a name of the mirror',
    { [UNIT]: absent.replace('//', '//larder.example.test') },
    ['tofu:absent/aws 1.0.0'],
  ],
  [
    'another name gets around the mirror',
    { [UNIT]: absent.replace('//', '//registry.terraform.io') },
    ['tf:absent/aws 1.0.0'],
    'Terragrunt asks registry.terraform.io itself',
  ],
  [
    'an included terragrunt.hcl is no unit',
    {
      [UNIT]: 'include {\n path = find_in_parent_folders()\n}',
      'live/terragrunt.hcl': source('"tfr:///acme/#{path_relative_to_include()}/aws?version=1.0.0"'),
    },
    ['tofu:a/aws 1.0.0'],
  ],
  [
    'a unit wins over what it includes',
    { [UNIT]: INCLUDE + generate('p', 'provider "own" {}'), 'root.hcl': generate('p', 'provider "root" {}') },
    ['tf:own'],
  ],
  [
    'a file that exists may be kept',
    { [UNIT]: generate('p', 'provider "new" {}', 'skip'), 'live/a/p.tf': 'provider "old" {}' },
    ['tf:old'],
  ],
  [
    'a module is found from the top of the repository',
    { [UNIT]: source('"#{get_repo_root()}/m"'), '.git/HEAD': '', 'm/a.tf': 'provider "m" {}' },
    ['tf:m'],
  ],
  [
    'the JSON syntax is read',
    { [`${UNIT}.json`]: '{"terraform": {"source": "tfr:///acme/json/aws?version=1.0.0"}}' },
    ['tofu:json/aws 1.0.0'],
  ],
  [
    'a source from the environment is named',
    { [UNIT]: source('get_env("SOURCE", "../b")') },
    [],
    'source: get_env() cannot be evaluated',
  ],
  [
    'so is a generated version',
    { [UNIT]: generate('v', requires('tls', '#{run_cmd("a")}')) },
    [],
    'v.tf: provider "tls": a text that depends on the environment',
  ],
  ['so is a generated block', { [UNIT]: generate('v', '#{run_cmd("a")}') }, [], 'terragrunt.hcl/v.tf: '],
  ['so are computed generate blocks', { [UNIT]: 'generate = local.common.generate' }, [], 'generate: an expression'],
  ['so is an include that was not sent', { [UNIT]: INCLUDE }, [], 'root.hcl is not among the files'],
  [
    'so is a dependency that was not sent',
    { [UNIT]: 'dependency "b" {\n config_path = "../b"\n}' },
    [],
    'live/b is not among the files',
  ],
  ['so is a file that nothing includes', { 'custom.hcl': absent }, [], 'custom.hcl: no terragrunt.hcl includes it'],
  ['so is a stack', { 'terragrunt.stack.hcl': '' }, [], 'terragrunt stack generate'],
  [
    'so is a file that reads itself',
    { [UNIT]: source('read_terragrunt_config("terragrunt.hcl").terraform.source') },
    [],
    'limit of 200 files',
  ],
])('%s', async ([, files, missing, problem]) => {
  const answer = await gaps(larder, await needsIn(writeFiles(files), ['.'], { client: 'terraform' }));
  const problems = answer.problems.map(({ file, message }) => `${file}: ${message}`);
  expect(problems).toEqual(problem ? [expect.stringContaining(problem)] : []);
  expect(shortNames(answer.missing)).toEqual(missing);
});
