import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { filesIn, installModule } from '../../support/as-client.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const HOST = 'registry.example.test';
const FILES = 'https://files.example.test';
const ca = join(inject('identity'), 'ca.pem');

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(/ git\.example\.test/, repositories.serve);
const config = {
  upstreams: { hosts: { [HOST]: { credentials: { token: 'registry-token' } } } },
  git: { 'git.example.test': { ca } },
};
const larder = await startInProcess({ registry, config });

/** Asks for the location of a module as clients do. */
async function locate(module: string, version = '1.0.0', from: Larder = larder) {
  const [host, ...path] = module.split('/');
  const reply = await from.get(`/registry/${host}/v1/modules/${path.join('/')}/${version}/download`);
  return { ...reply, location: String(reply.headers['x-terraform-get']) };
}

/** Fetches the package of a location. */
function getPackage(location: string) {
  expect(location).toMatch(/^https:\/\/localhost:\d+\/registry\/[^?]+\.tar\.gz(\/\/[^?]+)?(\?checksum=sha256:\w+)?$/);
  return larder.get(new URL(location.replace(/\.tar\.gz\/\/.*/, '.tar.gz')).pathname);
}

const archive = (content: string) => zip({ 'main.tf': content });

test('finds modules in every way that registries tell where they are', async () => {
  const api = 'https://api.example.test/v1/modules';
  registry.serve(`https://${HOST}/.well-known/terraform.json`, { 'modules.v1': `${api}/` });
  const json = registry.serve(`${FILES}/json.zip`, archive('json'));
  const header = registry.serve(`${FILES}/header`, archive('header'));
  const own = registry.serve(`https://${HOST}/own`, archive('own'));
  registry.serve(`${api}/acme/relative/aws/1.0.0/file`, archive('relative'));
  const withToken = (location: string) => ({ location, use_registry_credentials: true });
  const answers: [string, Buffer | object, string, string, string?][] = [
    ['json', { location: json }, '', 'json'],
    ['both', { location: json }, header, 'json'],
    ['no-location', { location: '' }, header, 'header'],
    ['empty-body', Buffer.alloc(0), header, 'header'],
    ['own', withToken(own), '', 'own', 'Bearer registry-token'],
    ['relative', withToken('file?a=b'), '', 'relative', 'Bearer registry-token'],
    ['anonymous', { location: '../../../relative/aws/1.0.0/file', use_registry_credentials: false }, '', 'relative'],
    ['other-host', withToken(header), '', 'header'],
  ];
  for (const [name, body, location, content, authorization] of answers) {
    const module = `acme/${name}/aws`;
    registry.serve(`${api}/${module}/versions`, { modules: [{ versions: [{ version: '1.0.0' }] }] });
    registry.serve(`${api}/${module}/1.0.0/download`, body, location ? { 'x-terraform-get': location } : {});
    const answer = await locate(`${HOST}/${module}`);
    expect(answer.status, name).toBe(204);
    expect(filesIn((await getPackage(answer.location)).body), name).toEqual({ 'main.tf': content });
    expect(registry.requests.at(-1)?.authorization, name).toBe(authorization);
  }
});

test('passes on what no mirror can hold', async () => {
  for (const location of ['s3::https://s3.amazonaws.com/acme/net.zip', 'oci://oci.example.test/net?tag=1']) {
    const module = registry.module(`acme/${location.slice(0, 2)}/aws`, { '1.0.0': location });
    expect((await locate(module)).location).toBe(location);
  }
});

test('fetches a repository once for all its modules, and serves it without any upstream', async () => {
  const names = ['a', 'b', 'c', 'd', 'E'];
  const files = Object.fromEntries(names.map((name) => [`modules/${name}/main.tf`, `# ${name}`]));
  repositories.commit('acme/all.git', files, 'v1.0.0');
  const modules = names.map((name) => {
    const location = `git::https://git.example.test/acme/all.git//modules/${name}?ref=v1.0.0`;
    return registry.module(`${HOST}/AcMe/${name}/aws`, { 'v1.0': location, 'v1.1': location, latest: '' });
  });
  const audit = join(temporaryDirectory(), 'audit.log');
  const first = await startInProcess({ registry, config: { ...config, log: { audit } } });
  const expectInstalled = async () => {
    for (const [index, name] of names.entries()) {
      const installed = await installModule(first, modules[index], '1.0.0');
      expect(installed).toMatchObject({ files, subdir: `modules/${name}` });
      expect(installed.versions).toContain('1.0.0');
    }
  };
  await expectInstalled();
  expect(registry.count('GET git.example.test/acme/all.git/info/refs')).toBe(1);
  await expect.poll(() => readFileSync(audit, 'utf8')).toContain('/AcMe/a/aws/1.0.0/package.tar.gz');

  await first.stop();
  rmSync(join(first.data, 'metadata'), { recursive: true });
  await registry.stop();
  await first.start();
  await expectInstalled().finally(() => registry.start());

  await first.admin('PUT', '/seal', { sealed: true });
  const versions = await first.get(`/registry/${HOST}/v1/modules/AcMe/a/aws/versions`);
  expect(versions.json()).toEqual({ modules: [{ versions: [{ version: '1.0.0' }] }] });
  expect((await locate(`${HOST}/AcMe/a/aws`, '1.0.0', first)).status).toBe(204);
  const absent = await locate(`${HOST}/AcMe/a/aws`, '1.1.0', first);
  expect(absent.json().errors).toEqual([`the mirror is sealed and has no package of ${HOST}/AcMe/a/aws 1.1.0`]);
});

