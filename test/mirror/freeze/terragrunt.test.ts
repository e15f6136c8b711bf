import { expect, test } from 'vitest';
import {
  gaps,
  needsIn,
  publishModule,
  requires,
  shortNames,
  startUpstreams,
  type Texts,
  warm,
  writeFiles,
} from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { generate, INCLUDE, STACK, source, unit } from '../../support/terragrunt.ts';

const { registry, config } = await startUpstreams();
const larder = await startInProcess({
  registry,
  config: { ...config, warm: { mirrorNames: ['larder.example.test'] } },
});

test.for(['release', 'release.txt'])('the file %s is read when it is named, as the hint says', async (name) => {
  const directory = writeFiles({
    'app/terragrunt.hcl': source(`"tfr:///acme/absent/aws?version=#{trimspace(file("../${name}"))}"`),
    [name]: '1.2.3\n',
  });
  const message = `source: ${name} is not among the files; if it exists, add its path to those of the command`;
  expect((await gaps(larder, await needsIn(directory))).problems).toEqual([{ file: 'app/terragrunt.hcl', message }]);
  const answer = await gaps(larder, await needsIn(directory, ['.', name]));
  expect(answer.problems).toEqual([]);
  expect(shortNames(answer.missing)).toEqual(['tofu:absent/aws 1.2.3']);
});

