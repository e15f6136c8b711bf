import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject } from 'vitest';
import type { Job } from '../../src/jobs/jobs.ts';
import type { Needs } from '../../src/terraform/needs.ts';
import { GitRepositories } from '../support/git-host.ts';
import { LARDER_ADMIN_TOKEN, type Larder, startLarder } from '../support/larder.ts';
import { over, startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

const config = {
  freshness: { absent: '1ms' },
  git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
};
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ git\.example\.test/, repositories.serve);
const larder = await startLarder({ registry, config });

/** Waits until a job has ended, as its events tell. Returns it with the state of each item. */
async function end(larder: Larder, id: string) {
  const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };
  const { body } = await larder.get(`/admin/jobs/${id}/events`, { headers });
  const job: Job = await larder.admin('GET', `/jobs/${id}`);
  const events = Array.from(`${body}`.matchAll(/^data: (.*)$/gm), ([, data = '']) => JSON.parse(data));
  for (const { item, subject, state, reason } of job.items)
    expect(events).toContainEqual({ item, subject, state, reason });
  return { ...job, states: Object.fromEntries(job.items.map(({ item, state }) => [item, state])) };
}

async function warm(larder: Larder, request: Needs) {
  return end(larder, (await larder.admin('POST', '/warm', request)).job);
}

const DNS = 'registry.terraform.io/acme/dns/aws';

/** Writes calls of modules in native syntax. */
const calls = (...sources: string[]) =>
  sources
    .map((source, index) => {
      const version = source.startsWith('.') ? '' : 'version = "~> 1.0"';
      return `module "m${index}" {\n  source = "${source}"\n  ${version}\n}\n`;
    })
    .join('');

/** Writes required providers in JSON syntax. */
const need = (providers: Record<string, string>) => {
  const entries = Object.entries(providers).map(([type, version]) => {
    return [type, { source: `registry.terraform.io/acme/${type}`, version }];
  });
  return JSON.stringify({ terraform: { required_providers: Object.fromEntries(entries) } });
};

test('after warming, two configurations can be used while every upstream is away', async () => {
  const versions = ['1.0.0', '1.1.0', '2.0.0'];
  const locked = registry.provider('acme/locked', { versions });
  for (const type of ['listed', 'shared', 'inner', 'tested']) registry.provider(`acme/${type}`, { versions });
  repositories.commit(
    'acme/all.git',
    { 'modules/net/main.tf': calls('../dns', DNS), 'modules/dns/main.tf.json': need({ inner: '>= 1' }) },
    'v1.2.0',
  );
  for (const name of ['dns', 'net']) {
    const location = `git::https://git.example.test/acme/all.git//modules/${name}?ref=v1.2.0`;
    registry.module(`acme/${name}/aws`, { '1.0.0': '', '1.2.0': location, '2.0.0': '' });
  }
  const texts = {
    'native/main.tf': `${calls('../shared', 'registry.terraform.io/acme/net/aws')}
    terraform {
      required_providers {
        locked = { source = "registry.terraform.io/acme/locked" }
      }
    }`,
    'native/.terraform.lock.hcl': `provider "registry.terraform.io/acme/locked" {
      version = "1.0.0"
      hashes  = ["zh:${locked.archive().sha256}"]
    }`,
    'native/tests/main.tftest.hcl': 'run "setup" {\n  module {\n    source = "./tests/setup"\n  }\n}',
    'native/tests/setup/main.tf.json': need({ tested: '2.0.0' }),
    'json/main.tf.json': JSON.stringify({
      module: { shared: { source: '../shared' } },
      ...JSON.parse(need({ listed: '~> 1.0' })),
    }),
    'shared/versions.tf.json': need({ shared: '< 2' }),
  };
  const directory = temporaryDirectory();
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  const request: Needs = { files: Object.entries(texts).map(([path, text]) => ({ path, text })) };

  const before = await larder.admin('POST', '/gaps', request);
  expect(before.missing).toContainEqual({
    item: 'registry.terraform.io/acme/listed ~> 1.0',
    subject: { kind: 'provider', address: 'registry.terraform.io/acme/listed', constraints: ['~> 1.0'] },
    code: 'SEALED',
    neededBy: ['json'],
    reason: 'it is not stored',
  });
  expect(registry.requests).toEqual([]);

  const names = [
    'dns/aws 1.2.0',
    'net/aws 1.2.0',
    ...['inner 2.0.0', 'listed 1.1.0', 'locked 1.0.0', 'shared 1.1.0', 'tested 2.0.0'].map(
      (name) => `${name} linux_amd64`,
    ),
  ];
  const states = (state: string) =>
    Object.fromEntries(names.map((name) => [`registry.terraform.io/acme/${name}`, state]));
  const first = { ...states('stored'), [`${DNS} 1.2.0`]: 'present' }; // with the repository of the other module
  expect(await warm(larder, request)).toMatchObject({ state: 'done', states: first, problems: [] });
  const { length } = registry.requests;
  expect((await warm(larder, request)).states).toEqual(states('present'));
  expect(registry.requests).toHaveLength(length);
  expect(await larder.admin('POST', '/gaps', request)).toMatchObject({ missing: [], problems: [] });

  await registry.stop();
  await larder.admin('PUT', '/seal', { sealed: true });
  const install = (root: string) => init({ door: 'host', larder, directory: join(directory, root) });
  for (const root of ['native', 'json']) {
    const { exitCode, output } = await install(root);
    expect(exitCode, output + larder.output()).toBe(0);
  }
  const listed = join(larder.data, 'providers/registry.terraform.io/acme/listed');
  for (const name of readdirSync(listed)) if (name.endsWith('.zip')) rmSync(join(listed, name));
  const { missing } = await larder.admin('POST', '/gaps', request);
  expect(missing).toMatchObject([{ item: 'registry.terraform.io/acme/listed ~> 1.0', reason: 'it is not stored' }]);
  await delay(1_000); // small files stay in memory for so long
  rmSync(join(directory, 'json/.terraform'), { recursive: true });
  const { exitCode, output } = await install('json');
  expect(exitCode).toBe(1);
  expect(output).toContain('acme/listed');
  expect(output).toContain('Installed acme/shared');
  await registry.start();
  await larder.admin('PUT', '/seal', { sealed: false });
});