test('shares a package between clients that may have different modules, and none between modules on a branch', async () => {
  repositories.commit('acme/two.git', { 'a/main.tf': '# a', 'b/main.tf': '# b' }, 'v1.0.0');
  const publish = (name: string, ref: string) =>
    registry.module(`acme/${name}/aws`, { '1.0.0': `git::https://git.example.test/acme/two.git//${name}?ref=${ref}` });
  const only = (name: string) => ({ name, token: name, addresses: [`registry.terraform.io/acme/${name}`] });
  const access = { anonymous: 'none', tokens: [only('a'), only('b')] };
  const closed = await startInProcess({ registry, config: { ...config, access } });
  const download = async (name: string) => {
    const path = `/registry/registry.terraform.io/v1/modules/acme/${name}/aws/1.0.0/download`;
    const { headers } = await closed.get(path, { headers: { authorization: `Bearer ${name}` } });
    return new URL(`${headers['x-terraform-get']}`.replace(/\.tar\.gz\/\/.*/, '.tar.gz')).pathname;
  };
  publish('a', 'v1.0.0');
  publish('b', 'v1.0.0');
  const links = [await download('a'), await download('b')];
  for (const link of links) expect((await closed.get(link)).status).toBe(200);
  expect(registry.count('GET git.example.test/acme/two.git/info/refs')).toBe(1);

  const branches = await Promise.all(['a', 'b'].map((name) => locate(publish(name, 'main'))));
  expect(branches[0]?.location).toContain('/a/aws/1.0.0/package.tar.gz');
  expect(branches[1]?.location).toContain('/b/aws/1.0.0/package.tar.gz');
});

test('asks again for a location that does not work any more', async () => {
  const module = registry.module('acme/signed/aws', { '1.0.0': '' });
  let signature = 0;
  registry.on('acme/signed/aws/1.0.0/download', (_req, res) => {
    signature += 1;
    res.writeHead(204, { 'x-terraform-get': `${FILES}/signed.zip//sub?sig=${signature}%2F` }).end();
  });
  registry.serve(`${FILES}/signed.zip`, zip({ 'top/sub/main.tf': 'signed' }));
  registry.on(/signed.zip\?sig=1%2F$/, status(403));
  const { location } = await locate(module);
  expect(location).toMatch(/\.tar\.gz\/\/sub$/);
  const { body } = await getPackage(location);
  expect(filesIn(body)).toEqual({ 'sub/main.tf': 'signed' });
  expect(registry.count(/signed.zip\?sig=2%2F$/)).toBe(1);
  const checksum = createHash('sha256').update(body).digest('hex');
  await expect.poll(async () => (await locate(module)).location).toBe(`${location}?checksum=sha256:${checksum}`);
  expect(signature, 'once the package is stored').toBe(2);
});

test('finishes a package when the client leaves', async () => {
  const module = registry.module('acme/slow/aws', { '1.0.0': `${FILES}/slow.zip` });
  registry.serve(`${FILES}/slow.zip`, archive('slow'));
  const { location } = await locate(module);
  const asked = new Promise<() => void>((resolve) => registry.on('slow.zip', (_req, _res, next) => resolve(next)));
  const leaving = request(location, { ca: readFileSync(ca) }).on('error', () => {});
  leaving.end();
  const goOn = await asked;
  leaving.destroy();
  const next = getPackage(location);
  goOn();
  expect(filesIn((await next).body)).toEqual({ 'main.tf': 'slow' });
  expect(registry.count('slow.zip')).toBe(1);
});

test('says why a package cannot be made, at its location', async () => {
  repositories.commit('acme/bad.git', { 'main.tf': '-> ../../etc/passwd' }, 'v1');
  registry.serve(`${FILES}/damaged.zip`, archive('damaged').subarray(0, 60));
  registry.on('git.example.test/acme/private.git', status(401));
  const git = 'git::https://git.example.test/acme';
  const reasons = {
    [`${git}/bad.git?ref=v9`]:
      "git cannot fetch v9 of git.example.test/acme/bad.git: fatal: couldn't find remote ref v9",
    [`${git}/bad.git?ref=v1`]: 'git.example.test/acme/bad.git cannot be packed: there are no files',
    [`${git}/private.git?ref=v1`]: 'git cannot fetch v1 of git.example.test/acme/private.git',
    [`${FILES}/damaged.zip`]: 'files.example.test/damaged.zip cannot be packed',
    [`${FILES}/missing.zip`]: 'files.example.test answered 404 for /missing.zip',
  };
  for (const [index, [source, reason]] of Object.entries(reasons).entries()) {
    const { location } = await locate(registry.module(`acme/bad${index}/aws`, { '1.0.0': source }));
    expect((await getPackage(location)).json().errors[0]).toContain(reason);
  }
  await expect.poll(() => readdirSync(join(larder.data, 'partial'))).toEqual([]);
});

test('modules pass through while the data directory has vanished, and it is not made again', async () => {
  repositories.commit('acme/passing.git', { 'main.tf': '' }, 'v1');
  const locations = {
    zipped: registry.serve(`${FILES}/passing.zip`, archive('')),
    cloned: 'git::https://git.example.test/acme/passing.git?ref=v1',
  };
  const modules = Object.entries(locations).map(([name, location]) =>
    registry.module(`${HOST}/passing/${name}/aws`, { '1.0.0': location }),
  );
  const lost = await startInProcess({ registry, config });
  renameSync(lost.data, `${lost.data}.away`);
  for (const module of modules) expect((await installModule(lost, module, '1.0.0')).files).toEqual({ 'main.tf': '' });
  await lost.stop();
  expect(existsSync(lost.data)).toBe(false);
});
