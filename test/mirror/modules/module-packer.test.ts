import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { create, Header, type HeaderData } from 'tar';
import { expect, inject, test, vi } from 'vitest';
import { LarderError } from '../../../src/common/errors.ts';
import { type ArchiveOptions, startPacker } from '../../support/packer.ts';
import { status, wrongBit } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

/** Makes a tar with exactly these headers, also ones that no packer would write. */
function tarOf(...entries: (HeaderData & { text?: string })[]): Buffer {
  const blocks = entries.flatMap(({ text = '', ...fields }) => {
    const header = Buffer.alloc(512);
    new Header({ type: 'File', mode: 0o644, size: text.length, ...fields }).encode(header);
    return [header, Buffer.from(text.padEnd(Math.ceil(text.length / 512) * 512, '\0'))];
  });
  return Buffer.concat([...blocks, Buffer.alloc(1024)]);
}

const { scratch, limits, logger, client, registry, repositories, pack, git, packArchive, packBytes } =
  await startPacker();
const { host } = registry;
const origin = `https://${host}`;
const ca = join(inject('identity'), 'ca.pem');
const admit = vi.spyOn(client, 'admitProgram');
const token = 'secret-token';
const basic = `Basic ${Buffer.from(`git:${token}`).toString('base64')}`;
registry.on(/\/moved\/[a-z]+\//, (req, res) =>
  res.writeHead(301, { location: req.url?.replace('/info', '.git/info') }).end(),
);
registry.on('/private/', (req, res, next) => (req.headers.authorization === basic ? next() : res.writeHead(401).end()));
registry.on('/broken/', status(503));
registry.on('/login/', (_req, res) => res.end('<h1>Sign in</h1>'));
registry.on('/silent/', () => {});

test('packs a branch, a tag, a commit and an abbreviated commit', async () => {
  const first = repositories.commit('acme/net.git', { 'main.tf': 'one' }, 'v1.0.0');
  repositories.commit('acme/net.git', { 'main.tf': 'two' });
  for (const ref of ['v1.0.0', first, first.slice(0, 8)])
    expect((await pack(git('acme/net.git', ref))).files).toEqual({ 'main.tf': 'one' });
  for (const ref of [undefined, 'main']) expect((await pack(git('acme/net.git', ref))).files['main.tf']).toBe('two');
});

test('includes submodules of submodules, each admitted first', async () => {
  const inner = repositories.commit('lib/inner.git', { 'inner.tf': 'inner' });
  const outer = repositories.commit('lib/outer.git', { 'outer.tf': 'outer', in: `submodule ./../inner.git ${inner}` });
  repositories.commit('acme/app.git', { 'main.tf': 'app', 'a/lib': `submodule ${origin}/lib/outer.git ${outer}` });
  admit.mockClear();
  const { files } = await pack(git('acme/app.git'));
  expect(files).toMatchObject({ 'a/lib/in/inner.tf': 'inner', 'a/lib/outer.tf': 'outer', 'main.tf': 'app' });
  expect([...new Set(admit.mock.calls.map(([, url]) => url.pathname))]).toEqual([
    '/acme/app.git',
    '/lib/outer.git',
    '/lib/inner.git',
  ]);

  admit.mockImplementation(async (_, { pathname }) => {
    if (pathname === '/lib/inner.git') throw new LarderError('SEALED', 'not admitted');
  });
  atEnd(() => admit.mockReset());
  await expect(pack(git('acme/app.git'))).rejects.toThrow('the submodule in: not admitted');
});

test('replaces links by what they lead to', async () => {
  repositories.commit('acme/links.git', {
    'shared/a.tf': 'a',
    'net/b.tf': '-> ../shared/a.tf',
    'net/c.tf': '-> b.tf',
    'net/shared': '-> ../shared',
    'net/top': '-> ..',
    'net/nothing': '-> missing',
    config: '-> .git/config',
  });
  const expected = { 'net/b.tf': 'a', 'net/c.tf': 'a', 'net/shared/a.tf': 'a', 'shared/a.tf': 'a' };
  expect((await pack(git('acme/links.git'))).files).toEqual(expected);
});

