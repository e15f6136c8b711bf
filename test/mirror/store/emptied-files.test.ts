/** After a crash or a bad copy, the files of a stopped mirror may be empty or cut. What can be fetched again heals. */
import { cpSync, readdirSync, rmSync, statSync, truncateSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test, vi } from 'vitest';
import { installModule, installProvider } from '../../support/as-client.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, start, temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
const config = { git: { 'git.example.test': { ca } }, tools: toolSettings(['acme/*']) };
const larder = await startInProcess({ registry, config });

const provider = registry.provider('acme/widget', { platforms: ['linux_amd64'] });
const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '# net' }));
const module = registry.module('acme/net/aws', { '1.0.0': location });
repositories.commit('acme/net.git', { 'main.tf': '# git' });
await new GitHub(registry).release('acme/tool', 'v1.0.0', { a: 'program' }, { digests: false });

async function read(path: string): Promise<string> {
  const { status, body } = await larder.get(path);
  if (status !== 200) throw new Error(`${status} ${body}`);
  return `${body}`;
}

const CLIENTS = {
  async providers() {
    await installProvider(larder, `${provider}`, '1.0.0');
    await vi.waitFor(async () => expect(await read(`/providers/${provider}/1.0.0.json`)).toContain('"h1:'), 10_000);
  },
  async oci() {
    const base = `/v2/providers/${provider}`;
    const { manifests } = JSON.parse(await read(`${base}/manifests/1.0.0`));
    const { layers } = JSON.parse(await read(`${base}/manifests/${manifests[0].digest}`));
    await read(`${base}/blobs/${layers[0].digest}`);
  },
  async modules() {
    expect((await installModule(larder, module, '1.0.0')).files).toEqual({ 'main.tf': '# net' });
  },
  async tools() {
    expect(await read('/tools/github.com/acme/tool/releases/download/v1.0.0/a')).toBe('program');
  },
  async repositories() {
    const directory = temporaryDirectory();
    const env = { PATH: process.env['PATH'], HOME: directory, GIT_SSL_CAINFO: ca };
    const { exited, output } = start('git', ['clone', `${larder.url}/git/git.example.test/acme/net`, directory], {
      env,
    });
    expect(await exited, output()).toBe(0);
    expect(readdirSync(directory)).toContain('main.tf');
  },
};

for (const use of Object.values(CLIENTS)) await use();
await larder.stored(4);
await larder.stop();
const intact = join(temporaryDirectory(), 'data');
cpSync(larder.data, intact, { recursive: true, preserveTimestamps: true });
const paths = readdirSync(intact, { recursive: true }).map(String);

/** Starts the mirror with some files cut to a part of their size. They keep their times, as after a crash. */
async function startWithCut(files: RegExp, part: number): Promise<void> {
  await larder.stop();
  rmSync(larder.data, { recursive: true });
  cpSync(intact, larder.data, { recursive: true, preserveTimestamps: true });
  const chosen = paths.filter((path) => files.test(path) && statSync(join(intact, path)).isFile());
  expect(chosen).not.toEqual([]);
  for (const file of chosen.map((path) => join(larder.data, path))) {
    const { size, atime, mtime } = statSync(file);
    truncateSync(file, Math.floor(size * part));
    utimesSync(file, atime, mtime);
  }
  await larder.start();
}

test.for<[string, RegExp, part: number]>([
  ['all but the first hash of a tool and the state are empty', /^(?!state|metadata)(?!.*\.first$)/, 0],
  ['hash files, OCI files and packs of git are cut', /\.(?:h1|sha256|pack)$|^oci/, 0.5],
  ['records, indexes and refs of git are cut', /^(?:providers|modules|tools|catalog).*\.json$|\/refs\//, 0.5],
  ['cached answers, archives and bundles are empty', /^metadata|\.(?:zip|gz|asset|bundle)$/, 0],
])('every client is served at once, and the store heals, when %s', async ([, files, part]) => {
  await startWithCut(files, part);
  for (const use of Object.values(CLIENTS)) await use();
  await expect.poll(() => larder.command(['verify', '--no-heal'])).toEqual({ exitCode: 0, output: '4 intact\n' });
});

test('where the first bytes are lost, the error and status name the purge, which works', async () => {
  await startWithCut(/^(?:metadata|providers|modules|tools)/, 0);
  const versions = {
    providers: `${provider} 1.0.0`,
    modules: `${module} 1.0.0`,
    tools: 'github.com/acme/tool 1.0.0',
  };
  for (const [kind, version] of Object.entries(versions)) {
    const command = `larder purge '${version}'`;
    await expect(CLIENTS[kind]()).rejects.toThrow(command);
    expect((await larder.command(['status'])).output).toContain(command);
    await larder.command(['purge', version]);
    await CLIENTS[kind]();
  }
  expect((await larder.command(['status'])).output).not.toContain('larder purge');
});
