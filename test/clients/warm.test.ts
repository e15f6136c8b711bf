import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import type { Needs } from '../../src/terraform/needs.ts';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { over, startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { calls, end, need, warm } from '../support/warm.ts';

const DNS = 'registry.terraform.io/acme/dns/aws';

const config = {
  freshness: { absent: '1ms' },
  git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
};
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ git\.example\.test/, repositories.serve);
const larder = await startLarder({ registry, config });

testWith('terraform')('after warming, two configurations can be used while every upstream is away', async () => {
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
  const countBesideLists = () => registry.requests.length - registry.count('/versions');
  const requests = countBesideLists();
  expect((await warm(larder, request)).states).toEqual(states('present'));
  expect(countBesideLists()).toBe(requests);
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
