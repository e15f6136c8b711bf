import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';
import { expect, inject, test } from 'vitest';
import { GIT, needsIn, startUpstreams, warm, writeFiles } from '../support/freeze.ts';
import { LARDER_ADMIN_TOKEN, type Larder, MAIN, startLarder } from '../support/larder.ts';
import { serveDirectory } from '../support/nginx.ts';
import { startRegistry } from '../support/registry.ts';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const NULL = 'registry.terraform.io/hashicorp/null';
const ARCHIVE = `${NULL}/terraform-provider-null_2.0.0_linux_amd64.zip`;

const upstreams = await startUpstreams();
const needs = writeFiles({
  'main.tf': `resource "null_resource" "a" {}\nmodule "leaf" { source = "git::${GIT}/acme/leaf.git?ref=v1" }`,
  'net/main.tf': 'module "net" { source = "acme/net/aws" }',
});
const full = await startLarder({ ...upstreams, config: { ...upstreams.config, warm: { client: 'terraform' } } });
await warm(full, await needsIn(needs, ['.'], { platform: ['linux_amd64', 'darwin_arm64'] }));

/** Runs a command, and expects its exit code. Returns its output. */
async function run(larder: Larder, exitCode: number, ...args: string[]): Promise<string> {
  const result = await larder.command(args);
  expect(result.exitCode, result.output).toBe(exitCode);
  return result.output;
}

testWith('terraform', 'nginx')('an export serves clients by itself, and a sealed mirror that imports it', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const types = Array.from({ length: 10 }, (_, index) => `carried${index}`);
  const providers = types.map((type) => registry.provider(`acme/${type}`, { size: 100_000 }));
  const packed = await create({ gzip: true, cwd: join(import.meta.dirname, '../support') }, ['zip.ts']).concat();
  const location = registry.serve('https://files.example.test/net.tar.gz', packed);
  const modules = [registry.module('acme/net/aws', { '1.0.0': location })];
  const first = await init({ door: 'host', larder, providers, modules });
  expect(first.exitCode, first.output).toBe(0);
  await larder.stored(11);

  const directory = temporaryDirectory();
  const exportAll = () => larder.command(['export', directory]);
  expect(await exportAll()).toEqual({ exitCode: 0, output: '11 exported\n' });
  const nameOf = (type: string) =>
    `registry.terraform.io/acme/${type}/terraform-provider-${type}_1.0.0_linux_amd64.zip`;
  rmSync(join(directory, nameOf('carried0')));
  truncateSync(join(directory, nameOf('carried1')), 1_000);
  expect(await exportAll()).toEqual({ exitCode: 0, output: '2 exported, 9 already exported\n' });

  const { url } = await serveDirectory(directory);
  for (const method of [{ filesystem_mirror: [{ path: directory }] }, { network_mirror: [{ url: `${url}/` }] }]) {
    const { exitCode, output } = await init({ door: 'installation', method, providers });
    expect(exitCode, output).toBe(0);
  }

  const second = await startLarder({ registry });
  await second.admin('PUT', '/seal', { sealed: true });
  expect(await second.command(['import', directory])).toEqual({ exitCode: 0, output: '11 imported\n' });
  expect(await second.command(['import', directory])).toEqual({ exitCode: 0, output: '11 already cached\n' });
  const path = `/admin/files/${nameOf('carried0').replace('registry', 'providers/registry')}`;
  expect((await second.get(path, { method: 'PUT', body: 'wrong' })).status).toBe(401);
  const last = await init({ door: 'host', larder: second, providers, modules });
  expect(last.exitCode, last.output).toBe(0);
  expect(last.output).toContain('signed by');
  expect(last.lock).toBe(first.lock);
  expect(readdirSync(join(last.directory, '.terraform/modules/m0'))).toEqual(['zip.ts']);
});

testWith('terraform')(
  'an import takes what `providers mirror` wrote, except what its registry has with other bytes',
  async () => {
    const registry = await startRegistry();
    const larder = await startLarder({ registry });
    const directory = temporaryDirectory();
    const providers = ['acme/good', 'acme/damaged'].map((name) => registry.provider(name));
    const command = ['providers', 'mirror', '-platform=linux_amd64', directory];
    const { exitCode, output } = await init({ door: 'direct', registry, providers, command });
    expect(exitCode, output).toBe(0);
    const name = `${providers[1]}/${providers[1]?.archive().name}`;
    appendFileSync(join(directory, name), 'more');
    const imported = await larder.command(['import', directory]);
    expect(imported.exitCode).toBe(1);
    expect(imported.output).toMatch(new RegExp(`^${name} .* should have the SHA-256 .*\\n1 [\\w ]+, 1 [\\w ]+\\n$`));
    truncateSync(join(directory, name), providers[1]?.archive().bytes.length);
    expect((await larder.command(['import', directory])).output).toMatch(
      /^1 (?:imported, 1 already cached|already cached, 1 imported)\n$/,
    );
    expect(registry.count(/^GET files.*zip$/)).toBe(2); // which `providers mirror` has fetched
  },
);

testWith('terraform')('an export with modules and repositories is still a filesystem mirror', async () => {
  const directory = temporaryDirectory();
  expect(await run(full, 0, 'export', directory)).toBe('4 exported\n');
  const method = { filesystem_mirror: [{ path: directory }] };
  const direct = await init({ door: 'installation', method, providers: ['hashicorp/null'] });
  expect(direct.exitCode, direct.output).toBe(0);
});

test('an export that was killed is not taken for a whole one', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, NULL), { recursive: true });
  execFileSync('mkfifo', [join(directory, ARCHIVE)]); // the export waits here
  const options = ['--server', full.url, '--token', LARDER_ADMIN_TOKEN, '--ca', join(inject('identity'), 'ca.pem')];
  const { child, exited } = start(process.execPath, [MAIN, 'export', directory, ...options], { env: {} });
  await expect.poll(() => existsSync(join(directory, NULL, '2.0.0.release.json')), { timeout: 20_000 }).toBe(true);
  child.kill('SIGKILL');
  await exited;
  rmSync(join(directory, ARCHIVE));
  expect(await run(full, 1, 'import', directory)).toMatch(
    /acme\/leaf +it was not exported: the export was interrupted/,
  );
});