test.for([
  [source('get_env("A")'), undefined, 'source: get_env() cannot be evaluated'],
  [generate('a', '').replace('"a.tf"', 'get_env("A")'), undefined, 'generate "a": get_env() cannot be evaluated'],
  ['\n\ninputs = {', 3, 'Missing expression'],
] as const)('a fault of a shared file is named once: %j', async ([text, line, cause]) => {
  const units = Array.from({ length: 64 }, (_, index) => [`${index + 10}/terragrunt.hcl`, INCLUDE]);
  const { problems } = await gaps(
    larder,
    await needsIn(writeFiles({ 'root.hcl': text, ...Object.fromEntries(units) })),
  );
  expect(problems).toEqual([{ file: 'root.hcl', line, message: expect.stringContaining(cause) }]);
  expect(problems[0]?.message).toContain('(for 10, 11, 12 and 61 more)');
});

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
const generateFrom = (contents: string) => `generate "p" {\n path = "p.tf"\n contents = ${contents}\n}\n`;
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
    'an include without a label may stand beside others',
    {
      [UNIT]: `${INCLUDE}include {\n path = "../dns.hcl"\n}`,
      'root.hcl': generate('a', 'provider "root" {}'),
      'live/dns.hcl': generate('b', 'provider "dns" {}'),
    },
    ['tf:dns', 'tf:root'],
  ],
  [
    'generate may be an argument and a block',
    {
      [UNIT]: `generate = { a = { path = "a.tf", contents = "provider \\"a\\" {}" } }\n${generate('b', 'provider "b" {}')}`,
    },
    ['tf:a', 'tf:b'],
  ],
  [
    'files of Windows, with a byte order mark, are read',
    {
      [STACK]: `\uFEFF${unit('a', '"../u/"')}`.replaceAll('\n', '\r\n'),
      'u/terragrunt.hcl': `\uFEFFinclude {\n\tpath = "../../../b.hcl"\n}\n${INCLUDE}`.replaceAll('\n', '\r\n'),
      'b.hcl': absent,
      'root.hcl': '',
    },
    ['tofu:absent/aws 1.0.0'],
  ],
  [
    'file() and fileexists() begin beside an included file, and read_terragrunt_config() in the unit',
    {
      [UNIT]: INCLUDE,
      'root.hcl':
        generateFrom('fileexists("./shared/p.tf") ? file("./shared/p.tf") : ""') +
        generate('q', 'provider "#{read_terragrunt_config("../b").locals.name}" {}'),
      'shared/p.tf': 'provider "beside" {}',
      'live/b/terragrunt.hcl': 'locals {\n name = "sibling"\n}',
    },
    ['tf:beside', 'tf:sibling'],
  ],
  [
    'a template is no module, and may have unknown values',
    {
      [UNIT]: INCLUDE,
      'root.hcl': generateFrom('templatefile("templates/p.tf", { names = ["a", "b"], key = get_env("KEY") })'),
      'templates/p.tf': '%{ for name in names ~}\nprovider "#{name}" {\n key = "#{key}"\n}\n%{ endfor ~}\n',
    },
    ['tf:a', 'tf:b'],
  ],
  [
    'a generate block may have loops, conditions and compact()',
    {
      [UNIT]: generate(
        'p',
        `%{ for name, on in { a = true, off = false } }%{ if on }
          provider "#{name}" { key = "#{get_env("KEY")}" }
        %{ endif }%{ endfor }
        #{join("\\n", compact(["provider \\"b\\" {}", "", null]))}`,
      ),
    },
    ['tf:a', 'tf:b'],
  ],
  [
    'a file that no program reads is no problem',
    {
      [UNIT]: absent,
      '.boilerplate/terragrunt.hcl': 'inputs = { {{ .A }} }',
      'unused.hcl': source('get_env("A")'),
      'a.tm.hcl': 'generate_hcl "a" {\n terraform {\n}\n}',
    },
    ['tofu:absent/aws 1.0.0'],
  ],
  ['tfr:// needs no version', { [UNIT]: source('"tfr:///acme/absent/aws"') }, ['tofu:absent/aws']],
  [
    'find_in_parent_folders finds directories',
    { [UNIT]: source('"#{find_in_parent_folders("modules")}//m"'), 'modules/m/a.tf': 'provider "m" {}' },
    ['tf:m'],
  ],
  [
    'a dependency may be turned off by an expression',
    { [UNIT]: `${absent}dependency "b" {\n config_path = "../b"\n enabled = 1 == 2\n}` },
    ['tofu:absent/aws 1.0.0'],
  ],
  [
    'stacks pass values down, and replace what an earlier run has generated',
    {
      [STACK]: unit('s', '"../stacks/s"', 'values = { name = "new" }').replace('unit', 'stack'),
      'stacks/s/terragrunt.stack.hcl': unit('a', '"#{get_repo_root()}/units//a"', 'values = values'),
      'units/a/terragrunt.hcl': source('"tfr:///acme/#{values.name}/aws?version=#{try(values.version, "1.0.0")}"'),
      'live/.terragrunt-stack/s/.terragrunt-stack/a/terragrunt.hcl': absent,
      '.git/HEAD': '',
    },
    ['tofu:new/aws 1.0.0'],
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
    'v.tf: provider "tls": run_cmd() cannot be evaluated',
  ],
  [
    'so is a generated block',
    { [UNIT]: generate('v', '#{run_cmd("a")}') },
    [],
    'generate "v": run_cmd() cannot be evaluated',
  ],
  [
    'so is the part that stands for lines, and not one that stands for a value',
    { [UNIT]: generate('v', 'provider "a" {\n b = "#{get_env("B")}"\n #{run_cmd("c")}\n d = #{uuid()}\n}') },
    [],
    'generate "v": run_cmd() cannot be evaluated',
  ],
  [
    'so is a template that was not sent',
    { [UNIT]: generateFrom('templatefile("p.tftpl", {})') },
    [],
    'live/a/p.tftpl is not among the files',
  ],
  [
    'a syntax error before an unknown part is named as one',
    { [UNIT]: generate('v', 'a b\nc = #{uuid()}') },
    [],
    'terragrunt.hcl/v.tf: ',
  ],
  ['so are computed generate blocks', { [UNIT]: 'generate = local.common.generate' }, [], 'generate: an expression'],
  ['so is an include that was not sent', { [UNIT]: INCLUDE }, [], 'root.hcl is not among the files'],
  [
    'so is a dependency that was not sent',
    { [UNIT]: 'dependency "b" {\n config_path = "../b"\n}' },
    [],
    'live/b is not among the files',
  ],
  ['so is a file that nothing includes', { 'custom.hcl': absent }, [], 'custom.hcl: no terragrunt.hcl includes it'],
  [
    'so is a generated unit without its stack',
    { '.terragrunt-stack/a/terragrunt.hcl': '' },
    [],
    'its terragrunt.stack.hcl',
  ],
  [
    'so is what a stack adds to a unit',
    { [STACK]: unit('a', '"../u"', 'autoinclude {\n}'), 'u/terragrunt.hcl': absent },
    ['tofu:absent/aws 1.0.0'],
    'unit "a": "autoinclude" is not known',
  ],
  ['so is a source of a stack that was not sent', { [STACK]: unit('a', '"../u"') }, [], 'u is not among the files'],
  ['so is a stack that copies itself', { [STACK]: unit('a', '"."').replace('unit', 'stack') }, [], 'copy itself'],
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
