import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Metrics } from '../../../src/common/metrics.ts';
import { readModule } from '../../../src/terraform/configuration.ts';
import type { CliName } from '../../../src/terraform/input.ts';
import { Parser } from '../../../src/terraform/syntax/parser.ts';
import { Workers } from '../../../src/workers.ts';
import { PROGRAM_DIRECTORY } from '../../support/parts.ts';
import { atEnd } from '../../support/resources.ts';

const workers = new Workers(join(PROGRAM_DIRECTORY, 'worker.js'), new Metrics());
atEnd(() => workers.close());

/** Reads files and returns what they need, such as `hashicorp/aws ~> 5.0` and `net = ./net`, and problems. */
async function read(texts: Record<string, string>, { cli = 'terraform' as CliName, tests = true } = {}) {
  const files = new Map(Object.entries(texts).map(([path, text]) => [path, { path, text }]));
  const { problems, ...requirements } = await readModule(files, { cli, tests, parser: new Parser(workers) });
  const providers = requirements.providers.map(({ provider, constraints }) => `${provider} ${constraints}`);
  const modules = requirements.modules.map(({ name, source, version }) => `${name} = ${source} ${version}`);
  const needs = [...providers, ...modules].map((text) => text.replace('registry.terraform.io/', '').trim());
  return {
    needs: [...new Set(needs)].sort(),
    problems: problems.map(({ file, line, message }) => `${file}:${line}: ${message}`),
  };
}

const required = (lines: string) => `terraform {\n  required_providers {\n    ${lines}\n  }\n}\n`;

/** The JSON syntax, the native syntax, and what the real client requires for both. */
const shapes: Record<string, [json: string, native: string, needs: string[]]> = {
  'a source and a version': [
    '{"terraform": {"required_providers": {"aws": {"source": "hashicorp/aws", "version": "~> 5.0"}}}}',
    required('aws = {\n source = "hashicorp/aws"\n version = "~> 5.0"\n }'),
    ['hashicorp/aws ~> 5.0'],
  ],
  'only a version': [
    '{"terraform": {"required_providers": {"aws": {"version": ">= 4, < 6"}}}}',
    required('aws = { version = ">= 4, < 6" }'),
    ['hashicorp/aws >= 4, < 6'],
  ],
  'only a source': [
    '{"terraform": {"required_providers": {"aws": {"source": "aws"}}}}',
    required('aws = { source : "aws" }'),
    ['hashicorp/aws'],
  ],
  'the old form': [
    '{"terraform": {"required_providers": {"aws": "~> 2.7"}}}',
    required('aws = "~> 2.7"'),
    ['hashicorp/aws ~> 2.7'],
  ],
  'another registry': [
    '{"terraform": {"required_providers": {"w": {"source": "Registry.example.test:8443/My-Corp/widget"}}}}',
    required('w = { source = "Registry.example.test:8443/My-Corp/widget" }'),
    ['registry.example.test:8443/my-corp/widget'],
  ],
  'aliases for modules': [
    '{"terraform": {"required_providers": {"aws": {"source": "acme/aws", "configuration_aliases": ["aws.a"]}}}}',
    required('aws = {\n source = "acme/aws"\n configuration_aliases = [aws.a]\n }'),
    ['acme/aws'],
  ],
  'several terraform blocks': [
    '{"terraform": [{"required_version": ">= 1"}, {"required_providers": [{"aws": "1.0.0"}]}]}',
    `terraform {\n required_version = ">= 1"\n}\n${required('aws = "1.0.0"')}`,
    ['hashicorp/aws 1.0.0'],
  ],
  'comments everywhere': [
    '{"//": 1, "terraform": {"//": "a", "required_providers": {"aws": "1.0.0"}}, "provider": {"aws": {"//": {"b": 1}}}}',
    `# 1\n${required('aws = "1.0.0" // }')}/* { */ provider "aws" {}\n`,
    ['hashicorp/aws 1.0.0'],
  ],
  'a provider that is only configured': ['{"provider": {"aws": {}}}', 'provider "aws" {}', ['hashicorp/aws']],
  'configurations with versions': [
    '{"provider": {"aws": [{"version": ">= 1"}, {"alias": "b", "version": "< 3"}]}}',
    'provider "aws" {\n version = ">= 1"\n}\nprovider "aws" {\n alias = "b"\n version = "< 3"\n}',
    ['hashicorp/aws < 3', 'hashicorp/aws >= 1'],
  ],
  'resources and data sources': [
    '{"resource": {"random_id": {"a": {"byte_length": 1}}}, "data": {"http": {"b": [{"url": "c"}]}}}',
    'resource "random_id" "a" {\n byte_length = 1\n}\ndata "http" "b" { url = "c" }',
    ['hashicorp/http', 'hashicorp/random'],
  ],
  'a resource of another provider': [
    '{"provider": {"google-beta": {"alias": "x"}}, "resource": {"google_a": {"a": {"provider": "google-beta.x"}}}}',
    'provider "google-beta" { alias = "x" }\nresource "google_a" "a" { provider = google-beta.x }',
    ['hashicorp/google-beta'],
  ],
  'a resource of a provider with a source': [
    '{"terraform": {"required_providers": {"aws": {"source": "acme/x"}}}, "resource": {"aws_a": {"a": {}, "b": {}}}}',
    `${required('aws = { source = "acme/x" }')}resource "aws_a" "a" {}\nresource "aws_a" "b" {}`,
    ['acme/x'],
  ],
  'imports with and without a resource': [
    '{"import": [{"to": "a_b.c", "id": "1"}, {"to": "d_e.f[0]", "id": "2"}, {"to": "module.g.h_i.j", "id": "3"}], "resource": {"d_e": {"f": {"provider": "k"}}}}',
    'import {\n to = a_b.c\n id = "1"\n}\nimport {\n to = d_e.f[0]\n id = "2"\n}\nimport {\n to = module.g.h_i.j\n id = "3"\n}\nresource "d_e" "f" { provider = k }',
    ['hashicorp/a', 'hashicorp/k'],
  ],
  'the provider that is built in': [
    '{"resource": {"terraform_data": {"a": {}}}, "data": {"terraform_remote_state": {"b": {"backend": "local"}}}}',
    'resource "terraform_data" "a" {}\ndata "terraform_remote_state" "b" { backend = "local" }',
    [],
  ],
  'data sources in checks': [
    `{"check": {"a": {"data": {"http": {"b": {}}}, "assert": {"condition": "\${data.http.b.id == 1}", "error_message": "c"}}}}`,
    'check "a" {\n data "http" "b" {}\n assert {\n condition = data.http.b.id == 1\n error_message = "c"\n }\n}',
    ['hashicorp/http'],
  ],
  'local modules': [
    '{"module": [{"a": {"source": "./net"}}, {"b": [{"source": "./net", "providers": {"aws": "aws.x"}}]}], "provider": {"aws": {"alias": "x"}}}',
    'module "a" { source = "./net" }\nmodule "b" {\n source = "./net"\n providers = { aws = aws.x }\n}\nprovider "aws" { alias = "x" }',
    ['a = ./net', 'b = ./net', 'hashicorp/aws'],
  ],
  'blocks that occur twice': [
    '{"module": {"a": {"source": "./net"}}, "module": {"b": {"source": "./\\u006eet"}}}',
    'module "a" { source = "./net" }\nmodule "b" { source = "./\\u006eet" }',
    ['a = ./net', 'b = ./net'],
  ],
  'modules of registries': [
    '{"module": {"a": {"source": "acme/net/aws//sub", "version": "~> 1.2"}, "b": {"source": "x.test/acme/net/aws", "version": "~> 1"}}}',
    'module "a" {\n source = "acme/net/aws//sub"\n version = "~> 1.2"\n}\nmodule "b" {\n source = "x.test/acme/net/aws"\n version = "~> 1"\n}',
    ['a = acme/net/aws//sub ~> 1.2', 'b = x.test/acme/net/aws ~> 1'],
  ],
  'nothing in blocks': ['{"terraform": null}', 'terraform {}', []],
  'an empty file': ['{}', '', []],
};

