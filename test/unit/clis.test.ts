import { expect, test } from 'vitest';
import { Provider } from '../../src/address/address.ts';
import { archiveName, parseArchiveName, parseProgram } from '../../src/address/archive.ts';
import { Cli } from '../../src/address/cli.ts';
import { formatOf, platformOf } from '../../src/address/format.ts';
import { declaration } from '../../src/connect/snippets.ts';
import { listClis, productsSchema } from '../../src/settings/clis.ts';

test.for([
  ['get.opentofu.org/opentofu/tofu', Cli],
  ['Releases.HashiCorp.com:443/HashiCorp/Terraform', Cli],
  ['releases.hashicorp.com/hashicorp/terraform-ls', Cli],
  ['registry.terraform.io/hashicorp/vault', Provider],
  ['releases.hashicorp.com/acme/packer', Provider],
  ['get.opentofu.org/opentofu/other', Provider],
])('%s is read as what it is', ([address, type]) => expect(parseProgram(address)).toBeInstanceOf(type));

test.for([
  ['tofu', '1.12.6', 'linux_amd64', 'tofu_1.12.6_linux_amd64.zip', 'application/zip'],
  ['tofu', '1.12.6', 'linux_amd64.tar.gz', 'tofu_1.12.6_linux_amd64.tar.gz', 'application/gzip'],
  ['vault', '1.15.0+ent.hsm', 'linux_amd64', 'vault_1.15.0+ent.hsm_linux_amd64.zip', 'application/zip'],
])('%s %s for %s is %s', ([name, version, build, file, mediaType]) => {
  const archive = { program: Cli.named(name), version, build };
  expect(archiveName(archive)).toBe(file);
  expect(parseArchiveName(archive.program, file)).toEqual(archive);
  expect([platformOf(build), formatOf(build).mediaType]).toEqual(['linux_amd64', mediaType]);
});

test.for([
  'vault_1.15.0_SHA256SUMS',
  'vault_1.15.0_linux_amd64.deb',
  'vault_1.15.0_linux_amd64.tar.gz.zip',
  'vault_1.15.0_web_ui_x.zip',
  'vault_1.15.0.zip',
  'vault-k8s_1.15.0_linux_amd64.zip',
])('%s is no archive of vault', (name) => expect(parseArchiveName(Cli.named('vault'), name)).toBeUndefined());

test.for([
  ['', '1.15.1'],
  ['~> 1.15.0', '1.15.1'],
  ['1.15.0+ent', '1.15.0+ent'],
  ['~> 1.15.0+ent', '1.15.2+ent'],
  ['>= 1.15.0+ent.hsm', '1.15.1+ent.hsm'],
  ['1.15.2', undefined],
])('the constraint %j chooses %s', ([constraints, chosen]) => {
  const versions = ['1.15.0', '1.15.0+ent', '1.15.1', '1.15.1+ent', '1.15.1+ent.hsm', '1.15.2+ent'];
  expect(Cli.named('vault').newestOf(versions, [constraints])).toBe(chosen);
});

test.for([
  [['admin'], "one of Larder's own paths"],
  [['tofu'], "one of Larder's own paths"],
  [['Packer'], 'not the name of a CLI'],
  [['packer 1.11'], 'not the name of a CLI'],
  [['../admin'], 'not the name of a CLI'],
  [['*'], 'not the name of a CLI'],
  [[''], 'not the name of a CLI'],
  [[1], 'write the name of a product'],
  ['packer', 'write a list'],
])('the products %j are refused', ([products, message]) => {
  expect(productsSchema.safeParse(products).error?.issues[0].message).toContain(message);
});

test('each CLI is mirrored once, and only with its publisher', () => {
  const products = ['packer', 'terraform', 'packer'];
  const namesOf = (publishers) => listClis(publishers).map(({ name }) => name);
  expect(namesOf({ 'releases.hashicorp.com': { products } })).toEqual(['terraform', 'packer']);
  expect(namesOf({ 'get.opentofu.org': {} })).toEqual(['tofu']);
});

test.for([
  ['get.opentofu.org/opentofu/tofu', '/tofu/v1.2.3/tofu_1.2.3_linux_amd64.zip'],
  ['releases.hashicorp.com/hashicorp/packer', '/packer/1.2.3/packer_1.2.3_linux_amd64.zip'],
])('the page of %s shows the command that downloads it', ([address, path]) => {
  const url = 'https://larder.example';
  expect(declaration({ url, needsToken: false }, address, '1.2.3')).toBe(`curl -fLO ${url}${path}\n`);
});