test.each(['tar', 'zip'])('leaves out and logs the links of a %s that lead to none of its files', async (format) => {
  const outside = join(scratch, 'outside');
  writeFileSync(outside, 'secret');
  const links = {
    a: `-> ${outside}`,
    b: '-> ../../outside',
    c: '-> ../archive',
    d: '-> d',
    e: '-> main.tf/x',
    f: `-> ${outside}-not`,
  };
  expect((await packArchive({ ...links, 'main.tf': 'main' }, { format })).files).toEqual({ 'main.tf': 'main' });
  expect(logger.warn.mock.lastCall?.[1]).toEqual({ source: `${host}/archive`, links: Object.keys(links) });
});

test.each(['download', 'unpacked', 'files', 'time'])(
  'names modules.limits.%s when a package is past it',
  async (name) => {
    const more = { limits: { ...limits, [name]: 1 } };
    repositories.commit(`limits/${name}.git`, { 'a.tf': 'a', 'b.tf': 'b' });
    if (name === 'time') registry.on(host, () => {});
    const bytes = create({ sync: true, gzip: true }, ['package.json', 'README.md']).read();
    await expect(packBytes(bytes, '', more)).rejects.toThrow(`modules.limits.${name}`);
    await expect(pack(git(`limits/${name}.git`), '', more)).rejects.toThrow(`modules.limits.${name}`);
  },
);

test('packs the content of Git LFS files, or names LFS', async () => {
  repositories.commit('private/lfs.git', {
    '.gitattributes': '*.bin filter=lfs -text',
    'a.bin': repositories.pointer('large'),
  });
  const packLfs = () => pack(git('private/lfs.git'), '', { hosts: { [host]: { ca, token } } });
  expect((await packLfs()).files['a.bin']).toBe('large');
  const message = expect.stringContaining('Git LFS');
  registry.on(/GET .*lfs\/objects/, wrongBit);
  await expect(packLfs()).rejects.toMatchObject({ code: 'INTEGRITY', message });
  registry.on('/objects/batch', status(404));
  await expect(packLfs()).rejects.toMatchObject({ code: 'UPSTREAM_INVALID', message });
});

test.each([
  [`http://${host}/acme/net.git/info/refs`, 'from https to http'],
  ['/users/sign_in', 'such as a login'],
  ['/away/net.git/info/refs', 'in a loop'],
])('refuses a redirect to %s', async (location, why) => {
  registry.on('/away/', status(302, { location }));
  await expect(pack(git('away/net.git'))).rejects.toThrow(why);
});

test('refuses redirects that lead on and on', async () => {
  registry.on('/onward', (req, res) => res.writeHead(302, { location: req.url.replace('/net', '/x/net') }).end());
  await expect(pack(git('onward/net.git'))).rejects.toThrow('more than 10 times');
});

test('makes the same bytes from the same files, however they arrive', async () => {
  const files = {
    'main.tf': 'main',
    'a/b.tf': 'b',
    'a-b.tf': 'c',
    '@at.tf': 'at',
    'a/link.tf': '-> b.tf',
    [`${'long/'.repeat(40)}x`]: 'x',
  };
  repositories.commit('acme/same.git', files);
  const { digest, files: packed } = await pack(git('acme/same.git'));
  expect(packed).toMatchObject({ 'main.tf': 'main', 'a/link.tf': 'b' });
  for (const how of [{ format: 'zip' }, { format: 'tar' }, { format: 'tar.gz' }])
    expect(await packArchive(files, how), JSON.stringify(how)).toMatchObject({ digest });
});

test('makes files of hard links', async () => {
  const bytes = tarOf({ path: 'a/one', text: 'x\n' }, { path: 'a/two', type: 'Link', linkpath: 'a/one' });
  const { files } = await packBytes(bytes);
  expect(files).toEqual({ 'a/one': 'x\n', 'a/two': 'x\n' });
});

