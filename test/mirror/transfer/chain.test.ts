import { hash } from 'node:crypto';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { installModule, installProvider } from '../../support/as-client.ts';
import { OUTER_TOKEN, startChain, TEAM, TOKEN } from '../../support/chain.ts';
import { gaps, needsIn, shortNames, warm, writeFiles } from '../../support/freeze.ts';
import { movedTo } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startProxy } from '../../support/proxy.ts';
import { startRegistry, wrongBit } from '../../support/registry.ts';
import { atEnd, freePort } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const API = '/registry/registry.terraform.io/v1';
const ca = join(inject('identity'), 'ca.pem');

const { registry, repositories, outer, inner, publish, downloadsOf } = await startChain(startInProcess);

function get(path: string): ReturnType<Larder['get']> {
  return inner.get(path, { headers: { authorization: `Bearer ${TOKEN}` } });
}

/** Returns the status and the body of the inner mirror's answer. */
async function answerTo(path: string): Promise<string> {
  const { status, body } = await get(path);
  return `${status} ${body}`;
}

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
  const needs = { ...((await needsIn(writeFiles(files))) as object), platforms: ['linux_amd64'] };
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
  for (const address of ['registry.terraform.io/frozen/one', 'registry.opentofu.org/frozen/two']) {
    const { archive, shasum } = await installProvider(inner, address, '1.0.0', TOKEN);
    expect(hash('sha256', archive), address).toBe(shasum);
  }
  const install = (name) => installModule(inner, `registry.terraform.io/frozen/${name}/aws`, '1.0.0', TOKEN);
  expect((await install('packed')).files).toEqual({ 'main.tf': '# packed' });
  expect(await install('listed')).toMatchObject({ files: { 'sub/main.tf': '# listed' }, subdir: 'sub' });
  const cloned = '/git/github.com/frozen/cloned.git';
  const [, commit] = /(\w{40}) refs\/tags\/v1/.exec(await answerTo(`${cloned}/info/refs?service=git-upload-pack`));
  const want = {
    method: 'POST',
    headers: { authorization: `Bearer ${TOKEN}` },
    body: `0032want ${commit}\n00000009done\n`,
  };
  expect(`${(await inner.get(`${cloned}/git-upload-pack`, want)).body}`).toContain('PACK');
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
  expect(versions).toMatchObject([{ version: '1.0.0' }]);
  expect(warnings).toEqual([expect.stringContaining('is sealed')]);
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
  const registry = await startRegistry(); // the chain's mirrors keep asking theirs
  const provider = registry.provider('nexus.example.test/acme/managed');
  const archive = registry.serve('https://nexus.example.test/managed.zip', zip({ 'main.tf': '' }));
  registry.module('nexus.example.test/acme/managed/aws', { '1.0.0': archive });
  const [providers, modules] = ['providers', 'modules'].map((kind) => `https://nexus.example.test/v1/${kind}/`);
  const services = { 'providers.v1': providers, 'modules.v1': modules };
  const hosts = { 'registry.terraform.io': { services, credentials: { token: 'token-of-nexus' } } };
  const larder = await startInProcess({ registry, config: { upstreams: { hosts } } });
  const before = registry.requests.length;
  const { bytes, sha256 } = provider.archive();
  expect(await installProvider(larder, 'registry.terraform.io/acme/managed', '1.0.0')).toMatchObject({
    archive: bytes,
    shasums: expect.stringContaining(sha256),
  });
  expect((await installModule(larder, 'registry.terraform.io/acme/managed/aws', '1.0.0')).files).toEqual({
    'main.tf': '',
  });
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
  const one = await startInProcess({ registry, port: ports[0], env, config: { upstreams: { hosts } } });
  await startInProcess({
    registry,
    port: ports[1],
    config: { upstreams: { hosts: { 'pair.example.test': first } } },
  });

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
});
