import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { parse } from 'yaml';
import { gaps, needsIn, shortNames, warm, writeFiles } from '../support/freeze.ts';
import { GitRepositories, movedTo } from '../support/git-host.ts';
import { BuiltLarder, startLarder } from '../support/larder.ts';
import { startDeadEnd, startProxy } from '../support/proxy.ts';
import { startRegistry, wrongBit } from '../support/registry.ts';
import { atEnd, freePort, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';
import { OWN_PLATFORM } from './differential/case.ts';

const test = testWith('terraform');

const [OUTER_TOKEN, TOKEN] = ['token-of-the-inner-mirror', 'token-of-ci'];
const TEAM = { name: 'team', token: 'token-of-a-team', addresses: ['github.com/team/*'] };
const API = '/registry/registry.terraform.io/v1';
const ca = join(inject('identity'), 'ca.pem');
const publisher = { ca, key: join(inject('identity'), 'key.asc') };
const deadEnd = await startDeadEnd();

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on('.git/', repositories.serve);

const outer = await startLarder({
  registry,
  config: {
    access: accessFor(OUTER_TOKEN),
    clis: { 'releases.hashicorp.com': publisher, 'get.opentofu.org': publisher },
    git: { 'github.com': { ca } },
    // So that it passes on what the inner mirror has to refuse.
    upstreams: { hosts: { 'registry.example.test': { signatures: 'ignore' } } },
  },
});

const manual = readFileSync(join(import.meta.dirname, '../../docs/upstreams.md'), 'utf8');
const [, example = ''] = /## Another mirror as upstream.*?```yaml(.*?)```/s.exec(manual) ?? [];
const secrets = writeFiles({ 'dmz-token': OUTER_TOKEN });
const settings = parse(example.replaceAll('https://larder.dmz.example', outer.url).replaceAll('/run/secrets', secrets));
const dmz = settings.upstreams.hosts['registry.terraform.io'];
settings.upstreams.hosts['registry.example.test'] = dmz;
for (const host of Object.keys(settings.clis)) settings.clis[host] = { ...dmz, ...publisher, url: `${dmz.url}/` };
const inner = await startLarder({
  registry,
  env: { HTTPS_PROXY: deadEnd, SSL_CERT_FILE: ca },
  config: {
    ...settings,
    access: { anonymous: 'none', tokens: [{ name: 'client', token: TOKEN }, TEAM] },
    log: { level: 'debug' },
    modules: { limits: { unpacked: '1MB' } },
  },
});

function accessFor(token: string): object {
  return { anonymous: 'none', tokens: [{ name: 'client', token }] };
}

function get(path: string): ReturnType<Larder['get']> {
  return inner.get(path, { headers: { authorization: `Bearer ${TOKEN}` } });
}

/** Returns the status and the body of the inner mirror's answer. */
async function answerTo(path: string): Promise<string> {
  const { status, body } = await get(path);
  return `${status} ${body}`;
}

/** Publishes providers at two registries, a module in an archive, one in git, and a repository. Returns their user. */
function publish(name: string): Record<string, string> {
  const required_providers = {
    one: { source: `${registry.provider(`registry.terraform.io/${name}/one`)}` },
    two: { source: `${registry.provider(`registry.opentofu.org/${name}/two`)}` },
  };
  const archive = registry.serve(`https://files.example.test/${name}/net.zip`, zip({ 'main.tf': '# packed' }));
  repositories.commit(`${name}/listed.git`, { 'sub/main.tf': '# listed' }, 'v1.0.0');
  repositories.commit(`${name}/cloned.git`, { 'main.tf': '# cloned' }, 'v1');
  const listed = `git::https://github.com/${name}/listed.git//sub?ref=v1.0.0`;
  const module = {
    packed: { source: registry.module(`${name}/packed/aws`, { '1.0.0': archive }) },
    listed: { source: registry.module(`${name}/listed/aws`, { '1.0.0': listed }) },
    cloned: { source: `git::https://github.com/${name}/cloned.git?ref=v1` },
  };
  return { 'main.tf.json': JSON.stringify({ terraform: { required_providers }, module }) };
}

/** Runs `init` through the inner mirror, with the settings of docs/clients.md. */
function initInside(files: Record<string, string>): ReturnType<typeof init> {
  const hosts = ['registry.terraform.io', 'registry.opentofu.org'];
  const gitConfig = `[url "${inner.url}/git/github.com/"]\n  insteadOf = https://github.com/
[http "${inner.url}/"]\n  sslCAInfo = ${ca}\n  extraHeader = Authorization: Bearer ${TOKEN}\n`;
  const blocks = hosts.map((host) => {
    const base = `${inner.url}/registry/${host}/v1`;
    const services = `"modules.v1" = "${base}/modules/", "providers.v1" = "${base}/providers/"`;
    return `host "${host}" { services = { ${services} } }\ncredentials "${host}" { token = "${TOKEN}" }\n`;
  });
  const directory = writeFiles({ ...files, '.gitconfig': gitConfig, 'cli.tfrc': blocks.join('') });
  const env = { TF_CLI_CONFIG_FILE: join(directory, 'cli.tfrc'), NO_PROXY: 'localhost' };
  return init({ door: 'host', larder: inner, directory, env });
}

/** Lists the archives below a path that origins have sent, once for each time. */
function downloadsOf(name: string): string[] {
  const archives = registry.requests.filter(({ path }) => path.includes(name) && path.endsWith('.zip'));
  return archives.map(({ path }) => path.replace(/^.*\/(?:terraform-provider-)?([a-z]+).*/, '$1')).sort();
}

test('init gets through two mirrors what it gets directly, and origins send each archive once', async () => {
  const files = publish('acme');
  const runs = await Promise.all([initInside(files), initInside(files)]);
  for (const { exitCode, output } of runs) expect(exitCode, output).toBe(0);
  expect(downloadsOf('/acme/')).toEqual(['net', 'one', 'two']);
  expect(registry.requests.filter(({ authorization }) => authorization)).toEqual([]);

  const direct = await init({ door: 'direct', registry, directory: writeFiles(files), env: { GIT_SSL_CAINFO: ca } });
  expect(direct.lock, direct.output).toContain('registry.opentofu.org/acme/two');
  for (const { lock, directory } of runs) {
    expect(lock).toBe(direct.lock);
    for (const path of ['packed/main.tf', 'listed/sub/main.tf', 'cloned/main.tf']) {
      const read = (root: string): string => readFileSync(join(root, '.terraform/modules', path), 'utf8');
      expect(read(directory)).toBe(read(direct.directory));
    }
  }
});

test('both CLIs come through two mirrors with their signatures', async () => {
  const files = new Map([
    ...(await registry.cli('terraform', ['1.11.4'])),
    ...(await registry.cli('tofu', ['1.12.6'])),
  ]);
  const paths = [
    ...['SHA256SUMS', 'SHA256SUMS.sig', 'linux_amd64.zip'].map((end) => `/terraform/1.11.4/terraform_1.11.4_${end}`),
    ...['SHA256SUMS.gpgsig', 'SHA256SUMS.pem', 'linux_amd64.zip', 'linux_amd64.tar.gz'].map(
      (end) => `/tofu/v1.12.6/tofu_1.12.6_${end}`,
    ),
  ];
  for (const path of paths) {
    const { status, body } = await get(path);
    expect(status, `${path} ${body}`).toBe(200);
    expect(files.get(path.replace(/.*\//, ''))?.equals(body), path).toBe(true);
  }
  expect([...downloadsOf('1.11.4'), ...downloadsOf('1.12.6')]).toEqual(['terraform', 'tofu']);
});

test('warm closes the gaps of the inner mirror, which then needs the outer one no more', async () => {
  const files = publish('frozen');
  const needs = { ...((await needsIn(writeFiles(files))) as object), platforms: [OWN_PLATFORM.replace('/', '_')] };
  const before = await gaps(inner, needs);
  expect(shortNames(before.missing)).toHaveLength(5);
  const job = await warm(inner, needs);
  expect(
    job.items.map(({ state }) => state),
    JSON.stringify(job),
  ).toEqual(Array(5).fill('stored'));
  expect((await gaps(inner, needs)).missing).toEqual([]);

  await inner.admin('PUT', '/seal', { sealed: true });
  atEnd(() => inner.admin('PUT', '/seal', { sealed: false }));
  const { exitCode, output } = await initInside(files);
  expect(exitCode, output).toBe(0);
  expect(downloadsOf('/frozen/')).toEqual(['net', 'one', 'two']);
});

test('each mirror refuses a bad signature by itself', async () => {
  registry.on('forged_1.0.0_SHA256SUMS.sig', wrongBit);
  const [checked, unchecked] = ['registry.terraform.io', 'registry.example.test'].map((host) =>
    registry.provider(`${host}/acme/forged`),
  );
  expect(await answerTo(`/providers/${checked}/1.0.0.json`)).toMatch(
    new RegExp(`^502 .*the mirror ${outer.host} says: .*the signature of ${checked}.*"INTEGRITY"`),
  );
  const passedOn = await outer.get(`/providers/${unchecked}/1.0.0.json`, {
    headers: { authorization: `Bearer ${OUTER_TOKEN}` },
  });
  expect(passedOn.status).toBe(200);
  expect(await answerTo(`/providers/${unchecked}/1.0.0.json`)).toMatch(/^502 {"errors":\["the signature .*"INTEGRITY"/);
  expect(await answerTo(`/providers/${unchecked}/${unchecked?.archive().name}`)).toMatch(/^502 .*"INTEGRITY"/);
  expect(registry.count(/forged.*\.zip$/)).toBe(0);
});

test('a block of the outer mirror reaches the clients of the inner one with its reason', async () => {
  const whole = registry.provider('banned/whole');
  const partly = registry.provider('banned/partly', { versions: ['1.0.0', '2.0.0'] });
  const module = registry.module('banned/net/aws', { '1.0.0': 'https://files.example.test/banned.zip' });
  const patterns = [`${whole}`, `${partly} 2.0.0`, `${module} 1.0.0`, 'github.com/banned/net'];
  await outer.admin('PUT', '/blocks', { patterns, reason: 'deletes volumes' });

  const paths = [
    `${API}/providers/banned/whole/versions`,
    `${API}/modules/banned/net/aws/1.0.0/download`,
    '/git/github.com/banned/net.git/info/refs?service=git-upload-pack',
  ];
  for (const path of paths) expect(await answerTo(path)).toMatch(/^410 .*is blocked: deletes volumes/);
  expect(await answerTo(`${API}/providers/banned/partly/2.0.0/download/linux/amd64`)).toContain('deletes volumes');
  for (const wanted of [{ providers: [whole] }, { providers: [`${partly} 2.0.0`] }, { modules: [module] }]) {
    const { exitCode, output } = await init({ door: 'host', larder: inner, token: TOKEN, ...wanted });
    expect([exitCode, output.replace(/\s+/g, ' ')]).toEqual([1, expect.stringContaining('deletes volumes')]);
  }
  const job = await warm(inner, { providers: [`${partly} 2.0.0`] });
  expect(JSON.stringify(job.items)).toContain('deletes volumes');
});

test('a repository that has moved needs the right to its new address at the inner mirror, too', async () => {
  repositories.commit('other/net.git', { 'main.tf': '' }, 'v1');
  registry.on('github.com/team/net', movedTo('/other/net.git'));
  const path = '/git/github.com/team/net.git/info/refs?service=git-upload-pack';
  const { status, body } = await inner.get(path, { headers: { authorization: `Bearer ${TEAM.token}` } });
  expect(`${status} ${body}`).toMatch(/^403 .*has moved to github.com\/other\/net, and team may not read/);
  expect(await answerTo(path)).toMatch(/^200 .*refs\/tags\/v1/s);
});

test('a sealed outer mirror passes on what it has stored, and says why it has no more', async () => {
  const kept = registry.provider('acme/kept', { versions: ['1.0.0', '2.0.0'] });
  await warm(outer, { providers: [`${kept} 1.0.0`] });
  await outer.admin('PUT', '/seal', { sealed: true });
  atEnd(() => outer.admin('PUT', '/seal', { sealed: false }));
  const { versions, warnings } = (await get(`${API}/providers/acme/kept/versions`)).json();
  expect([versions, warnings]).toMatchObject([[{ version: '1.0.0' }], [expect.stringContaining('is sealed')]]);
  expect(await answerTo(`${API}/providers/acme/cold/versions`)).toMatch(/^502 .*the mirror is sealed/);
});

test('the inner mirror shows neither its token nor the links of the outer one', async () => {
  const archive = registry.serve('https://files.example.test/large.zip', zip({ 'main.tf': '#'.repeat(2_000_000) }));
  registry.module('acme/large/aws', { '1.0.0': archive });
  const answer = await answerTo(`${API}/modules/acme/large/aws/1.0.0/package.tar.gz`);
  expect(answer).toMatch(/^502 .*\/get\/\.\.\.\/.*modules.limits.unpacked/);
  await expect.poll(() => inner.output()).toContain('large/aws');
  expect(answer + inner.output()).not.toMatch(new RegExp(`${OUTER_TOKEN}|/get/[^/]{20}`));
});

test('services stand for the discovery document of a repository manager', async () => {
  const provider = registry.provider('nexus.example.test/acme/managed');
  const archive = registry.serve('https://nexus.example.test/managed.zip', zip({ 'main.tf': '' }));
  registry.module('nexus.example.test/acme/managed/aws', { '1.0.0': archive });
  const [providers, modules] = ['providers', 'modules'].map((kind) => `https://nexus.example.test/v1/${kind}/`);
  const services = { 'providers.v1': providers, 'modules.v1': modules };
  const hosts = { 'registry.terraform.io': { services, credentials: { token: 'token-of-nexus' } } };
  const larder = await startLarder({ registry, config: { upstreams: { hosts } } });
  const before = registry.requests.length;
  const run = await init({ door: 'host', larder, providers: ['acme/managed'], modules: ['acme/managed/aws'] });
  expect(run.lock, run.output).toMatch(
    new RegExp(`registry.terraform.io/acme/managed.*${provider.archive().sha256}`, 's'),
  );
  expect((await larder.get(`${API}/providers/acme/absent/versions`)).status).toBe(404);
  const asked = registry.requests.slice(before);
  expect(asked.filter(({ host, path }) => host === 'registry.terraform.io' || path.includes('well-known'))).toEqual([]);
  for (const { path, authorization } of asked)
    expect(authorization, path).toBe(path.startsWith('/v1/') ? 'Bearer token-of-nexus' : undefined);
});

test('a loop is found at once, and a mirror that is asked by the name of a registry is none', async () => {
  const ports = [await freePort(), await freePort()] as const;
  const [first, second] = ports.map((port) => ({ url: `https://localhost:${port}`, ca, privateNetwork: true }));
  const byName = { credentials: { token: OUTER_TOKEN } };
  const hosts = { 'self.example.test': first, 'pair.example.test': second, 'registry.terraform.io': byName };
  const env = { HTTPS_PROXY: await startProxy(outer) };
  const one = new BuiltLarder(ports[0], { registry, env, config: { upstreams: { hosts } } });
  const other = new BuiltLarder(ports[1], {
    registry,
    config: { upstreams: { hosts: { 'pair.example.test': first } } },
  });
  await Promise.all([one.start(), other.start()]);

  for (const host of ['self.example.test', 'pair.example.test']) {
    const { status, body } = await one.get(`/providers/${host}/acme/round/index.json`);
    expect(`${status} ${body}`).toMatch(/^502 .*leads to this mirror.*check the url of the upstream/);
  }

  const provider = registry.provider('acme/named');
  const { body } = await one.get(`/providers/${provider}/${provider.archive().name}`);
  expect(body.equals(provider.archive().bytes), `${body}`).toBe(true);
  expect(registry.count(/named.*\.zip$/)).toBe(1);
});

// The last one, because servers that a test restarts end with it.
test('a block of the outer mirror covers what the inner one has stored, also while the outer one is away', async () => {
  const provider = registry.provider('recalled/one');
  repositories.commit('recalled/net.git', { 'main.tf': '' });
  const paths = [
    `/providers/${provider}/${provider.archive().name}`,
    '/git/github.com/recalled/net.git/info/refs?service=git-upload-pack',
  ];
  const statuses = () => Promise.all(paths.map(async (path) => (await get(path)).status));
  await warm(inner, { providers: [`${provider}`], platforms: ['linux_amd64'] });
  expect(await statuses()).toEqual([200, 200]);

  const patterns = ['*/recalled/one 1.0.0', 'github.com/recalled/net'];
  await outer.admin('PUT', '/blocks', { patterns, reason: 'leaks keys' });
  await expect.poll(statuses, { timeout: 20_000 }).toEqual([410, 410]);
  const listed = (await inner.admin('GET', '/blocks')).blocks.filter(({ reason }) => reason === 'leaks keys');
  expect(listed).toMatchObject(patterns.map((pattern) => ({ pattern, origin: outer.host })));
  expect((await outer.get('/registry/github.com/blocks')).status).toBe(401);

  await outer.stop();
  await inner.restart();
  expect(await statuses()).toEqual([410, 410]);
  await expect
    .poll(async () => `${(await inner.admin('GET', '/status')).warnings}`, { timeout: 20_000 })
    .toContain('reading the blocks of github.com at the outer mirror failed');
  await inner.admin('DELETE', '/blocks', { patterns: patterns.slice(0, 1) });
  expect(await statuses()).toEqual([200, 410]);

  await outer.start();
  await outer.admin('DELETE', '/blocks', { patterns: patterns.slice(1) });
  await inner.restart(); // it asks at once
  await expect.poll(statuses, { timeout: 20_000 }).toEqual([200, 200]);
}, 90_000);
