/** The contract of every kind: what operators and clients can do with it. */

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { beforeEach, describe, expect, inject, test } from 'vitest';
import { KIND_NAMES, type KindName, PLURALS } from '../../src/address/pattern.ts';
import { remember } from '../../src/common/remember.ts';
import { GitRepositories } from '../support/git-host.ts';
import { GitHub, toolSettings } from '../support/github.ts';
import { startInProcess } from '../support/in-process.ts';
import type { Larder } from '../support/larder.ts';
import { writeRelease } from '../support/own-providers.ts';
import { startRegistry, status } from '../support/registry.ts';
import { atEnd, start, temporaryDirectory } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

/** Something that an upstream has. It takes about `SIZE` bytes in the store, in one file. */
interface Sample {
  readonly address: string;
  /** Empty for a kind without versions. */
  readonly version: string;
  /** Gets it as a client does. Rejects with the mirror's message when it is refused. */
  fetch(larder: Larder): Promise<Buffer>;
  /** What the result of `fetch` has to contain. */
  readonly content: Buffer | string;
  /** The repository that it is made from. The mirror stores that too, and the tests purge it to look at the sample alone. */
  readonly source?: string;
  /** Publishes it at a mirror, which then has the only copy. Set for what no upstream has. */
  upload?(larder: Larder): Promise<unknown>;
}

const SIZE = 200_000;
const ca = join(inject('identity'), 'ca.pem');
const key = join(inject('identity'), 'key.asc');
const registry = await startRegistry();
const github = new GitHub(registry);
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);

/** What the entries need. */
const SETTINGS = {
  clis: { 'releases.hashicorp.com': { ca, key, products: ['packer'] }, 'get.opentofu.org': { ca, key } },
  git: { 'git.example.test': { ca } },
  modules: {
    hostname: 'larder.example.test',
    namespaces: { own: { repository: 'git.example.test/own/terraform-{system}-{name}.git', anonymous: 'read' } },
  },
  providers: { namespaces: { 'terraform.local/inhouse': { anonymous: 'read' } } },
  tools: toolSettings(['terragrunt']),
};

/** Every kind needs an entry. A kind with several origins has one for each. */
const ENTRIES: { name: string; kind: KindName; publish(): Promise<Sample> }[] = [
  {
    name: 'a provider',
    kind: 'provider',
    async publish() {
      const provider = registry.provider('acme/widget', { size: SIZE });
      const { name, bytes } = provider.archive();
      const fetch = (larder) => download(larder, `/providers/${provider}/${name}`);
      return { address: `${provider}`, version: '1.0.0', fetch, content: bytes };
    },
  },
  {
    name: 'an own provider',
    kind: 'provider',
    async publish() {
      const options = { content: randomBytes(SIZE) };
      const [[name, content]] = Object.entries(writeRelease('widget', options).zips);
      const address = 'terraform.local/inhouse/widget';
      const fetch = (larder) => download(larder, `/providers/${address}/${name}`);
      const upload = (larder) => larder.command(['publish', 'inhouse', writeRelease('widget', options).directory]);
      return { address, version: '1.0.0', fetch, content, upload };
    },
  },
  {
    name: 'a CLI',
    kind: 'provider',
    async publish() {
      const name = 'tofu_1.12.6_linux_amd64.zip';
      const content = (await registry.cli('tofu', ['1.12.6'])).get(name);
      const fetch = (larder) => download(larder, `/tofu/v1.12.6/${name}`);
      return { address: 'get.opentofu.org/opentofu/tofu', version: '1.12.6', fetch, content };
    },
  },
  {
    name: 'a product of HashiCorp',
    kind: 'provider',
    async publish() {
      const name = 'packer_1.11.2+ent_linux_amd64.zip';
      const content = (await registry.cli('packer', ['1.11.2+ent'])).get(name);
      const fetch = (larder) => download(larder, `/packer/1.11.2+ent/${name}`);
      return { address: 'releases.hashicorp.com/hashicorp/packer', version: '1.11.2+ent', fetch, content };
    },
  },
  {
    name: 'a module',
    kind: 'module',
    async publish() {
      const content = randomText();
      const location = registry.serve('https://files.example.test/net.zip', zip({ 'data.txt': content }));
      const address = registry.module('acme/net/aws', { '1.0.0': location });
      return { address, version: '1.0.0', fetch: (larder) => downloadModule(larder, address, '1.0.0'), content };
    },
  },
  {
    name: 'an own module',
    kind: 'module',
    async publish() {
      const content = randomText();
      repositories.commit('own/terraform-aws-net.git', { 'data.txt': content }, 'v1.0.0');
      const [address, source] = ['larder.example.test/own/net/aws', 'git.example.test/own/terraform-aws-net'];
      const fetch = (larder) => downloadModule(larder, address, '1.0.0');
      return { address, version: '1.0.0', fetch, content, source };
    },
  },
  {
    name: 'a repository',
    kind: 'repository',
    async publish() {
      const content = randomText();
      repositories.commit('acme/net.git', { 'data.txt': content });
      const address = 'git.example.test/acme/net';
      const fetch = async (larder) => readFileSync(join(await clone(larder, address), 'data.txt'));
      return { address, version: '', fetch, content };
    },
  },
  {
    name: 'a tool',
    kind: 'tool',
    async publish() {
      const content = randomBytes(SIZE);
      // Later versions have archives too, so that `warm` would store more than one file.
      await github.tool('terragrunt', '0.93.5', { program: content });
      const address = 'github.com/gruntwork-io/terragrunt';
      const fetch = (larder) => download(larder, `/tools/${address}/releases/download/v0.93.5/terragrunt_linux_amd64`);
      return { address, version: '0.93.5', fetch, content };
    },
  },
];

