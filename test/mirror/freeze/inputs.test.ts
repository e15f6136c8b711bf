import { symlinkSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  call,
  copyInput,
  freeze,
  GIT,
  gaps,
  lock,
  needsIn,
  requires,
  shortNames,
  startUpstreams,
  type Texts,
  versioned,
  warm,
  writeFiles,
} from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';

const { registry, config } = await startUpstreams();
const tokens = [
  { name: 'pipeline', token: 'token-of-a-pipeline', addresses: ['registry.terraform.io/hashicorp/null'] },
];
const larder = await startInProcess({ registry, config: { ...config, access: { tokens } } });

const random = 'resource "random_id" "a" {}\n';
const localState = (path: string): string => `terraform {\n backend "local" { path = "${path}" }\n}\n`;

test('a version file tells the client, and its CLI is fetched', async () => {
  await registry.cli('terraform', ['1.11.4', '1.12.0']);
  const { job, answer } = await freeze(
    larder,
    await needsIn(copyInput(join(import.meta.dirname, 'inputs/cli-version-file'))),
  );
  expect(answer).toMatchObject({ missing: [], problems: [], clients: ['terraform'] });
  expect(job.name).toBe('hashicorp/null 2.0.0, hashicorp/terraform 1.11.4');
  expect((await larder.get(`/terraform/1.11.4/terraform_1.11.4_${answer.platforms[0]}.zip`)).status).toBe(200);
});

test.for<[name: string, problem: string, Texts?]>([
  ['stack', 'main.tfcomponent.hcl: Terraform Stacks are not read'],
  ['a dangling link', 'old/backend.tf: it is a link to nothing', { 'old/backend.tf': '-> ../generated/backend.tf' }],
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
  ['a version that is computed', '--cli', { '.terraform-version': '$TERRAFORM_VERSION' }],
])('%s is not checked, and the rest is', async ([name, problem, files]) => {
  const directory = files
    ? writeFiles({ ...files, 'app/main.tf': 'provider "null" {}' })
    : copyInput(join(import.meta.dirname, 'inputs', name));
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
  expect(output).toMatch(/^1 cached, 1 missing, 1 not checked for \w+ with Terraform$/m);
  const headers = { authorization: 'Bearer token-of-a-pipeline' };
  expect((await larder.get('/admin/warm', { method: 'POST', headers })).status).toBe(403);
});

test('the settings name the client and the platforms, and gaps names what a block breaks', async () => {
  const settings = { client: 'terraform', platforms: ['windows_amd64'] };
  const larder = await startInProcess({ registry, config: { warm: settings } });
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

test('clients together cannot make the mirror hold more than its limit', async () => {
  const headers = { 'content-type': 'application/json', 'content-length': `${32 * 2 ** 20}` };
  const agent = new Agent();
  const unfinished = [1, 2, 3, 4, 5].map(() =>
    larder.get('/admin/gaps', { method: 'POST', headers, body: '{', agent }),
  );
  const refused = await Promise.any(unfinished);
  expect(refused.status).toBe(503);
  expect(refused.json().errors).toEqual([expect.stringContaining('limit of 128 MB')]);
  expect(await gaps(larder, {})).toHaveProperty('missing'); // operators still get in
  agent.destroy();
  const small = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
  await expect.poll(async () => (await larder.get('/admin/gaps', small)).status).toBe(200);
});
