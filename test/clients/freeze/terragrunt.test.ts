import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished } from 'vitest';
import {
  freeze,
  GIT,
  initWith,
  needsIn,
  requires,
  shortNames,
  startUpstreams,
  writeFiles,
} from '../../support/freeze.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { temporaryDirectory, testWith } from '../../support/resources.ts';
import { generate, INCLUDE, STACK, source, unit } from '../../support/terragrunt.ts';

const test = testWith('terragrunt', 'tofu');

const { registry, repositories, config } = await startUpstreams();
let larder: Larder;
beforeAll(async () => {
  larder = await startLarder({ registry, config });
});

test('three units are warmed, exported, imported into a sealed mirror, and initialized there', async () => {
  const directory = writeFiles({
    'root.hcl': `locals {
        env    = read_terragrunt_config(find_in_parent_folders("env.hcl"))
        acme   = "tfr:///acme"
        region = get_env("REGION", "eu")
      }
      ${generate('versions', requires('random', '#{local.env.locals.random}'))}
      generate "looped" {
        path      = "looped.tf"
        if_exists = "overwrite"
        contents  = templatefile("./templates/looped.tf", { names = compact(["", "null"]) })
      }
      ${generate('provider', 'provider "null" {\n region = "#{local.region}"\n tags = #{jsonencode({ a = 1 })}\n}')}`,
    'templates/looped.tf': '%{ for name in names ~}\nprovider "#{name}" {\n alias = "looped"\n}\n%{ endfor ~}\n',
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
  for (const path of ['prod/net', 'prod/keys', 'prod/app']) {
    const { exitCode, output } = await initWith('terragrunt', join(directory, path), sealed);
    expect(exitCode, output).toBe(0);
    expect(readFileSync(join(directory, path, '.terraform.lock.hcl'), 'utf8')).toMatch(
      /random" \{\s+version += "1.1.0"/,
    );
  }
  expect(readFileSync(join(directory, 'prod/app/.terraform.lock.hcl'), 'utf8')).toContain('hashicorp/tls'); // from git
  expect(registry.requests).toHaveLength(length);
}, 120_000);

test('the sources of a stack are warmed, and so is what its units need', async () => {
  const app = `${INCLUDE + source(`"git::${GIT}/acme/leaf.git?ref=\${values.ref}"`)}`;
  repositories.commit('acme/catalog.git', { 'units/app/terragrunt.hcl': app }, 'v1');
  const directory = writeFiles({
    'root.hcl': generate('versions', requires('null', '1.0.0')),
    [STACK]: unit('app', `"git::${GIT}/acme/catalog.git//units/app?ref=v1"`, 'values = { ref = "v1" }'),
  });
  const { job, answer } = await freeze(larder, await needsIn(directory, ['.'], { client: 'opentofu' }));
  onTestFinished(() => larder.admin('PUT', '/seal', { sealed: false }));
  expect(shortNames(job.items)).toEqual(['git:catalog v1', 'git:leaf v1', 'tofu:null 1.0.0', 'tofu:tls 2.0.0']);
  expect(answer).toMatchObject({ missing: [], problems: [] });
  const { exitCode, output } = await initWith('terragrunt', join(directory, 'live'), larder, ['stack', 'run', 'init']);
  expect(exitCode, output).toBe(0);
  expect(output).toContain('hashicorp/tls');
});