const samples = new Map<object, Promise<Sample>>();
const mirror = await startInProcess({ registry, config: { ...SETTINGS, limits: { disk: '1MB' } } });
const closed = await startInProcess({ registry, config: { ...SETTINGS, sealed: true } });
const platforms = ['linux_amd64'];
const nearlyAll = registry.provider('filler/nearly-all', { platforms, size: 900_000 });
const halves = ['first', 'second'].map((name) => registry.provider(`filler/${name}`, { platforms, size: 500_000 }));

test('every kind has an entry', () => {
  expect(new Set(ENTRIES.map(({ kind }) => kind))).toEqual(new Set(KIND_NAMES));
});

describe.for(ENTRIES)('$name', (entry) => {
  const { kind } = entry;
  let sample: Sample;
  /** The address and the version, which is also a pattern for it. */
  let name: string;

  const expectServed = async (larder: Larder) =>
    expect((await sample.fetch(larder)).includes(sample.content), 'it has the published content').toBe(true);
  const findFile = async (): Promise<string> => {
    const { files } = await mirror.admin('POST', '/purge', { patterns: [name], dryRun: true });
    expect(files, files.join()).toHaveLength(1);
    return files[0];
  };
  const purgeSource = async () => sample.source && mirror.admin('POST', '/purge', { patterns: [sample.source] });

  // Each test begins with a mirror that has only the sample.
  beforeEach(async () => {
    sample = await sampleOf(entry);
    name = `${sample.address} ${sample.version}`.trim();
    await mirror.admin('PUT', '/seal', { sealed: false });
    const others = (await listStored(mirror)).filter((each) => each !== name);
    if (others.length > 0) await mirror.admin('POST', '/purge', { patterns: others });
    if (sample.upload && !(await listStored(mirror)).includes(name)) await sample.upload(mirror);
    await expectServed(mirror);
    await purgeSource();
    await expect.poll(() => listStored(mirror)).toEqual([name]);
    const file = join(mirror.data, await findFile());
    await expect.poll(() => ['h1', 'sha256'].some((suffix) => existsSync(`${file}.${suffix}`))).toBe(true);
  });

  test('is stored, and served while its upstream is gone', async () => {
    await registry.stop();
    atEnd(() => registry.start());
    await expectServed(mirror);
  });

  test('is logged when it is fetched, but not when it is uploaded', async () => {
    const what = kind === 'repository' ? `"repository":"${sample.address}` : `"path":"${await findFile()}"`;
    const lines = mirror.output().match(/^.*"message":"fetched .*$/gm) ?? [];
    const logged = lines.filter((line) => line.includes(what)).map((line) => JSON.parse(line));
    if (sample.upload) return expect(logged).toEqual([]);
    expect(logged).toMatchObject([{ from: expect.any(String), bytes: expect.any(Number), ms: expect.any(Number) }]);
  });

  test('is listed, counted and found', async () => {
    const { address, version } = sample;
    const { size } = statSync(join(mirror.data, await findFile()));
    const entries = await mirror.admin('GET', `/inventory?pattern=${address}`);
    expect(entries).toMatchObject([{ kind, address, version, bytes: size, pinned: false }]);
    expect((await mirror.admin('GET', '/status')).stored).toMatchObject({ [PLURALS[kind]]: 1, files: 1 });
    expect((await mirror.admin('GET', `/search?kind=${kind}`)).items).toMatchObject([{ kind, address }]);
  });

  test('is evicted when limits.disk is reached, unless it is the only copy', async () => {
    const file = join(mirror.data, await findFile());
    if (sample.upload) {
      for (const half of halves) await fillWith(half);
      return expect(await listStored(mirror)).toEqual([name, `${halves[1]} 1.0.0`].sort());
    }
    await fillWith(nearlyAll);
    expect(await listStored(mirror)).toEqual([`${nearlyAll} 1.0.0`]);
    expect(existsSync(file)).toBe(false);
  });

  test('stays when it is pinned, although it was used first', async () => {
    await mirror.admin('PUT', '/pins', { patterns: [name] });
    atEnd(() => mirror.admin('DELETE', '/pins', { patterns: [name] }));
    for (const half of halves) await fillWith(half);
    expect(await listStored(mirror)).toEqual([name, `${halves[1]} 1.0.0`].sort());
  });

  test('is found when it is damaged, moved aside and replaced', async () => {
    const item = await findFile();
    const damage = 'x'.repeat(statSync(join(mirror.data, item)).size);
    writeFileSync(join(mirror.data, item), damage);
    expect(await verify(false)).toMatchObject([{ item, state: 'failed', reason: 'it is damaged' }]);
    expect(await verify(true)).toMatchObject([{ item, state: sample.upload ? 'failed' : 'stored' }]);
    // The only copy stays in its place until it is published again.
    expect(readFileSync(join(mirror.data, sample.upload ? '' : 'damaged', item), 'utf8') === damage).toBe(true);
    await sample.upload?.(mirror);
    await purgeSource();
    expect(await verify(false)).toMatchObject([{ item, state: 'present' }]);
    await expectServed(mirror);
  });

  test('is refused with the reason while it is blocked', async () => {
    await mirror.admin('PUT', '/blocks', { patterns: [name], reason: 'it deletes volumes' });
    const refusal = await sample.fetch(mirror).catch((error) => error);
    await mirror.admin('DELETE', '/blocks', { patterns: [name] });
    expect(refusal.message).toContain('is blocked: it deletes volumes');
    await expectServed(mirror);
  });

  test('is served by a sealed mirror, which asks nobody', async () => {
    await mirror.admin('PUT', '/seal', { sealed: true });
    const asked = registry.requests.length;
    await expectServed(mirror);
    expect(registry.requests.slice(asked)).toEqual([]);
  });

  test('is exported, and imported by a sealed mirror that had nothing of it', async () => {
    await expect(sample.fetch(closed)).rejects.toThrow('the mirror is sealed');
    const directory = temporaryDirectory();
    expect(await mirror.command(['export', directory])).toEqual({ exitCode: 0, output: '1 exported\n' });
    expect(await closed.command(['import', directory])).toMatchObject({ exitCode: 0 });
    expect(await listStored(closed)).toContain(name);
    await expectServed(closed);
  });

  test('is missed by gaps when a list names it, and fetched by warm with an option', async () => {
    // A repository is needed as the source of a module.
    const source = `git::https://${sample.address}.git`;
    const [text, option] =
      kind === 'repository' ? [`modules: ['${source}']`, `--module=${source}`] : [name, `--${kind}=${name}`];
    const findGaps = () =>
      mirror.admin('POST', '/gaps', { files: [{ path: 'list.txt', text }], client: 'terraform', platforms });

    await mirror.admin('POST', '/purge', { patterns: [name] });
    const missing = [{ subject: { kind, address: sample.address }, code: 'SEALED' }];
    expect(await findGaps()).toMatchObject({ missing, problems: [] });
    atEnd(() => mirror.admin('POST', '/purge', { patterns: [name] })); // warm may store more files than the sample's
    await sample.upload?.(mirror);
    const warm = await mirror.command(['warm', option, '--platform=linux_amd64', '--client=terraform']);
    expect(warm).toMatchObject({ exitCode: 0 });
    expect(await findGaps()).toMatchObject({ missing: [], problems: [] });
    await mirror.admin('PUT', '/seal', { sealed: true });
    await expectServed(mirror);
  });

  test('is gone when it is purged', async () => {
    const file = join(mirror.data, await findFile());
    await mirror.admin('PUT', '/seal', { sealed: true });
    expect(await mirror.admin('POST', '/purge', { patterns: [name] })).toMatchObject({ purged: [name] });
    expect(await listStored(mirror)).toEqual([]);
    expect(existsSync(file)).toBe(false);
    await expect(sample.fetch(mirror)).rejects.toThrow('the mirror is sealed');
  });
});

test('every kind is served while its hosts accept connections and never answer', async () => {
  const freshness = { discovery: '0s', versions: '0s', packages: '0s' };
  const larder = await startInProcess({ registry, config: { ...SETTINGS, freshness }, timing: { slowMs: 700 } });
  const all = await Promise.all(ENTRIES.map(sampleOf));
  for (const sample of all) await sample.upload?.(larder);
  await Promise.all(all.map((sample) => sample.fetch(larder)));
  const names = all.map(({ address, version }) => `${address} ${version}`.trim());
  await expect.poll(() => listStored(larder)).toEqual(expect.arrayContaining(names));
  registry.on('', () => {});
  const checks = all.map(async ({ fetch, content, address }) => (await fetch(larder)).includes(content) || address);
  expect(await Promise.all(checks)).toEqual(all.map(() => true));
  await larder.kill(); // it would wait for its requests
});

test('status names each host that has failed, and counts a CLI apart from providers', async () => {
  const larder = await startInProcess({ registry, config: SETTINGS });
  const [cli, ...others] = await Promise.all(
    ['a CLI', 'a repository', 'a tool'].map((wanted) => sampleOf(ENTRIES.find(({ name }) => name === wanted))),
  );
  await cli.fetch(larder);
  await expect.poll(() => listStored(larder)).toHaveLength(1);
  registry.on('', status(401));
  for (const sample of others) await expect(sample.fetch(larder)).rejects.toThrow();
  const { output } = await larder.command(['status']);
  expect(output).toMatch(/^stored +0 providers, .*, 1 CLI, /m);
  expect(output).toMatch(/^get\.opentofu\.org \(CLIs\) +no trouble$/m);
  expect(output).toMatch(/^registry\.terraform\.io +not asked since the start/m);
  expect(output).toMatch(/^github\.com \(tools\) +last trouble at \S+: api\.github\.com .*401/m);
  expect(output).toMatch(/^git\.example\.test \(git\) +last trouble at \S+: git cannot fetch/m);
  expect((await larder.admin('GET', '/status')).stored).toMatchObject({ providers: 1, clis: 1 });
});

/** Publishes the sample of an entry, once. */
function sampleOf(entry: (typeof ENTRIES)[number]): Promise<Sample> {
  return remember(samples, entry, entry.publish);
}

async function listStored(larder: Larder): Promise<string[]> {
  const entries = await larder.admin('GET', '/inventory');
  return entries.map(({ address, version }) => `${address} ${version}`.trim()).sort();
}

/** Resolves when the provider is stored. */
async function fillWith(provider): Promise<void> {
  const path = `providers/${provider}/${provider.archive().name}`;
  await download(mirror, `/${path}`);
  await expect.poll(() => existsSync(join(mirror.data, `${path}.h1`))).toBe(true);
}

async function verify(heal: boolean) {
  const { job } = await mirror.admin('POST', '/verify', { heal });
  await expect.poll(() => mirror.admin('GET', `/jobs/${job}`)).toMatchObject({ state: 'done' });
  return (await mirror.admin('GET', `/jobs/${job}`)).items;
}

async function get(larder: Larder, path: string) {
  const answer = await larder.get(path);
  if (answer.status >= 300) throw new Error(`${path}: ${answer.status} ${answer.body}`);
  return answer;
}

async function download(larder: Larder, path: string): Promise<Buffer> {
  return (await get(larder, path)).body;
}

/** Returns the package as a tar file. */
async function downloadModule(larder: Larder, address: string, version: string): Promise<Buffer> {
  const { headers } = await get(larder, `/registry/${address.replace('/', '/v1/modules/')}/${version}/download`);
  return gunzipSync(await download(larder, new URL(`${headers['x-terraform-get']}`).pathname));
}

/** Returns the directory of the clone. */
async function clone(larder: Larder, address: string): Promise<string> {
  const directory = temporaryDirectory();
  const env = { PATH: process.env['PATH'], HOME: directory, GIT_SSL_CAINFO: ca };
  const { exited, output } = start('git', ['clone', `${larder.url}/git/${address}.git`, directory], { env });
  if ((await exited) !== 0) throw new Error(output());
  return directory;
}

/** Returns a text that is about `SIZE` bytes when it is compressed. */
function randomText(): string {
  return randomBytes(SIZE).toString('base64');
}
