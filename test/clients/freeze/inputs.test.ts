import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import {
  freeze,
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
} from '../../support/freeze.ts';
import { startLarder } from '../../support/larder.ts';
import { temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('terraform', 'tofu', 'terragrunt');

const { registry, repositories, leaf, config } = await startUpstreams();
const random = 'resource "random_id" "a" {}\n';
const pinned = requires('random', '1.0.0');
repositories.commit(
  'acme/linked.git',
  {
    'common/versions.tf': pinned,
    'net/main.tf': random,
    'net/versions.tf': '-> ../common/versions.tf',
    current: '-> net',
  },
  'v1',
);
repositories.commit(
  'acme/ignored.git',
  { 'versions.tf': pinned, 'main.tf': random, '.gitattributes': 'versions.tf export-ignore' },
  'v1',
);
repositories.commit('acme/super.git', { 'main.tf': random, scripts: `submodule ${GIT}/acme/leaf.git ${leaf}` }, 'v1');
publishModule(registry, 'acme/built/aws', { '2.0.0': { 'main.tf': '' }, '2.1.0+b1': { 'main.tf': '' } });
const tokens = [
  { name: 'pipeline', token: 'token-of-a-pipeline', addresses: ['registry.terraform.io/hashicorp/null'] },
];
const larder = await startLarder({ registry, config: { ...config, access: { tokens } } });

/** Returns a copy of a directory in `inputs`. */
function copyInput(name: string): string {
  const directory = temporaryDirectory();
  cpSync(join(import.meta.dirname, 'inputs', name), directory, { recursive: true });
  if (existsSync(join(directory, 'make.sh'))) execFileSync('sh', ['make.sh'], { cwd: directory });
  return directory;
}

const call = (source: string, more = '', name = 'm'): string =>
  `module "${name}" {\n source = "${source}"\n ${more}\n}\n`;
const lock = (type: string): string => `provider "registry.terraform.io/hashicorp/${type}" {\n version = "1.0.0"\n}\n`;
const localState = (path: string): string => `terraform {\n backend "local" { path = "${path}" }\n}\n`;
const versioned = `variable "v" { default = "2.0.0" }\n${call('acme/net/aws', 'version = var.v')}`;

interface Case {
  /** By default those in `inputs`. */
  files?: Texts;
  paths?: string[];
  /** `terraform` by default; empty for no `--client`. */
  client?: string;
  /** What runs `init`; empty for nothing. */
  program?: string;
  in?: string;
  note?: string;
}
const tofu = { client: 'opentofu', program: 'tofu' };

test.for<[name: string, stored: string[], Case?]>([
  ['tofu-without-lock-file', ['tf:null 2.0.0', 'tofu:null 2.0.0'], { ...tofu, client: '', note: 'both are covered' }],
  ['tofu-with-terraform-lock-file', ['tofu:random 1.0.0'], tofu],
  ['terragrunt', ['tf:random 1.0.0', 'tofu:random 1.0.0'], { client: '', program: 'terragrunt', in: 'live' }],
  [
    'terragrunt-with-lock-file',
    ['git:leaf v1', 'tf:tls 1.0.0', 'tofu:tls 1.0.0'],
    { client: '', program: 'terragrunt' },
  ],
  ['named-file', ['tf:null 2.0.0', 'tf:random 1.0.0'], { paths: ['main.tf', 'prod.lock.hcl'] }],
  ['hidden-directory', ['tf:null 2.0.0', 'tf:random 2.0.0'], { in: '.infra' }],
  ['link-in-git-module', ['git:linked v1', 'tf:random 1.0.0']],
  [
    'a linked directory in git',
    ['git:linked v1', 'tf:random 1.0.0'],
    { files: { 'main.tf': call(`git::${GIT}/acme/linked.git//current?ref=v1`) } },
  ],
  ['export-ignore-in-git-module', ['git:ignored v1', 'tf:random 1.0.0']],
  ['submodule-in-git-module', ['git:super v1', 'tf:random 2.0.0']],
  ['provider-in-state', ['tf:null 2.0.0', 'tf:random 2.0.0'], { note: 'remote state' }],
  ['provider-in-state', ['tofu:null 2.0.0', 'tofu:random 2.0.0'], tofu],
  ['action-block', ['tf:null 2.0.0', 'tf:random 2.0.0'], { program: '' }], // older CLIs do not know the block
  ['provider-in-test-file', ['tofu:null 2.0.0', 'tofu:random 2.0.0'], tofu],
  ['provider-in-test-file', ['tf:null 2.0.0']],
  [
    'a mock in a test file',
    ['tofu:random 2.0.0'],
    { ...tofu, files: { 'main.tf': random, 'a.tftest.hcl': 'mock_provider "tls" {}\nrun "a" {}' } },
  ],
  ['module-build-metadata', ['tf:built/aws 2.0.0']],
  [
    'a version without its build metadata',
    ['tf:built/aws 2.1.0+b1'],
    { files: { 'main.tf': call('acme/built/aws', 'version = "2.1.0"') } },
  ],
  ['module-version-with-v', ['tf:net/aws 1.0.0']],
  ['variable-in-source', ['tofu:net/aws 1.0.0'], tofu],
  [
    'two calls with different inputs',
    ['tofu:net/aws 1.0.0', 'tofu:net/aws 1.1.0'],
    {
      ...tofu,
      files: { 'main.tf': call('./a', 'v = "1.0.0"') + call('./a', 'v = "1.1.0"', 'n'), 'a/main.tf': versioned },
    },
  ],
  [
    'named files of variables',
    ['tofu:net/aws 1.1.0'],
    {
      ...tofu,
      paths: ['.', '*.tfvars'],
      files: { 'main.tf': versioned, 'terraform.tfvars': 'v = "1.0.0"', 'a.auto.tfvars': 'v = "1.1.0"' },
    },
  ],
  ['child-with-tests', ['tf:null 2.0.0', 'tf:random 1.1.0', 'tf:random 2.0.0'], { in: 'app' }],
  ['hidden-module', ['tf:random 2.0.0']],
  ['backslash', ['tf:random 2.0.0']],
  [
    'stale-lock',
    ['tf:null 1.0.0'],
    { client: '', note: 'hashicorp/gone 1.0.0 is not available, but only the lock file names it' },
  ],
  ['links-to-parent', ['tf:null 2.0.0']],
  ['directory-named-tf', ['tf:null 2.0.0']],
  [
    'what macOS adds beside a lock file',
    ['tf:random 1.0.0'],
    { files: { 'main.tf': random, '.terraform.lock.hcl': lock('random'), '._.terraform.lock.hcl': '\0\x05\x16' } },
  ],
])('a freeze holds for %s', async ([name, stored, options = {}], { skip }) => {
  const { files, paths, client = 'terraform', program = 'terraform', note = '' } = options;
  skip(program === 'terraform' && inject('cli') !== program);
  const directory = files ? writeFiles(files) : copyInput(name);
  const { job, answer } = await freeze(larder, await needsIn(directory, paths, client ? { client } : {}));
  expect(answer).toMatchObject({ missing: [], problems: [] });
  expect(shortNames(job.items.filter(({ state }) => state !== 'failed'))).toEqual(stored);
  expect(answer.notes.join()).toContain(note);
  if (!program) return;
  const { exitCode, output } = await initWith(program, join(directory, options.in ?? ''), larder);
  expect(exitCode, output).toBe(0);
});

test('a version file tells the client, and its CLI is fetched', async () => {
  await registry.cli('terraform', ['1.11.4', '1.12.0']);
  const { job, answer } = await freeze(larder, await needsIn(copyInput('cli-version-file')));
  expect(answer).toMatchObject({ missing: [], problems: [], clients: ['terraform'] });
  expect(job.name).toBe('hashicorp/null 2.0.0, hashicorp/terraform 1.11.4');
  expect((await larder.get(`/terraform/1.11.4/terraform_1.11.4_${answer.platforms[0]}.zip`)).status).toBe(200);
});

test.for<[name: string, problem: string, Texts?]>([
  ['stack', 'main.tfcomponent.hcl: Terraform Stacks are not read'],
  ['dangling-link', 'old/backend.tf: it is a link to nothing'],
  [
    'a v for a provider',
    'a.tf: provider "tls": "v1.0.0" is not a version constraint',
    { 'a.tf': requires('tls', 'v1.0.0') },
  ],
  ['a huge lock file', 'limit of 1 MiB', { '.terraform.lock.hcl': '#'.repeat(2 ** 20 + 1) }],
  ['a huge source', 'limit of 2,000 characters', { 'a.tf': call('./a'.repeat(1_000)) }],
  ['a block of the future', 'a.tf: blocks of the type "widget"', { 'a.tf': 'widget "a" {}' }],
  [
    'an encrypted state',
    'terraform.tfstate: the state is encrypted',
    { 'terraform.tfstate': '{"encrypted_data": "a"}' },
  ],
  ['a value that is not sent', 'name terraform.tfvars too', { 'a.tf': versioned, 'terraform.tfvars': 'v = "1.0.0"' }],
  ['a module that calls itself', 'does a module call itself?', { 'a.tf': call('./') }],
  ['a local state of another name', 'the state state.json is no', { 'a.tf': localState('state.json') }],
  ['a local state outside', 'the state ../prod.tfstate is no', { 'a.tf': localState('../prod.tfstate') }],
  ...['https://me@git.example.test', 'ssh://git.example.test', 'https://Git.example.test', `${GIT}:443`].map(
    (start) => [
      `git at ${start}, which insteadOf does not rewrite,`,
      'git comes here only if',
      { 'a.tf': call(`git::${start}/acme/leaf.git`) },
    ],
  ),
  ['a version that is computed', '--cli', { '.terraform-version': 'min-required' }],
])('%s is not checked, and the rest is', async ([name, problem, files]) => {
  const directory = files ? writeFiles({ ...files, 'app/main.tf': 'provider "null" {}' }) : copyInput(name);
  const { problems, missing } = await gaps(
    larder,
    await needsIn(directory, ['.'], { client: 'opentofu', platform: ['plan9_arm'] }),
  );
  expect(problems.map(({ file, message }) => `${file}: ${message}`)).toEqual([expect.stringContaining(problem)]);
  expect(missing).toMatchObject([{ item: expect.stringContaining('hashicorp/null'), neededBy: ['app'] }]);
});

test('with a remote state, all of the lock file is needed', async () => {
  const directory = writeFiles({ 'main.tf': 'terraform {\n backend "s3" {}\n}', '.terraform.lock.hcl': lock('gone') });
  expect(shortNames((await gaps(larder, await needsIn(directory))).missing)).toEqual(['tf:gone 1.0.0']);
});

test('a link leads to a module outside the named directory', async () => {
  const directory = writeFiles({ 'app/main.tf': call('./modules/a'), 'shared/a/main.tf': 'provider "linked" {}' });
  symlinkSync('../shared', join(directory, 'app/modules'));
  const answer = await gaps(larder, await needsIn(join(directory, 'app'), ['.'], { client: 'terraform' }));
  expect(answer).toMatchObject({
    missing: [{ item: expect.stringContaining('linked'), neededBy: ['.'] }],
    problems: [],
  });
});

test('states, variables, caches and what is excluded stay on the machine', async () => {
  const resource = { provider: 'module.a.provider["a.test/b/c"].west', instances: [{ password: 'hunter2' }] };
  const directory = writeFiles({
    'main.tf': versioned,
    'terraform.tfstate.d/prod/terraform.tfstate': JSON.stringify({ version: 4, resources: [resource] }),
    'broken.tfstate': 'hunter2',
    'terraform.tfvars': 'v = "hunter2"\nkey = <<EOT\nhunter2=\nEOT',
    'prod.tfvars': 'v = "hunter2"',
    'vault.hcl': 'token = "hunter2"',
    '.terragrunt-cache/a/main.tf': '# hunter2',
    'a/b/examples/main.tf': '# hunter2',
  });
  const needs = await needsIn(directory, ['.'], { exclude: ['**/examples'] });
  expect(JSON.stringify(needs)).not.toContain('hunter2');
  expect((await gaps(larder, needs)).missing).toMatchObject([{ item: 'a.test/b/c', neededBy: ['.'] }]);
});

test('a token that only reads learns of its own addresses, and the command has three verdicts', async () => {
  const directory = writeFiles({ 'main.tf': `provider "null" {}\n${random}`, 'notes.md': '' });
  await freeze(larder, await needsIn(directory));
  const options = ['--client', 'terraform', '--token', 'token-of-a-pipeline'];
  const { exitCode, output } = await larder.command(['gaps', directory, join(directory, 'notes.md'), ...options]);
  expect(exitCode).toBe(1);
  expect(output).toMatch(/notes.md +not checked: it is no configuration/);
  expect(output).toMatch(/hashicorp\/random +pipeline may not read/);
  expect(output).toMatch(/^1 there, 1 missing, 1 not checked for \w+ with Terraform\nnote: remote state/m);
  const headers = { authorization: 'Bearer token-of-a-pipeline' };
  expect((await larder.get('/admin/warm', { method: 'POST', headers })).status).toBe(403);
});

test('the settings name the client and the platforms, and gaps names what a block breaks', async () => {
  const settings = { client: 'terraform', platforms: ['windows_amd64'] };
  const larder = await startLarder({ registry, config: { warm: settings } });
  const files = { 'locked/main.tf': random, 'locked/.terraform.lock.hcl': lock('random'), 'free/main.tf': random };
  const needs = await needsIn(writeFiles({ ...files, 'net/main.tf': call('acme/net/aws') }));
  await warm(larder, needs);
  const patterns = ['registry.terraform.io/hashicorp/random 1.0.0', 'registry.terraform.io/acme/net/aws 2.0.0'];
  expect(await larder.command(['block', ...patterns, '--reason', 'it leaks keys'])).toMatchObject({ exitCode: 0 });
  const blocked = { code: 'BLOCKED', reason: expect.stringContaining('is blocked: it leaks keys') };
  expect(await gaps(larder, needs)).toMatchObject({
    missing: [
      { ...blocked, item: patterns[0], neededBy: ['locked'] },
      { ...blocked, item: patterns[1], neededBy: ['net'] },
    ],
    present: { archives: 1, packages: 0 },
    clients: ['terraform'],
    platforms: ['windows_amd64'],
  });
});

test('a lock file that init would refuse is a gap', async () => {
  const mirror = await startLarder({ registry, config });
  const withHash = lock('random').replace('}', ` hashes = ["h1:${'A'.repeat(43)}="]\n}`);
  const directory = writeFiles({
    'other/main.tf': random,
    'other/.terraform.lock.hcl': withHash,
    'old/main.tf': requires('tls', '>= 2.0'),
    'old/.terraform.lock.hcl': lock('tls'),
  });
  const { answer } = await freeze(mirror, await needsIn(directory, ['.'], { client: 'terraform' }));
  expect(answer.missing).toMatchObject([
    {
      neededBy: ['old'],
      reason: expect.stringContaining('the lock file has 1.0.0, which the constraints do not allow'),
    },
    { neededBy: ['other'], reason: expect.stringContaining('the lock file has none of its hashes') },
  ]);
  const { exitCode, output } = await initWith('terraform', join(directory, 'other'), mirror);
  expect([exitCode, output.replace(/\s+/g, ' ')]).toEqual([1, expect.stringContaining('match any of the checksums')]);
});
