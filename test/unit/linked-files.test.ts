import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findFiles } from '../../src/cli/arguments/find-files.ts';
import { temporaryDirectory } from '../support/resources.ts';

/** Returns what the commands read in a directory with one link, whose target is outside it. */
function readLink(link: string, target: string, text: string) {
  const [checkout, outside] = [temporaryDirectory(), temporaryDirectory()];
  writeFileSync(join(outside, target), text);
  symlinkSync(join(outside, target), join(checkout, link));
  return findFiles([checkout], []);
}

test.for([
  ['main.tf', '.env', 'PASSWORD=hunter2'],
  ['main.tf', 'prod.tfvars', 'data = {\n  password = "hunter2"\n}'],
  ['main.tf.json', 'terraform.tfstate', '{"version": 4, "resources": []}'],
  ['main.tf.json', 'id_rsa', 'hunter2'],
  ['terragrunt.hcl', '.terraformrc', 'credentials "a.test" {\n  token = "hunter2"\n}'],
  ['.terraform.lock.hcl', 'credentials', '[default]\nkey = hunter2'],
  ['.terraform-version', '.vault-token', 'hvs.hunter2'],
  ['.tool-versions', '.netrc', 'machine 10.0.0.1\npassword hunter2'],
])('a link %s to %s is reported and not read', async ([link, target, text]) => {
  expect(await readLink(link, target, text)).toMatchObject([{ text: '', error: expect.stringContaining('not sent') }]);
});

test.for([
  ['main.tf', 'shared.tf', 'a syntax error, which the server reports'],
  ['provider.tf', 'provider.tf.shared', '# For all stages\nprovider "aws" {}'],
  ['empty.tf', 'empty', '# Nothing yet\n'],
  ['main.tf.json', 'generated.json', '{"//": "generated", "module": {}}'],
  ['terragrunt.hcl', 'common.hcl', 'inputs = { a = 1 }'],
  ['.terraform.lock.hcl', 'lock', 'provider "registry.terraform.io/hashicorp/aws" {\n}'],
  ['.terraform-version', 'VERSION', '1.11.4\n'],
  ['.tool-versions', 'versions', '# tools\nterraform 1.11.4\nnodejs 22\ntflint latest\n'],
  ['terraform.tfvars', 'prod', 'a = 1'],
])('a link %s to %s is read', async ([link, target, text]) => {
  expect(await readLink(link, target, text)).toMatchObject([{ text }]);
});
