import { expect, test } from 'vitest';
import { findCliOrTool } from '../../src/kinds/tools/programs.ts';

const listed = ['terragrunt', 'tflint', 'infracost/infracost', 'a/twin', 'b/twin'];
const config = {
  clis: { 'releases.hashicorp.com': { products: ['packer'] }, 'get.opentofu.org': {} },
  tools: { releases: listed.map((repository) => ({ repository, private: false })), exclude: [] },
};

test.for([
  ['opentofu', 'get.opentofu.org/opentofu/tofu'],
  ['github:opentofu/opentofu', 'get.opentofu.org/opentofu/tofu'],
  ['aqua:terraform', 'releases.hashicorp.com/hashicorp/terraform'],
  ['aqua:terragrunt', 'github.com/gruntwork-io/terragrunt'],
  ['core:terragrunt', 'github.com/gruntwork-io/terragrunt'],
  ['aqua:hashicorp/terraform', 'releases.hashicorp.com/hashicorp/terraform'],
  ['packer', 'releases.hashicorp.com/hashicorp/packer'],
  ['terragrunt', 'github.com/gruntwork-io/terragrunt'],
  ['ubi:Gruntwork-IO/terragrunt', 'github.com/gruntwork-io/terragrunt'],
  ['asdf:https://github.com/acme/asdf-terragrunt.git', 'github.com/gruntwork-io/terragrunt'],
  ['infracost', 'github.com/infracost/infracost'],
  ['github.com/terraform-linters/tflint-ruleset-aws', 'github.com/terraform-linters/tflint-ruleset-aws'],
])('%s means %s', ([name, address]) => {
  expect(`${findCliOrTool(name, config)}`).toBe(address);
});

test.for([
  'nodejs',
  'sentinel',
  'trivy',
  'twin',
  'npm:terragrunt',
  'aqua:acme/terragrunt',
  'ghe.test/infracost/infracost',
])('%s is not mirrored', (name) => expect(findCliOrTool(name, config)).toBeUndefined());