test.each<[string, Record<string, string>, ArchiveOptions, string[] | string]>([
  ['//* strips the top', { 'repo-1/main.tf': '' }, { stripTop: true }, ['main.tf']],
  [
    '//* ignores what packers add',
    { 'r/main.tf': '', pax_global_header: '', '__MACOSX/x': '' },
    { stripTop: true },
    ['main.tf'],
  ],
  ['//* needs a single directory', { 'a/main.tf': '', 'b/main.tf': '' }, { stripTop: true }, 'no directory *'],
  ['//* follows no link', { r: '-> /etc' }, { stripTop: true }, 'no directory *'],
  ['a subdirectory behind a link', { r: '-> /' }, { subdir: 'etc' }, 'no directory etc'],
  ['a lone directory stays', { 'network/main.tf': '' }, {}, ['network/main.tf']],
  ['a subdirectory at the top', { 'network/main.tf': '' }, { subdir: 'network' }, ['network/main.tf']],
  ['a subdirectory in a wrapper', { 'r/network/main.tf': '' }, { subdir: 'network' }, ['network/main.tf']],
  ['a subdirectory that is missing', { 'r/main.tf': '' }, { subdir: 'network' }, 'no directory network'],
])('finds the top of an archive: %s', async (_, files, how, expected) => {
  const packing = packArchive(files, { ...how, format: 'zip' }).then((packed) => Object.keys(packed.files));
  if (typeof expected === 'string') await expect(packing).rejects.toThrow(expected);
  else expect(await packing).toEqual(expected);
});

test('checks a checksum', async () => {
  const bytes = create({ sync: true }, ['package.json']).read();
  for (const kind of ['md5', 'sha1', 'sha256', 'sha512']) {
    const checksum = `${kind}:${createHash(kind).update(bytes).digest('hex')}`;
    await packBytes(bytes, '', { checksum });
    const wrong = checksum.replace(/.$/, (last) => (last === '0' ? '1' : '0'));
    await expect(packBytes(bytes, '', { checksum: wrong })).rejects.toMatchObject({ code: 'INTEGRITY' });
  }
});

const numbers = Array.from({ length: 99_999 }, (_, index) => index).join('\n');

test.each([
  ['a login page', Buffer.from('<html>'.padEnd(600))],
  ['nothing', Buffer.alloc(0)],
  ['an empty archive', tarOf()],
  ['a truncated tar.gz', gzipSync(tarOf({ path: 'x', text: numbers })).subarray(0, 9_000)],
  ['a truncated zip', zip({ x: numbers }).subarray(0, 900)],
  ['a file outside', tarOf({ path: '../../x' })],
  ['a file through a link', tarOf({ path: 'a', type: 'SymbolicLink', linkpath: scratch }, { path: 'a/b' })],
  ['a file of 9 GB', tarOf({ path: 'x', size: 9 * 2 ** 30 })],
])('refuses %s', async (_, bytes) => {
  await expect(packBytes(bytes)).rejects.toMatchObject({
    code: 'UPSTREAM_INVALID',
    message: expect.not.stringMatching(/secret|larder-test-/),
  });
});

test('sends a token to its host alone', async () => {
  repositories.commit('private/net.git', { 'main.tf': 'private' });
  repositories.commit('moved/net.git', { 'main.tf': 'moved' });
  const hosts = { [host]: { ca, token } };
  expect((await pack(git('private/net.git'), '', { hosts })).files).toEqual({
    'main.tf': 'private',
  });
  expect((await pack(git('moved/net'))).files).toEqual({ 'main.tf': 'moved' });
  const elsewhere = { [host]: { ca }, localhost: { token }, 'localhost:1': { token } };
  await expect(pack(git('private/net.git'), '', { hosts: elsewhere })).rejects.toMatchObject({
    code: 'UPSTREAM_REFUSED',
  });
});

