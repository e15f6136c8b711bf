import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { GITHUB_TOKEN, GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status, wrongBit } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const key = join(inject('identity'), 'key.asc');
const otherKey = join(import.meta.dirname, '../../../config/opentofu.asc');
const registry = await startRegistry();
const github = new GitHub(registry);

const RELEASES = [
  ...['terragrunt', 'tflint', 'terraform-docs', 'trivy', 'acme/*'],
  { repository: 'acme/signed*', key },
  { repository: 'acme/forged', key: otherKey },
  { repository: 'acme/strict', checksums: '*.sums' },
];
const larder = await startInProcess({
  registry,
  config: {
    tools: toolSettings(RELEASES),
    freshness: { versions: '0s', packages: '0s', absent: '0s' },
    cooldown: { patterns: [{ address: 'github.com/acme/young.sh', age: '7d' }] },
  },
});

const fileOf = (repository: string, name: string, tag = 'v1.0.0') =>
  `/tools/github.com/${repository}/releases/download/${tag}/${name}`;
const apiOf = (repository: string, rest = '') => `/tools/api.github.com/repos/${repository}/releases${rest}`;
const basic = (token: string) => ({ headers: { authorization: `Basic ${btoa(`token:${token}`)}` } });
const storeOf = (mirror: Larder, repository: string, name = '') =>
  join(mirror.data, 'tools/github.com', repository, name);

async function text(mirror: Larder, path: string, options = {}): Promise<string> {
  const { status, body } = await mirror.get(path, options);
  return status === 200 ? `${body}` : `${status} ${body}`;
}

async function listTags(mirror: Larder, repository: string): Promise<string[]> {
  return (await mirror.get(apiOf(repository))).json().map(({ tag_name }) => tag_name);
}

/** Downloads a file, and resolves when it is stored. */
async function store(mirror: Larder, repository: string, name: string, version = '1.0.0', options = {}) {
  const answer = await mirror.get(fileOf(repository, name, `v${version}`), options);
  expect(answer.status, `${answer.body}`).toBe(200);
  await expect.poll(() => existsSync(storeOf(mirror, repository, `${version}@${name}.asset.sha256`))).toBe(true);
  return answer;
}

/** Removes a file as the disk limit does. */
function evict(mirror: Larder, repository: string, name: string) {
  return mirror.admin('POST', '/purge', { patterns: [`github.com/${repository}`], unused: '0s' }).then(({ files }) => {
    expect(files).toEqual([`tools/github.com/${repository}/1.0.0@${name}.asset`]);
  });
}

