// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are templates of HCL
import { expect, test } from 'vitest';
import { moduleCall } from '../../src/connect/module-call.ts';
import type { CliName } from '../../src/terraform/input.ts';
import { readDeclarations } from '../../src/terraform/modules/declarations.ts';
import { readInterface } from '../../src/terraform/modules/module-interface.ts';

function read(files: Record<string, string>, cli: CliName = 'terraform') {
  const directory = new Map(Object.entries(files).map(([path, text]) => [path, { path, text }]));
  return readInterface(directory, cli, readDeclarations);
}

async function readInput(body: string) {
  const { inputs, problems } = await read({ 'main.tf': `variable "a" {\n  ${body}\n}\n` });
  expect(problems).toEqual([]);
  return inputs[0];
}

test('an input is required only without a default, and null is a default', { timeout: 30_000 }, async () => {
  expect(await readInput('')).toMatchObject({ required: true, type: 'any', placeholder: 'null', sensitive: false });
  expect(await readInput('default = null')).toMatchObject({ required: false, default: 'null' });
  expect(await readInput('sensitive = true')).toMatchObject({ sensitive: true });
});

test.for([
  'false',
  '0',
  '-1',
  '0.5',
  '9223372036854775807',
  '""',
  '"null"',
  '[]',
  '{}',
  '["a", 1, null]',
  '"a \\"b\\" \\\\ \\n"',
  '"$${aws:username} %%{if}"',
  '"$${all}"',
  '60 * 60',
])('the default %s is shown as it is written', async (written) => {
  expect((await readInput(`default = ${written}`))?.default).toBe(written);
});

test('an object as a default is formatted, and a heredoc is a string', async () => {
  expect((await readInput('default = { long = {}, "a/b" = [1] }'))?.default).toBe('{\n  "a/b" = [1]\n  long  = {}\n}');
  expect((await readInput('default = <<-END\n    one\n    two\n  END'))?.default).toBe('"one\\ntwo\\n"');
});

test.for(['\n', '\r\n'])('a type keeps its lines and comments (%j)', async (lineEnd) => {
  const type = 'map(object({\n    name = string # short\n    size = optional(number, 3)\n  }))';
  expect((await readInput(`type = ${type.replaceAll('\n', lineEnd)}`))?.type).toBe(
    'map(object({\n  name = string # short\n  size = optional(number, 3)\n}))',
  );
});

test('a description is the text that its string stands for', async () => {
  expect((await readInput('description = "Use $${name} for <b>"'))?.description).toBe('Use ${name} for <b>');
});

test('in the JSON syntax, defaults are no templates', async () => {
  const variable = { a: { type: 'list(string)', default: ['${x}'] }, b: { type: 'set(number)' }, '//': 'a comment' };
  expect((await read({ 'main.tf.json': JSON.stringify({ variable }) })).inputs).toMatchObject([
    { name: 'b', required: true, placeholder: '[]' },
    { name: 'a', type: 'list(string)', default: '["$${x}"]' },
  ]);
});

test('override files apply last, and change only what they set', async () => {
  const settings = (version: string) =>
    `terraform {\n required_version = "${version}"\n required_providers {\n aws = "${version}"\n }\n}\n`;
  const found = await read({
    'a_override.tf': `variable "a" { default = 2 }\noutput "b" { sensitive = true }\n${settings('>= 2')}`,
    'main.tf': `variable "a" { type = number }\noutput "b" { description = "B" }\n${settings('>= 1')}`,
  });
  expect(found).toMatchObject({
    inputs: [{ name: 'a', type: 'number', default: '2', required: false }],
    outputs: [{ name: 'b', description: 'B', sensitive: true }],
    providers: [{ name: 'aws', version: '>= 2' }],
    cliVersion: '>= 2',
    problems: [],
  });
});

test('OpenTofu reads a .tofu file in place of its .tf file, and Terraform does not', async () => {
  const files = { 'a.tf': 'variable "tf" {}', 'a.tofu': 'variable "tofu" {}', 'b.tf': 'variable "both" {}' };
  expect((await read(files, 'terraform')).inputs.map(({ name }) => name)).toEqual(['both', 'tf']);
  expect((await read(files, 'opentofu')).inputs.map(({ name }) => name)).toEqual(['both', 'tofu']);
});

test('providers are those that are declared and those that are only used', async () => {
  const main = `
    terraform {
      required_providers {
        cloud = { source = "acme/cloud", version = "~> 1.0", configuration_aliases = [cloud.peer] }
      }
    }
    resource "random_id" "a" {}
    resource "other_thing" "b" { provider = cloud.peer }
    resource "terraform_data" "c" {}`;
  const { providers } = await read({ 'main.tf': main });
  expect(providers).toEqual([
    { name: 'cloud', source: 'acme/cloud', version: '~> 1.0', aliases: ['cloud.peer'] },
    { name: 'random', source: 'hashicorp/random', version: '', aliases: [] },
  ]);
  expect(moduleCall({ source: 'h/a/b/c', version: '1.0.0', providers })).toContain('cloud.peer = cloud.peer');
});

test('a caller passes no configuration that the module has itself, but one for which it has an empty block', async () => {
  const { providers } = await read({
    'main.tf':
      'terraform {\n required_providers {\n dns = { configuration_aliases = [dns.a, dns.b, dns.c, dns.d] }\n }\n}',
    'own.tf': 'provider "dns" {\n alias = "a"\n update { server = "ns" }\n}\nprovider "dns" { alias = "b" }',
    'own.tf.json': JSON.stringify({ provider: { dns: [{ alias: 'c', server: 'ns' }] } }),
  });
  expect(providers).toMatchObject([{ aliases: ['dns.b', 'dns.d'] }]);
});

test('what cannot be read is a problem with its place, and the rest counts', async () => {
  const found = await read({
    'a.tf': 'variable "good" {}\nvariable "good" {}',
    'b.tf': '\n\nvariable "lost" {',
    'c.tf.json': JSON.stringify({ variable: { 'x = 1 #': {} } }),
    'd.tf.json': '5',
  });
  expect(found.inputs.map(({ name }) => name)).toEqual(['good']);
  expect(found.problems).toMatchObject([
    { file: 'a.tf', message: 'the variable "good" is declared twice' },
    { file: 'b.tf', line: 3 },
    { file: 'c.tf.json', message: expect.stringContaining('has no valid name') },
    { file: 'd.tf.json', message: 'the file must hold a JSON object' },
  ]);
});

test('the name of a directory stays text in a snippet', () => {
  expect(moduleCall({ source: 'host/a/b/c', version: '1.0.0', directory: 'modules/3"${x}\n' })).toBe(
    'module "_3___x__" {\n  source  = "host/a/b/c//modules/3\\"$${x}\\n"\n  version = "1.0.0"\n}\n',
  );
});