test.for(Object.entries(shapes))('both syntaxes need the same: %s', async ([, [json, native, needs]]) => {
  expect(await read({ 'main.tf.json': json })).toEqual({ needs, problems: [] });
  expect(await read({ 'main.tf': native.replaceAll('\n', '\r\n') })).toEqual({ needs, problems: [] });
});

const provider = (name: string, version = '') => `{"terraform": {"required_providers": {"${name}": {${version}}}}}`;

test('reads the files that the CLI reads', async () => {
  const files = {
    'main.tf.json': provider('aws', '"source": "acme/aws", "version": "4.0.0"'),
    'main.tofu.json': provider('aws', '"version": "5.0.0"'),
    'net.tf': 'module "a" {\n source = "acme/net/aws"\n version = "1.0.0"\n}\nresource "a_b" "c" { provider = d }',
    'net.tofu.json': '{"provider": {"only-tofu": {}}}',
    'a_override.tf.json': '{"module": {"a": {"version": "2.0.0"}}, "resource": {"a_b": {"c": {"count": 1}}}}',
    '.hidden.tf': 'provider "hidden" {}',
    'backup.tf~': 'provider "backup" {}',
    '#edited.tf#': 'provider "edited" {}',
    'a.tftest.hcl':
      'provider "x" {}\nrun "b" {\n module {\n source = "acme/test/aws"\n version = "3.0.0"\n }\n}\nrun "c" {}',
    'tests/a.tftest.json': '{"run": {"b": {"module": {"source": "./helper"}}}}',
    'a.tofutest.hcl': 'run "d" {\n module { source = "./tofu" }\n}',
  };
  const shared = ['a = acme/net/aws 2.0.0', 'b = ./helper'];
  expect(await read(files)).toEqual({
    needs: [...shared, 'b = acme/test/aws 3.0.0', 'acme/aws 4.0.0', 'hashicorp/d'].sort(),
    problems: [],
  });
  const opentofu = ['hashicorp/aws 5.0.0', 'hashicorp/d', 'hashicorp/only-tofu'].map(
    (path) => `registry.opentofu.org/${path}`,
  );
  expect((await read(files, { cli: 'opentofu' })).needs).toEqual([...shared, 'd = ./tofu', ...opentofu].sort());
  expect((await read(files, { tests: false })).needs).toEqual([
    'a = acme/net/aws 2.0.0',
    'acme/aws 4.0.0',
    'hashicorp/d',
  ]);
});

