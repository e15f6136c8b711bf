import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';
import { calls, end, need, warm } from '../../support/warm.ts';

const config = {
  freshness: { absent: '1ms' },
  git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
};
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ git\.example\.test/, repositories.serve);
const larder = await startInProcess({ registry, config });

test('reports what is wrong and does the rest', async () => {
  const good = registry.provider('acme/good');
  await warm(larder, { providers: [`${registry.provider('acme/complete')}`] });
  registry.provider('acme/sub');
  repositories.commit('acme/sub.git', { 'net/main.tf.json': need({ sub: '1.0.0' }) }, 'v1');
  registry.module('acme/sub/aws', { '1.0.0': 'git::https://git.example.test/acme/sub.git?ref=v1' });
  const files = [
    { path: 'main.tf', text: 'module "vendored" {\n  source = "git::https://me:q/secret@git.example.test/net.git"\n}' },
  ];
  const providers = [`${good} ~> 1.0`, 'acme/b?d', 'acme/good ~> 9.0', 'acme/absent', 'registry.other.test/acme/good'];
  const { items, problems, id } = await warm(larder, {
    client: 'terraform',
    files,
    providers,
    modules: [
      'gitlab.com/acme/net/aws',
      'github.com/acme/net/aws',
      'acme/sub/aws//net/',
      'acme/sub/aws//none',
      'acme/sub/aws',
    ],
  });
  expect(Object.fromEntries(items.map(({ item, state, reason = state }) => [item, reason]))).toEqual({
    'registry.terraform.io/acme/good 1.0.0 linux_amd64': 'stored',
    'registry.terraform.io/acme/good ~> 9.0':
      'there is no version of registry.terraform.io/acme/good that satisfies ~> 9.0',
    'registry.terraform.io/acme/absent': expect.stringContaining('404'),
    'registry.other.test/acme/good': expect.stringContaining('is not mirrored here; an operator can add it'),
    'registry.terraform.io/acme/sub/aws 1.0.0': 'stored',
    'registry.terraform.io/acme/sub 1.0.0 linux_amd64': 'stored',
    'gitlab.com/acme/net/aws': expect.stringContaining('is not mirrored here'),
  });
  expect(problems).toEqual([
    {
      file: 'main.tf',
      message: expect.stringMatching(/^module "vendored": git.example.test\/net.git is in no registry/),
    },
    { file: 'providers', line: 2, message: expect.stringContaining('"b?d" is not a valid provider type') },
    { file: 'modules', line: 2, message: expect.stringContaining('github.com/acme/net/aws is in no registry') },
    { file: 'modules', line: 4, message: 'registry.terraform.io/acme/sub/aws 1.0.0/none is not among the files' },
  ]);
  const requests = join(larder.data, 'state/jobs/needs');
  expect(readdirSync(requests)).toEqual([`${id}.json`]); // to retry it; those of complete jobs are gone
  expect(statSync(join(requests, `${id}.json`)).mode & 0o777).toBe(0o600);
  registry.provider('acme/absent');
  await larder.admin('POST', `/jobs/${id}/retry`);
  expect((await end(larder, id)).states).toMatchObject({
    'registry.terraform.io/acme/good 1.0.0 linux_amd64': 'stored',
    'registry.terraform.io/acme/absent 1.0.0 linux_amd64': 'stored',
  });
  expect((await larder.admin('GET', '/jobs'))[0]).toMatchObject({ id, state: 'done' });
});

const resource = (type: string) => `resource "${type}_x" "y" {}\n`;

test.for<[promise: string, texts: Record<string, string>, missing: string[], problems?: string[]]>([
  [
    'a root module whose test runs an example that calls it',
    {
      'main.tf': resource('main'),
      'tests/a.tftest.hcl': 'run "basic" {\n  module {\n    source = "./examples/basic"\n  }\n}',
      'examples/basic/main.tf': calls('../../'),
    },
    ['registry.terraform.io/hashicorp/main', 'registry.opentofu.org/hashicorp/main'],
  ],
  [
    'a root module for OpenTofu without a lock file',
    { 'root/main.tofu': calls('../shared'), 'shared/main.tf': resource('shared') },
    ['registry.opentofu.org/hashicorp/shared'],
  ],
  ['no file', { 'terragrunt.hcl': '' }, [], [expect.stringContaining('no provider and no module is needed')]],
])('finds what is needed by %s', async ([, texts, missing, problems = []]) => {
  const files = Object.entries(texts).map(([path, text]) => ({ path, text }));
  const gaps = await larder.admin('POST', '/gaps', { files });
  expect(gaps.missing.map(({ item }: { item: string }) => item)).toEqual(missing);
  expect(gaps.problems.map(({ message }: { message: string }) => message)).toEqual(problems);
});

test('only operators get in', async () => {
  const { status } = await larder.get('/admin/jobs');
  expect(status).toBe(401);
  await expect(larder.admin('POST', '/warm', { provider: [] })).rejects.toThrow(/400.*INVALID_REQUEST/);
  await expect(larder.admin('GET', '/jobs/none')).rejects.toThrow(/404.*there is no job/);
});

test('a cancelled job fetches no more until it is retried', async () => {
  const platforms = Array.from({ length: 20 }, (_, index) => `linux_cpu${index}`);
  const provider = registry.provider('acme/cancelled', { platforms, size: 100_000 });
  const held = [];
  const resume = registry.on(/cancelled.*\.zip/, (_req, _res, next) => held.push(next));
  const { job } = await larder.admin('POST', '/warm', { providers: [`${provider}`], platforms });
  await expect.poll(() => registry.count(/cancelled.*\.zip/)).toBe(8); // half of `limits.downloads`
  await larder.admin('POST', `/jobs/${job}/cancel`);
  // The replica that works on a job reports it as running until it has noticed the cancellation.
  await expect.poll(() => larder.admin('GET', `/jobs/${job}`)).toMatchObject({ state: 'cancelled' });
  resume();
  for (const next of held) next();
  expect((await end(larder, job)).state).toBe('cancelled');
  expect(registry.count(/cancelled.*\.zip/)).toBe(8);
  await larder.admin('POST', `/jobs/${job}/retry`);
  const { state, items } = await end(larder, job);
  expect(state).toBe('done');
  expect(items).toHaveLength(20);
  expect(items.filter(({ state }) => state === 'failed')).toEqual([]);
  expect(registry.count(/cancelled.*\.zip/)).toBe(20);
});

test('a command says when its job is cancelled, even before anything is found', async () => {
  const asked = new Promise((resolve) => registry.on(/undecided\/versions/, (_req, _res, next) => resolve(next), 1));
  const command = larder.command(['warm', '--provider', `${registry.provider('acme/undecided')}`]);
  const answer = await asked;
  const [{ id }] = await larder.admin('GET', '/jobs');
  await larder.admin('POST', `/jobs/${id}/cancel`);
  answer();
  const output = expect.stringMatching(/it was cancelled\nnothing done\n$/);
  expect(await command).toEqual({ exitCode: 1, output });
});

test('jobs start while others remove the old ones', async () => {
  const larder = await startInProcess({ registry });
  const needs = { providers: ['registry.other.test/acme/good'] };
  const startMany = async () => {
    for (let count = 0; count < 15; count += 1)
      expect(await larder.admin('POST', '/warm', needs)).toHaveProperty('job');
  };
  await Promise.all(Array.from({ length: 8 }, startMany));
});