test('reports what is wrong and does the rest', async () => {
  const good = registry.provider('acme/good');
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
  const resume = registry.on(/cancelled.*\.zip/, over(2_000));
  const { job } = await larder.admin('POST', '/warm', { providers: [`${provider}`], platforms });
  await expect.poll(() => registry.count(/cancelled.*\.zip/)).toBe(8); // half of `limits.downloads`
  await larder.admin('POST', `/jobs/${job}/cancel`);
  expect((await end(larder, job)).state).toBe('cancelled');
  resume();
  await larder.admin('POST', `/jobs/${job}/retry`);
  const { state, items } = await end(larder, job);
  expect([state, items.length, items.filter(({ state }) => state === 'failed')]).toEqual(['done', 20, []]);
  expect(registry.count(/cancelled.*\.zip/)).toBe(20);
});

test('a command says when its job is cancelled, even before anything is found', async () => {
  const asked = new Promise<void>((resolve) => {
    registry.on(/undecided\/versions/, async (_req, _res, next) => {
      resolve();
      await delay(2_000);
      next();
    });
  });
  const command = larder.command(['warm', '--provider', `${registry.provider('acme/undecided')}`]);
  await asked;
  const [{ id }] = await larder.admin('GET', '/jobs');
  await larder.admin('POST', `/jobs/${id}/cancel`);
  const output = expect.stringMatching(/it was cancelled\nnothing done\n$/);
  expect(await command).toEqual({ exitCode: 1, output });
});

test('a job of 50 items goes on after kill -9 and fetches nothing twice', async () => {
  const platforms = Array.from({ length: 10 }, (_, index) => `linux_cpu${index}`);
  const providers = ['a', 'b', 'c', 'd', 'e'].map(
    (type) => `${registry.provider(`killed/${type}`, { platforms, size: 100_000 })}`,
  );
  registry.on(/killed.*\.zip/, over(100));
  const { job } = await larder.admin('POST', '/warm', { providers, platforms });
  const stored = () =>
    readdirSync(join(larder.data, 'providers'), { recursive: true, encoding: 'utf8' }).filter((name) =>
      /killed.*\.zip$/.test(name),
    );
  await expect.poll(() => registry.count(/killed.*\.zip/), { interval: 10 }).toBeGreaterThan(25);
  await larder.kill();
  const before = stored();
  expect(before.length).toBeGreaterThan(10);
  await larder.start();
  const { state, items } = await end(larder, job);
  expect(state).toBe('done');
  expect(items.filter(({ state }) => state === 'stored' || state === 'present')).toHaveLength(50);
  expect(stored()).toHaveLength(50);
  for (const name of before) expect(registry.count(name.split('/').at(-1) ?? ''), name).toBe(1);
});

test('jobs start while others remove the old ones', async () => {
  const larder = await startLarder({ registry });

  const startMany = async () => {
    for (let count = 0; count < 15; count += 1) expect(await larder.admin('POST', '/warm')).toHaveProperty('job');
  };
  await Promise.all(Array.from({ length: 8 }, startMany));
});
