import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { createGitHome } from '../../support/as-client.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, testWith } from '../../support/resources.ts';
import { init } from '../../support/terraform.ts';

const test = testWith('terraform');
const ca = join(inject('identity'), 'ca.pem');

test.for(['host', 'mirror'] as const)('init works cold, warm and without any upstream (%s)', async (door) => {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(/ git\.example\.test/, repositories.serve);
  const larder = await startLarder({ registry, config: { git: { 'git.example.test': { ca } } } });

  const shared = repositories.commit('acme/shared.git', { 'main.tf': 'output "shared" { value = "here" }\n' });
  const files = {
    'main.tf': 'module "shared" { source = "./shared" }\nmodule "linked" { source = "./linked" }\n',
    'modules/subnet/main.tf': 'output "subnet" { value = "here" }\n',
    linked: '-> modules/subnet',
    shared: `submodule ../shared.git ${shared}`,
  };
  repositories.commit('acme/net.git', files, 'v1.0.0');
  const archive = execFileSync('git', ['archive', '--format=tar.gz', '--prefix=net-1/', 'HEAD', 'modules'], {
    cwd: join(repositories.root, 'acme/net.git'),
  });
  const modules = [
    registry.module('acme/net/aws', { '1.0.0': 'git::https://git.example.test/acme/net.git?ref=v1.0.0' }),
    `${registry.module('acme/subnets/aws', {
      'v2.0.0': `${registry.serve('https://files.example.test/subnets', archive)}//*?archive=tar.gz`,
    })}//modules/subnet`,
  ];
  const providers = [
    registry.provider('hashicorp/null', { versions: ['3.1.0', '3.2.0'] }),
    registry.provider('hashicorp/random', { versions: ['3.6.0'] }),
    registry.provider('hashicorp/google-beta', { versions: ['6.0.0-rc.1', '5.9.0'] }),
    registry.provider('registry.opentofu.org/acme/demo'),
    registry.provider('registry.example.test/platform/vault'),
  ];

  const cold = await init({ door, larder, providers, modules });
  expect(cold.exitCode, cold.output + larder.output()).toBe(0);
  const link = join(cold.directory, '.terraform/modules/m0/linked/main.tf');
  expect(readFileSync(link, 'utf8')).toBe(files['modules/subnet/main.tf']);
  expect(existsSync(join(cold.directory, '.terraform/modules/m1/modules/subnet/main.tf'))).toBe(true);

  const requests = registry.requests.length;
  const warm = await init({ door, larder, providers, modules });
  expect(warm.exitCode, warm.output).toBe(0);
  expect(warm.lock).toBe(cold.lock);
  expect(registry.requests.length, 'requests to upstreams').toBe(requests);

  await registry.stop();
  const alone = await init({ door, larder, providers, modules });
  expect(alone.exitCode, alone.output).toBe(0);
  expect(alone.lock).toBe(cold.lock);
});

test('the lock file equals that of the registry, also for other platforms', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry });
  const providers = [registry.provider('hashicorp/null'), `${registry.provider('acme/demo')} ~> 1.0`];
  const direct = await init({ door: 'direct', registry, providers });
  expect(direct.exitCode, direct.output).toBe(0);
  expect(direct.lock.match(/zh:/g)).toHaveLength(10);
  expect((await init({ door: 'host', larder, providers })).lock).toBe(direct.lock);

  // Made on another platform, whose archive has another h1.
  const lock = direct.lock.replaceAll(/ *"h1:.*\n/g, '');
  const locked = await init({ door: 'mirror', larder, providers, lock, args: ['-lockfile=readonly'] });
  expect(locked.exitCode, locked.output).toBe(0);
  expect((await init({ door: 'mirror', larder, providers, lock })).lock).toBe(direct.lock);

  const platforms = ['linux_amd64', 'darwin_arm64', 'windows_amd64'].map((platform) => `-platform=${platform}`);
  const command = ['providers', 'lock', ...platforms];
  const complete = await init({ door: 'direct', registry, providers, command });
  expect(complete.lock.match(/h1:/g), complete.output).toHaveLength(6);
  expect((await init({ door: 'host', larder, providers, command })).lock).toBe(complete.lock);
  const fromMirror = [...command, `-net-mirror=${larder.url}/providers/`];
  const mirrored = await init({ door: 'host', larder, providers, command: fromMirror });
  expect(mirrored.lock.match(/h1:/g), mirrored.output).toHaveLength(6);
  expect(complete.lock.split('\n')).toEqual(expect.arrayContaining(mirrored.lock.split('\n')));
});

test('what the mirror does not have comes from where the CLI looks next', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry });
  const providers = [registry.provider('hashicorp/null'), registry.provider('elsewhere.example.test/acme/demo')];
  const { exitCode, output } = await init({ door: 'mirror', larder, registry, providers });
  expect(exitCode, output).toBe(0);
  expect(registry.requests.filter(({ host }) => host === 'elsewhere.example.test')).not.toEqual([]);
});

test('modules whose source is a git repository are installed cold, warm, and sealed without their host', async () => {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(' github.com/', repositories.serve);
  const larder = await startInProcess({
    registry,
    config: { freshness: { versions: '1h' }, git: { 'github.com': { ca } } },
  });
  repositories.commit(
    'acme/net.git',
    { 'main.tf': 'module "inner" {\n  source = "./inner"\n}', 'inner/a.tf': '' },
    'v1',
  );
  repositories.commit('acme/net.git', { 'inner/b.tf': '' }, 'v2');
  const sources = [
    'github.com/acme/net?ref=v1',
    'git::https://github.com/acme/net?ref=v2&depth=1',
    'git@github.com:acme/net.git//inner?ref=main',
    'git::ssh://git@github.com/acme/net.git',
  ];
  const text = JSON.stringify({
    module: Object.fromEntries(sources.map((source, index) => [`m${index}`, { source }])),
  });
  const install = async () => {
    const directory = await createGitHome(larder);
    writeFileSync(join(directory, 'main.tf.json'), text);
    const { exitCode, output } = await init({ door: 'host', larder, directory });
    expect(exitCode, output + larder.output()).toBe(0);
    const has = (path: string) => existsSync(join(directory, '.terraform/modules', path));
    expect(['m0', 'm1', 'm2', 'm3'].filter((name) => has(`${name}/inner/b.tf`))).toEqual(['m1', 'm2', 'm3']);
  };
  const needs = { files: [{ path: 'main.tf.json', text }] };
  const items = ['github.com/acme/net v1', 'github.com/acme/net v2', 'github.com/acme/net main', 'github.com/acme/net'];
  const missing = items.map((item) => ({ item, reason: 'it is not stored' }));
  expect(await larder.admin('POST', '/gaps', needs)).toMatchObject({ missing, problems: [] });

  await install();
  await install();
  const { length } = registry.requests;
  expect(await larder.admin('POST', '/gaps', needs)).toMatchObject({ missing: [], problems: [] });
  expect(registry.requests).toHaveLength(length);

  await larder.admin('PUT', '/seal', { sealed: true });
  await registry.stop();
  await larder.restart();
  await install();
});