describe('clients', () => {
  test.for([
    ['terragrunt', 'gruntwork-io/terragrunt', 'terragrunt_linux_amd64', 'SHA256SUMS'],
    ['tflint', 'terraform-linters/tflint', 'tflint_linux_amd64.zip', 'checksums.txt'],
    [undefined, 'terraform-linters/tflint-ruleset-aws', 'tflint-ruleset-aws_linux_amd64.zip', 'checksums.txt'],
    [
      'terraform-docs',
      'terraform-docs/terraform-docs',
      'terraform-docs-v1.0.0-linux-amd64.tar.gz',
      'terraform-docs-v1.0.0.sha256sum',
    ],
    ['trivy', 'aquasecurity/trivy', 'trivy_1.0.0_Linux-64bit.tar.gz', 'trivy_1.0.0_checksums.txt'],
  ])('get $1 by a short name in the settings', async ([tool, repository, name, sums]) => {
    const files = await github.tool(tool ?? repository, '1.0.0');
    const line = await text(larder, `/tools/github.com/${repository}/platforms/linux_amd64/latest`);
    expect(line).toBe(`1.0.0 ${hash('sha256', files.get(name))} ${fileOf(repository, name)}\n`);
    const { body, headers } = await store(larder, repository, name);
    expect(body).toEqual(files.get(name));
    expect(headers).toMatchObject({ 'larder-verified-by': 'checksums', 'x-content-type-options': 'nosniff' });
    expect((await larder.get(fileOf(repository, sums))).body).toEqual(files.get(sums));
    const usage = await larder.admin('GET', `/usage?pattern=github.com/${repository}`);
    expect(usage.items).toMatchObject([{ kind: 'tool', version: '1.0.0', count: 1 }]);
    expect(await text(larder, '/metrics')).toMatch(/larder_requests_total\{door="tools",outcome="miss"\} \d/);
  });

  test('get nothing that is not listed, and GitHub is not asked for it', async () => {
    await github.tool('stranger/miner', '1.0.0');
    for (const path of [
      fileOf('stranger/miner', 'a'),
      apiOf('stranger/miner'),
      '/git/github.com/acme/a.git/info/refs?service=git-upload-pack',
    ])
      expect(await text(larder, path)).toMatch(/^404 .*is not mirrored here/);
    expect(await text(larder, fileOf('acme/..%2fstranger%2fminer', 'a'))).toMatch(/^400 .*is no tool/);
    expect(registry.count('stranger')).toBe(0);
  });

  test('are told of releases with any tag that is a version, and "latest" is no prerelease', async () => {
    const files = { mixed_linux_amd64: 'program' };
    for (const tag of ['1.1.0', 'mixed-1.2.0', 'v2.0.0', 'v2.1.0-rc1', 'nightly'])
      await github.release('acme/mixed', tag, files);
    await github.release('acme/mixed', 'v2.2.0', files, { prerelease: true });
    await github.release('acme/mixed', 'v2.0.1', { mixed_darwin_arm64: 'program' });
    await github.release('acme/mixed', 'v3.0.0', {});
    expect(await listTags(larder, 'acme/mixed')).toEqual([
      'v2.2.0',
      'v2.1.0-rc1',
      'v2.0.1',
      'v2.0.0',
      'mixed-1.2.0',
      '1.1.0',
    ]);
    const page = await text(larder, '/tools/github.com/acme/mixed/releases/download');
    expect(page.match(/(?<=href=")[^/]+/g)).toEqual(['v2.1.0-rc1', 'v2.0.1', 'v2.0.0', 'mixed-1.2.0', '1.1.0']);
    const { headers } = await larder.get('/tools/github.com/acme/mixed/releases/latest/download/a');
    expect(headers.location).toBe(larder.url + fileOf('acme/mixed', 'a', 'v2.0.1'));
    const resolve = (wanted: string) => text(larder, `/tools/github.com/Acme/Mixed/platforms/linux_amd64/${wanted}`);
    expect(await resolve('latest')).toMatch(/^2\.0\.0 /);
    expect(await resolve('1')).toMatch(/^1\.2\.0 \w+ \S+\/mixed-1\.2\.0\/mixed_linux_amd64\n$/);
    expect(await resolve('2.0.1')).toMatch(/^404 .*does not exist for linux_amd64/);
    for (const tag of ['1.1.0', 'v1.1.0'])
      expect(await text(larder, fileOf('acme/mixed', 'mixed_linux_amd64', tag))).toBe('program');
    expect(await text(larder, fileOf('acme/mixed', 'mixed_linux_amd64', 'nightly'))).toMatch(/^404 .*only tags like/);
    expect(await text(larder, fileOf('acme/mixed', 'other', '1.1.0'))).toMatch(/^404 .*has no file/);
  });

  test('find a file as tenv does in its API mode, by URLs that all lead to the mirror', async () => {
    const files = await github.tool('terragrunt', '0.9.0');
    const follow = (url: string) => larder.get(url.replace(larder.url, ''));
    const { assets_url } = (await larder.get(apiOf('gruntwork-io/terragrunt', '/tags/v0.9.0'))).json();
    const assets = (await follow(`${assets_url}?page=1`)).json();
    expect(assets.map(({ name }) => name)).toEqual([...files.keys()]);
    expect((await follow(assets[0].browser_download_url)).body).toEqual(files.get(assets[0].name));
    expect((await follow(`${assets_url}?page=2`)).json()).toEqual([]);
  });

  test('read all pages of a long list, whose refresh takes one request', async () => {
    for (let patch = 0; patch < 250; patch += 1) await github.release('acme/long', `v1.0.${patch}`, { a: 'a' });
    const requests = () =>
      registry.requests.filter(({ path }) => path.includes('acme/long')).map(({ status }) => status);
    const first = await larder.get(apiOf('acme/long', '?per_page=100'));
    expect(first.headers.link).toContain(`<${larder.url}${apiOf('acme/long', '?per_page=100&page=3')}>; rel="last"`);
    expect(requests()).toEqual([200, 200, 200]);
    expect((await larder.get(apiOf('acme/long', '?per_page=100&page=4'))).json()).toEqual([]);
    await github.release('acme/long', 'v1.1.0', { a: 'a' });
    github.remove('acme/long', 'v1.0.240');
    const page = await text(larder, '/tools/github.com/acme/long/releases/download/');
    expect([page.match(/href/g).length, page.includes('v1.1.0'), page.includes('v1.0.240')]).toEqual([
      250,
      true,
      false,
    ]);
    expect(requests()).toEqual([200, 200, 200, 304, 200]);
  });

  test("wait for a cooldown by GitHub's dates, unless an operator lets a version in", async () => {
    await github.release('acme/young.sh', 'v1.0.0', { a: 'old' });
    await github.release('acme/young.sh', 'v1.1.0', { a: 'replaced' }, { uploaded: new Date() });
    await github.release('acme/young.sh', 'v2.0.0', { a: 'new' }, { published: new Date() });
    expect(await listTags(larder, 'acme/young.sh')).toEqual(['v1.0.0']);
    expect(await text(larder, fileOf('acme/young.sh', 'a', 'v2.0.0'))).toMatch(/^404 .*is new and held back until/);
    const { outcomes } = await larder.admin('PUT', '/allowed', { patterns: ['github.com/acme/young.sh 2.0.0'] });
    expect(outcomes).toMatchObject([{ state: 'offered' }]);
    expect(await text(larder, fileOf('acme/young.sh', 'a', 'v2.0.0'))).toBe('new');
    await expect(larder.admin('PUT', '/allowed', { patterns: ['github.com/other/a 1.0.0'] })).rejects.toThrow(
      'not mirrored',
    );
  });
});

describe('verification', () => {
  const describeRelease = (repository: string) =>
    larder.admin('GET', `/release?address=github.com/${repository}&version=1.0.0`);

  test('a file that differs from its checksum reaches no client and is not stored', async () => {
    await github.release('acme/flipped', 'v1.0.0', { a: 'program' }, { checksums: 'SHA256SUMS', digests: false });
    registry.on(/githubusercontent.*\/a\?/, wrongBit, 1);
    expect(await text(larder, fileOf('acme/flipped', 'a'))).toMatch(/^502 .*should have the SHA-256/);
    expect(readdirSync(storeOf(larder, 'acme/flipped'))).toEqual(['1.0.0@release.json']);
    expect(await text(larder, fileOf('acme/flipped', 'a'))).toBe('program');
  });

  test('checksums that cannot be fetched are not taken for none', async () => {
    await github.release('acme/lost', 'v1.0.0', { a: 'program' }, { checksums: 'SHA256SUMS', digests: false });
    registry.on('acme/lost/releases/download/v1.0.0/SHA256SUMS', status(404));
    expect(await text(larder, fileOf('acme/lost', 'a'))).toMatch(/^502 .*answered 404/);
  });

  test('with a key, only files in signed checksums are served', async () => {
    const signed = { checksums: 'SHA256SUMS', signature: '.gpgsig' };
    const files = await github.release('acme/signed', 'v1.0.0', { a: 'program' }, signed);
    await github.release('acme/signed', 'v1.0.0', {
      ...Object.fromEntries(files),
      b: 'b',
      'b.sha256': hash('sha256', 'b'),
    });
    expect((await store(larder, 'acme/signed', 'a')).headers['larder-verified-by']).toBe('signature');
    expect((await larder.get(fileOf('acme/signed', 'SHA256SUMS.gpgsig'))).body).toEqual(files.get('SHA256SUMS.gpgsig'));
    expect(await text(larder, fileOf('acme/signed', 'b'))).toMatch(/^502 .*the signed checksums .* do not list/);
    expect(await describeRelease('acme/signed')).toMatchObject({
      signer: { fingerprint: expect.stringMatching(/^\w{40}$/) },
      files: [
        { name: 'a', verifiedBy: 'signature', isStored: true },
        { name: 'b', verifiedBy: 'digest', refusal: expect.stringContaining('do not list') },
      ],
    });
  });

  test.for([
    ['acme/forged', { checksums: 'SHA256SUMS', signature: '.sig' }, 'is not valid'],
    ['acme/signed-not', { checksums: 'SHA256SUMS' }, 'has no OpenPGP signature of SHA256SUMS'],
    ['acme/signed-nothing', {}, 'has no checksum file'],
    ['acme/strict', { checksums: 'SHA256SUMS' }, 'has no *.sums'],
  ])('%s lacks what the settings demand', async ([repository, options, reason]) => {
    await github.release(repository, 'v1.0.0', { a: 'program' }, options);
    const { status, json } = await larder.get(fileOf(repository, 'a'));
    expect([status, json().code, json().errors[0]]).toEqual([502, 'INTEGRITY', expect.stringContaining(reason)]);
    expect(existsSync(storeOf(larder, repository))).toBe(false);
  });

  test.for([
    ['checksums', { checksums: 'SHA256SUMS' }],
    ['digest', {}],
    ['none', { digests: false }],
  ])('the first bytes stay after an eviction, until a purge (verified by %s)', async ([proof, options]) => {
    const repository = `acme/first-${proof}`;
    await github.release(repository, 'v1.0.0', { a: 'first' }, options);
    expect((await store(larder, repository, 'a')).headers['larder-verified-by']).toBe(proof);
    await github.release(repository, 'v1.0.0', { a: 'later' }, options);
    expect((await describeRelease(repository)).files).toMatchObject([
      { verifiedBy: proof, sha256: hash('sha256', 'first') },
    ]);
    expect(await text(larder, fileOf(repository, 'a'))).toBe('first');
    const warning = proof === 'none' ? 'a file could not be verified' : 'published again with other bytes';
    expect(
      larder
        .output()
        .split('\n')
        .filter((line) => line.includes(repository))
        .join(),
    ).toContain(warning);

    await evict(larder, repository, 'a');
    expect(await text(larder, fileOf(repository, 'a'))).toMatch(/^502 .*should have the SHA-256/);
    await larder.admin('POST', '/purge', { patterns: [`github.com/${repository} 1.0.0`] });
    expect(await text(larder, fileOf(repository, 'a'))).toBe('later');
  });

  test("a proxy's page does not become the first bytes of a file without a checksum", async () => {
    await github.release('acme/page', 'v1.0.0', { page_linux_amd64: 'program' }, { digests: false });
    registry.on('acme/page/releases/download', (_req, res) => res.end('<html>Please sign in</html>'), 1);
    expect(await text(larder, fileOf('acme/page', 'page_linux_amd64'))).toMatch(/^502 .*should have 7 bytes/);
    expect(await text(larder, '/tools/github.com/acme/page/platforms/linux_amd64/1.0.0')).toContain(
      hash('sha256', 'program'),
    );
  });

  test('doctor says how each tool is verified, and fails for a wrong key', async () => {
    const signed = { checksums: 'SHA256SUMS', signature: '.sig' };
    for (const name of ['signed-well', 'forged']) await github.release(`acme/${name}`, 'v1.0.0', { a: 'a' }, signed);
    await github.release('acme/bare', 'v1.0.0', { a: 'a' }, { digests: false });
    const targets = ['signed-well', 'forged', 'bare', 'absent'].map((name) => `github.com/acme/${name}`);
    const { checks } = await larder.admin('POST', '/doctor', { targets });
    const verdicts = checks
      .filter(({ subject }) => subject === 'tools at GitHub')
      .map(({ name, verdict }) => [name, verdict]);
    expect(Object.fromEntries(verdicts)).toMatchObject({
      TLS: 'ok',
      'rate limit': 'warning',
      'acme/signed-well': 'ok',
      'acme/forged': 'failed',
      'acme/bare': 'warning',
      'acme/absent': 'failed',
    });
  });
});

test('while the rate limit is used up, GitHub is left alone and what is known is served', async () => {
  const mirror = await startInProcess({
    registry,
    config: { tools: toolSettings(['acme/*']), freshness: { versions: '0s' } },
  });
  await github.release('acme/rationed', 'v1.0.0', { a: 'a', b: 'b' });
  await listTags(mirror, 'acme/rationed');
  await store(mirror, 'acme/rationed', 'a');
  expect(registry.count('api.github.com/repos/acme/rationed')).toBe(2);

  github.remaining = 0;
  const probes = registry.count('api.github.com/rate_limit');
  atEnd(() => Object.assign(github, { remaining: Number.POSITIVE_INFINITY }));
  for (let turn = 0; turn < 3; turn += 1) {
    const { json, headers } = await mirror.get(apiOf('acme/rationed'));
    expect([json().length, headers.warning]).toEqual([1, '110 - "Response is Stale"']);
  }
  expect(await text(mirror, fileOf('acme/rationed', 'b'))).toBe('b');
  expect(await text(mirror, fileOf('acme/rationed', 'a', 'v2.0.0'))).toMatch(
    /^503 .*rate limit .* is used up until .*set github\.token/,
  );
  expect((await mirror.admin('GET', '/status')).warnings.join()).toContain('is used up until');
  expect(registry.count('api.github.com/rate_limit')).toBe(probes);
  expect(registry.count('api.github.com/repos/acme/rationed')).toBe(3);
});

describe('with a token for GitHub', async () => {
  const releases = ['corp/*', { repository: 'corp/secret', private: true }];
  const tokens = [{ name: 'ci', token: 'of-ci' }];
  const outer = await startInProcess({
    registry,
    config: {
      tools: toolSettings(releases, { token: GITHUB_TOKEN }),
      access: { tokens },
      freshness: { versions: '1s' },
    },
  });
  for (const name of ['secret', 'undeclared']) github.private.add(`corp/${name}`);
  const signed = { checksums: 'SHA256SUMS', signature: '.sig' };
  for (const name of ['secret', 'undeclared', 'open', 'chained', 'carried'])
    await github.release(`corp/${name}`, 'v1.0.0', { t_linux_amd64: name, 't_darwin_arm64.zip': name }, signed);

  test('a private repository is served to clients with a token, and the token of GitHub reaches only its API', async () => {
    await github.release('corp/open', 'v2.0.0', { a: 'a' }, { draft: true });
    expect(await listTags(outer, 'corp/open')).toEqual(['v1.0.0']);
    await store(outer, 'corp/open', 't_linux_amd64');
    const { body, headers } = await store(outer, 'corp/secret', 't_linux_amd64', '1.0.0', basic('of-ci'));
    expect([`${body}`, headers['cache-control']]).toEqual(['secret', 'private, no-cache']);
    for (const path of [
      fileOf('corp/secret', 't_linux_amd64'),
      fileOf('corp/secret', 'SHA256SUMS'),
      apiOf('corp/secret'),
    ]) {
      expect((await outer.get(path, basic('of-ci'))).status).toBe(200);
      expect([(await outer.get(path)).status, (await outer.get(path, basic('wrong'))).status]).toEqual([401, 401]);
    }
    expect((await outer.get('/admin/search')).json().items).toMatchObject([{ address: 'github.com/corp/open' }]);
    const hosts = registry.requests.filter(({ authorization }) => authorization).map(({ host }) => host);
    expect(new Set(hosts)).toEqual(new Set(['api.github.com']));
    expect(outer.output()).not.toContain(GITHUB_TOKEN);
  });

  test('a private repository that only a wildcard lists looks like none', async () => {
    for (const pathOf of [(name) => apiOf(name), (name) => fileOf(name, 't_linux_amd64')]) {
      const hidden = await text(outer, pathOf('corp/undeclared'));
      expect(hidden).toMatch(/^404 .*has no public repository/);
      expect(hidden.replace('undeclared', 'absent')).toBe(await text(outer, pathOf('corp/absent')));
    }
    expect(registry.count('corp/undeclared/releases')).toBe(0);
  });

  test('an inner mirror asks only the outer one, verifies for itself, and inherits blocks of what it has stored', async () => {
    const inner = await startInProcess({
      registry,
      env: { NO_PROXY: 'localhost' },
      config: {
        tools: toolSettings([{ repository: 'corp/*', key }], { url: outer.url, token: 'of-ci' }),
        freshness: { versions: '1s' },
        cooldown: '7d',
      },
    });
    await github.release('corp/chained', 'v2.0.0', { a: 'a' }, { published: new Date() });
    expect(await listTags(inner, 'corp/chained')).toEqual(['v1.0.0']);
    expect((await store(inner, 'corp/chained', 't_linux_amd64')).headers['larder-verified-by']).toBe('signature');
    expect((await outer.admin('GET', '/usage?pattern=github.com/corp/chained')).items).toMatchObject([
      { client: 'ci' },
    ]);
    expect(await text(inner, fileOf('corp/secret', 't_linux_amd64'))).toMatch(/^404 .*private: true/);
    await outer.admin('PUT', '/blocks', { patterns: ['github.com/corp/chained 1.0.0'], reason: 'it is bad' });
    await expect.poll(() => text(inner, fileOf('corp/chained', 't_linux_amd64'))).toMatch(/^410 .*it is bad/);
  });

  test('exports in a series fill a sealed mirror, which verifies them and keeps what is private to itself', async () => {
    const tools = toolSettings([{ repository: 'corp/*', key }]);
    const closed = await startInProcess({ registry, config: { tools, sealed: true } });
    const [first, second, secret] = [temporaryDirectory(), temporaryDirectory(), temporaryDirectory()];
    const pattern = 'github.com/corp/carried';
    await store(outer, 'corp/carried', 't_linux_amd64');
    expect(await outer.command(['export', first, pattern])).toEqual({ exitCode: 0, output: '1 exported\n' });
    await store(outer, 'corp/carried', 't_darwin_arm64.zip');
    expect(await outer.command(['export', second, pattern, '--since', first])).toMatchObject({ exitCode: 0 });
    expect(readdirSync(join(second, 'tools', pattern, '1.0.0'))).toEqual(['t_darwin_arm64.zip']);

    const dry = await closed.command(['import', second, '--dry-run']);
    expect([dry.exitCode, dry.output]).toEqual([1, expect.stringMatching(/t_linux_amd64 .*the mirror lacks it/)]);
    expect(existsSync(storeOf(closed, 'corp/carried'))).toBe(false);
    expect(await closed.command(['import', first])).toMatchObject({ exitCode: 0 });
    const resolve = (platform: string) => text(closed, `/tools/${pattern}/platforms/${platform}/latest`);
    expect(await resolve('darwin_arm64')).toMatch(/^503 .*sealed/);
    expect(await closed.command(['import', second])).toMatchObject({ exitCode: 0 });
    expect(await resolve('darwin_arm64')).toContain(hash('sha256', 'carried'));
    expect(await text(closed, fileOf('corp/carried', 'SHA256SUMS'))).toContain('t_linux_amd64');

    // Without a manifest, only the signature stands between a changed file and the store.
    await closed.admin('POST', '/purge', { patterns: [pattern] });
    const record = join(first, 'tools', pattern, '1.0.0.release.json');
    writeFileSync(
      record,
      readFileSync(record, 'utf8').replaceAll(hash('sha256', 'carried'), hash('sha256', 'changed')),
    );
    writeFileSync(join(first, 'tools', pattern, '1.0.0/t_linux_amd64'), 'changed');
    rmSync(join(first, 'larder-export.json'));
    expect((await closed.command(['import', first])).output).toContain('should have the SHA-256');

    await store(outer, 'corp/secret', 't_linux_amd64', '1.0.0', basic('of-ci'));
    await outer.command(['export', secret, 'github.com/corp/secret']);
    expect((await closed.command(['import', secret])).output).toContain('came from a private repository');
  });
});