test('uses ssh without prompts and with the key of the host', async () => {
  repositories.commit('acme/ssh.git', { 'main.tf': 'ssh' });
  const bin = mkdtempSync(join(scratch, 'bin-'));
  const script = `#!/bin/sh\necho "$@" >${bin}/arguments\nfor command; do :; done\neval "$command"\n`;
  writeFileSync(join(bin, 'ssh'), script, { mode: 0o755 });
  vi.stubEnv('PATH', `${bin}:${process.env['PATH']}`);
  const hosts = { 'git.example.test': { sshKey: '/keys/id', knownHosts: '/keys/hosts' } };
  const source = { git: `ssh://git@git.example.test${repositories.root}/acme/ssh.git` };
  expect((await pack(source, '', { hosts }).finally(vi.unstubAllEnvs)).files).toEqual({ 'main.tf': 'ssh' });
  const passed = readFileSync(join(bin, 'arguments'), 'utf8');
  for (const option of [
    'BatchMode=yes',
    'StrictHostKeyChecking=yes',
    '-i /keys/id',
    'UserKnownHostsFile="/keys/hosts"',
  ])
    expect(passed).toContain(option);
});

test.each([
  ['private/net.git', 'v1', 'UPSTREAM_REFUSED'],
  ['acme/net.git', 'v9', 'NOT_FOUND'],
  ['acme/net.git', '0123456789', 'NOT_FOUND'],
  ['acme/net.git', '0123456789012345678901234567890123456789', 'NOT_FOUND'],
  ['acme/missing.git', 'v1', 'NOT_FOUND'],
  ['broken/net.git', 'v1', 'UPSTREAM_UNREACHABLE'],
])('says why %s at %s cannot be packed', async (repository, ref, code) => {
  const message = expect.stringContaining(`${ref} of ${host}/${repository}`);
  await expect(pack(git(repository, ref))).rejects.toMatchObject({ code, message });
});

test.each(['v1', '0123456789', undefined])('does not take a login page for a repository without %s', async (ref) => {
  await expect(pack(git('login/net.git', ref))).rejects.toMatchObject({ code: 'UPSTREAM_INVALID' });
});

test('does not take a short outage for a missing commit', async () => {
  registry.on('/acme/net.git/', status(503), 1);
  await expect(pack(git('acme/net.git', 'a'.repeat(40)))).rejects.toMatchObject({ code: 'UPSTREAM_UNREACHABLE' });
});

test('does not take a missing ssh for a missing repository', async () => {
  vi.stubEnv('PATH', `${execFileSync('git', ['--exec-path'])}`.trim());
  const packing = pack({ git: `ssh://git@${host}/acme/net.git`, ref: 'v1' }).finally(vi.unstubAllEnvs);
  await expect(packing).rejects.toMatchObject({
    code: 'UPSTREAM_UNREACHABLE',
    message: expect.stringContaining('ssh:'),
  });
});

test('tells an upstream in trouble from a disk that is full and from a missing git', async () => {
  const full = { repack: async () => ({ problem: 'ENOSPC in write' }) };
  await expect(pack(git('acme/net.git'), '', full)).rejects.toMatchObject({
    code: 'STORAGE',
    hint: expect.stringMatching(/the disk is full.*larder purge.*limits\.disk/),
  });
  vi.stubEnv('PATH', scratch);
  await expect(pack(git('acme/net.git')).finally(vi.unstubAllEnvs)).rejects.toMatchObject({
    message: 'git cannot be started: spawn git ENOENT',
    hint: expect.stringContaining('install git'),
  });
});

test('ends git and leaves nothing when aborted', async () => {
  const before = readdirSync(scratch).length;
  await expect(pack(git('silent/net.git'), '', { signal: AbortSignal.timeout(300) })).rejects.toThrow();
  expect(readdirSync(scratch).length).toBe(before);
});