test('an override file replaces the declaration of a provider', async () => {
  const files = { 'main.tf.json': provider('aws', '"source": "acme/aws"'), 'override.tf.json': provider('aws') };
  expect((await read(files)).needs).toEqual(['hashicorp/aws']);
});

test('reports what it cannot read with its line, and reads the rest', async () => {
  const { needs, problems } = await read({
    'a.tf': 'provider "a" {}\n\nmodule "b" {\n  source = \n}\n',
    'b.tf.json': '{"provider": {\n"b": }}',
    'c.tf': `c = ${'['.repeat(100_000)}`,
    'd.tf': '#'.repeat(2 ** 20 + 1),
    'e.tf': `module "e" { source = "https://token@\${var.host}/e" }\nmodule "f" { source = "./f" }\nprovider "g" { version = "^1" }`,
    'f.tf': 'provider "ok" {}',
  });
  expect(needs).toEqual(['f = ./f', 'hashicorp/ok']);
  expect(problems.sort()).toEqual([
    expect.stringMatching(/^a.tf:4: Invalid expression/),
    expect.stringMatching(/^b.tf.json:2: Invalid expression/),
    expect.stringMatching(/^c.tf:undefined: .* or is nested too deeply/),
    'd.tf:undefined: the file is over the limit of 1 MiB; split it, or read its data with file()',
    'e.tf:undefined: module "e": "host" is not defined',
    expect.stringContaining('e.tf:undefined: provider "g": "^1" is not a version constraint'),
  ]);
});

test('reads files as editors save them, or names the cause', async () => {
  const { needs, problems } = await read({
    'a.tf': '\uFEFFprovider "a" {}',
    'b.tf': Buffer.from('\uFEFFprovider "b" {}', 'utf16le').toString(),
    'c.tf.json': '\uFEFF{}',
    'd.tf.json': '{\n  // a comment\n}',
  });
  expect(needs).toEqual(['hashicorp/a']);
  expect(problems).toEqual([
    'b.tf:undefined: the file is in UTF-16; save it as UTF-8',
    'c.tf.json:1: the CLIs refuse JSON with a byte order mark; remove it',
    'd.tf.json:2: JSON has no comments; use a property named "//"',
  ]);
});

/** Evaluates an expression as the version of a module. `#{` stands for the start of an interpolation. */
async function evaluate(expression: string): Promise<string | undefined> {
  const doubled = Array.from({ length: 40 }, (_, index) => `d${index + 1} = "#{local.d${index}}#{local.d${index}}"`);
  const text = `
    variable "stage" { default = "prod" }
    variable "nothing" { default = null }
    variable "required" {}
    locals {
      versions = { prod = "2.0.0", "dev-ä" = "3.0.0", other = aws_vpc.main.id }
      loop     = local.loop
      d0       = "x"
      ${doubled.join('\n')}
    }
    module "m" {
      source  = "s"
      version = ${expression}
    }`;
  const { needs, problems } = await read({ 'main.tf': text.replaceAll('#{', () => '${') });
  return needs[0]?.slice('m = s '.length) ?? problems[0]?.replace(/^.*?"m": /, '');
}

test.for([
  ['local.versions[var.stage]', '2.0.0'],
  ['local.versions["dev-ä"]', '3.0.0'],
  ['"~> #{local.versions.prod}"', '~> 2.0.0'],
  ['var.nothing', ''],
  ['(var.stage == "prod" && !false) ? "1" : local.versions.other', '1'],
  ['"#{var.stage != "prod" || false ? "1" : "2"}.0"', '2.0'],
  ['coalesce(var.nothing, "", "1")', '1'],
  ['try(local.versions.absent, "1")', '1'],
  ['lookup(merge(local.versions, { prod = "4", "b" = 5 }), var.stage, "0")', '4'],
  ['format("%s.%d", lower(trimspace(" V1 ")), 2)', 'v1.2'],
  ['join(".", [1, basename(dirname("a/2/b"))])', '1.2'],
  ['try(local.versions.other, "1")', 'aws_vpc.main.id cannot be evaluated'],
  ['var.required', expect.stringContaining('var.required cannot be evaluated; give it a default')],
  ['timestamp()', 'timestamp() cannot be evaluated'],
  ['[for v in ["1"] : v][0]', '1'],
  ['"%{for v in ["1"]}#{v}%{endfor}"', '1'],
  ['{ for v in ["1"] : "a" => v }.a', 'a for expression that makes an object cannot be evaluated'],
  ['local.versions', 'a text is expected'],
  ['local.loop', 'a value that refers to itself cannot be evaluated'],
  ['local.d40', 'a text over the limit of 1 MiB cannot be evaluated'],
])('evaluates %s, or says why not', async ([expression, expected]) => {
  expect(await evaluate(expression)).toEqual(expected);
});
