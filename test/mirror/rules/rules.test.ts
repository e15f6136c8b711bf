import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Pattern, parsePatterns } from '../../../src/address/pattern.ts';
import { isPossible } from '../../../src/address/version.ts';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const HOST = 'registry.example.test';
const registry = await startRegistry();
const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
const publishModule = (name, ...versions) =>
  registry.module(`${HOST}/${name}`, Object.fromEntries(versions.map((version) => [version, location])));
const audit = join(temporaryDirectory(), 'audit.log');
const larder = await startInProcess({
  registry,
  config: {
    log: { audit },
    access: { tokens: [{ name: 'ci', sha256: createHash('sha256').update('ci-token').digest('hex') }] },
    upstreams: { hosts: { [HOST]: { credentials: { token: 'company-token' }, exclude: ['secret/*'] } } },
    freshness: { versions: '0s' },
    cooldown: {
      default: '7d',
      patterns: [{ address: `${HOST}/own`, age: null }],
      allow: [`${HOST}/acme/urgent@1.0.1`],
    },
  },
});
const offered = async (mirror, provider) =>
  Object.keys((await mirror.get(`/providers/${provider}/index.json`)).json().versions);

test.for([
  `${HOST}/acme/*`,
  'acme/secret-*',
  'acme/',
  'acme/**',
  'ACME',
  '*/*-db',
  'acme/secret-db/*',
  'acme >=2.1,<2.3',
])('the pattern %s covers what it names and nothing else', (text) => {
  const pattern = new Pattern(text, HOST);
  for (const address of [`${HOST}/acme/secret-db`, `${HOST}/Acme/secret-db/aws`])
    expect(pattern.covers({ address, version: '2.2.0-rc1' })).toBe(true);
  for (const address of [`${HOST}/acme2/secret-db2`, `${HOST}:8443/acme/secret-db`])
    expect(pattern.covers({ address, version: '2.2.0' })).toBe(false);
});

test('a pattern of three parts selects no module from the store', () => {
  const selects = parsePatterns([`${HOST}/acme/*`]);
  expect(selects({ kind: 'provider', address: `${HOST}/acme/net`, version: '1.0.0' })).toBe(true);
  expect(selects({ kind: 'module', address: `${HOST}/acme/net/aws`, version: '1.0.0' })).toBe(false);
});

test.for([
  ...['other.example/acme', 'acme//x', '**/x', 'acme/[ab]', 'acme/.*', 'a/b/c/d', 'acme, other', '!acme', ''].map(
    (pattern) => `upstreams: { hosts: { ${HOST}: { exclude: ["${pattern}"] } } }`,
  ),
  'access: { tokens: [{ name: a, token: b, addresses: [acme/*] }] }',
  'git: { github.com: { serve: ["https://github.com/acme"] } }',
  'cooldown: { patterns: [{ address: hashicorp/aws, age: 1d }] }',
  'policy: { block: [{ pattern: registry.terrafrom.io/acme, reason: bad }] }',
])('a rule that can never apply stops the start: %s', (text) => {
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, `# rules\n${text}\n`);
  expect(() => loadConfig(file, {})).toThrow(`${file}:2`);
});

test("the mirror's token goes only with paths whose address is allowed", async () => {
  publishModule('secret/net/aws', '1.0.0');
  registry.on(/ registry\.example\.test\/v[12]\//, (req, res) =>
    res.writeHead(req.headers.authorization ? 200 : 401).end(),
  );
  for (const [path, status] of [
    ['v1/modules/acme/net/aws', 200],
    ['v1/modules/secret/net/aws', 404],
    ['v1/modules/%53ecret/net/aws/', 404],
    ['v1/providers/secret/db/1.0.0', 404],
    ['v2/providers/secret/db', 404],
    ['v1/modules/secret', 401],
    ['v1/modules/secret%2Fnet/aws/1.0.0', 401],
    ['v1/modules/search?q=secret', 401],
    ['v2/providers/17/provider-versions', 401],
  ]) {
    expect.soft((await larder.get(`/registry/${HOST}/${path}`)).status, path).toBe(status);
  }
});

test('a cooldown holds for every spelling of a module', async () => {
  publishModule('acme/net/aws', '1.0.0');
  await larder.get(`/registry/${HOST}/v1/modules/acme/net/aws/versions`);
  publishModule('Acme/net/aws', '1.0.0', '2.0.0');
  // All but the first would be passed on to the registry, which may have the archive there.
  for (const end of ['2.0.0/download', 'v2.0/file', '2.0.0/net%20aws.tgz', '2.0.0;a/file', '/2.0.0/file']) {
    const answer = await larder.get(`/registry/${HOST}/v1/modules/Acme/net/aws/${end}`);
    expect(answer.status, end).toBe(404);
    expect(`${answer.body}`, end).toContain('held back');
  }
});

test.for([
  ['acme/usual', ['1.0.0']],
  ['acme/urgent', ['1.0.0', '1.0.1']],
  ['own/tool', ['1.0.0', '1.0.1', '2.0.0']],
])('a cooldown by pattern offers %s in %s', async ([name, expected]) => {
  await offered(larder, registry.provider(`${HOST}/${name}`));
  const provider = registry.provider(`${HOST}/${name}`, { versions: ['1.0.0', '1.0.1', '2.0.0'] });
  expect(await offered(larder, provider)).toEqual(expected);
});

test('a version is let in for all replicas, and held back again unless it is stored; a block stays', async () => {
  await offered(larder, registry.provider('acme/hotfix'));
  const provider = registry.provider('acme/hotfix', { versions: ['1.0.0', '1.0.1', '1.0.2', '1.0.3'] });
  await offered(larder, provider);
  const replica = await startInProcess({ registry, config: { data: larder.data, cooldown: '7d' } });
  const download = async (version) =>
    (await replica.get(`/providers/${provider}/${provider.archive(version).name}`)).status;
  expect(await offered(replica, provider)).toEqual(['1.0.0']);
  await larder.admin('PUT', '/blocks', { patterns: [`${provider} 1.0.3`], reason: 'leaks keys' });

  const patterns = ['1.0.1', '1.0.2', '1.0.3', '9.9.9'].map((version) => `${provider} ${version}`);
  const { exitCode, output } = await larder.command(['allow', ...patterns, '--reason', 'mends the outage']);
  expect(exitCode, output).toBe(1);
  expect(output).toMatch(
    /1\.0\.1 +offered\n.*1\.0\.2 +offered\n.*1\.0\.3 +not offered .*leaks keys\n.*9\.9\.9 +not found/,
  );
  expect(output).toMatch(/does not cover the same release at .*registry.opentofu.org.*name '\*\/acme\/hotfix 1.0.1'/);
  await expect.poll(() => offered(replica, provider)).toEqual(['1.0.0', '1.0.1', '1.0.2']);
  expect(await download('1.0.1')).toBe(200);
  expect(await download('1.0.3')).toBe(410);
  expect((await replica.get(`/providers/${provider}/1.0.2.json`)).json().archives).toHaveProperty('linux_amd64');
  expect((await replica.command(['allow'])).output).toMatch(
    /hotfix 1\.0\.1 +allowed by admin on \S+ +mends the outage/,
  );

  await expect.poll(() => larder.admin('GET', `/inventory?pattern=${provider}`)).toHaveLength(1);
  const removal = await larder.command(['allow', '--remove', ...patterns]);
  expect(removal.output).toMatch(/1\.0\.1 +offered +It is stored.*\n.*1\.0\.2 +not offered .*held back/);
  await expect.poll(() => offered(replica, provider)).toEqual(['1.0.0', '1.0.1']);
  expect(await download('1.0.2')).toBe(404);
  const events = readFileSync(audit, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(events.filter(({ path }) => path === '/admin/allowed')).toMatchObject([
    { client: 'admin', method: 'PUT', body: { patterns, reason: 'mends the outage' } },
    { client: 'admin', method: 'DELETE', body: { patterns } },
  ]);
});

test('a cooldown that is set later holds for a module that is known but not stored', async () => {
  const config = { freshness: { versions: '0s' }, cooldown: '1ms' };
  const path = `/registry/${HOST}/v1/modules/acme/later/aws`;
  const earlier = await startInProcess({ registry, config });
  publishModule('acme/later/aws', '1.0.0');
  await earlier.get(`${path}/versions`);
  publishModule('acme/later/aws', '1.0.0', '2.0.0');
  await expect.poll(async () => (await earlier.get(`${path}/2.0.0/download`)).status).toBe(204);
  await earlier.stop();
  const later = await startInProcess({ registry, config: { data: earlier.data, cooldown: '7d' } });
  expect((await later.get(`${path}/2.0.0/package.tar.gz`)).json().errors).toEqual([
    expect.stringContaining('held back'),
  ]);
});

test('shared caches may keep neither what a link opens nor a 416', async () => {
  const provider = registry.provider('acme/cached');
  const headers = { authorization: 'Bearer ci-token' };
  const { archives } = (await larder.get(`/providers/${provider}/1.0.0.json`, { headers })).json();
  const link = archives.linux_amd64.url.replace('../../../..', '');
  const path = `/providers/${provider}/${provider.archive().name}`;
  const cachingOf = async (path, headers) => (await larder.get(path, { headers })).headers['cache-control'];
  expect(await cachingOf(path)).toContain('immutable');
  expect(await cachingOf(link)).toBe('private, no-cache');
  expect(await cachingOf(path, headers)).toBe('private, no-cache');
  expect(await cachingOf(path, { range: 'bytes=999999-' })).toBe('no-store');
});

test.for([
  [`${HOST}/acme/widget 2.1.0, 2.2.0`, 'write a pattern for each version'],
  [`${HOST}/acme/widget > 3, < 2`, 'no version fits'],
  ['acme/widget 1.1.0', "as in '*/acme/widget 1.1.0' for all registries"],
  ['registry.opentofu.org/providers/acme/widget', 'write registry.opentofu.org/acme/widget'],
])('a block of %s is refused, because it could never apply', async ([pattern, fix]) => {
  await expect(larder.admin('PUT', '/blocks', { patterns: [pattern], reason: 'bad' })).rejects.toThrow(fix);
});

test.for(['', '< 0.0.1', '> 3.0.0, < 3.0.1', '!= 1.0.0', '1.0.0+b1', '> 1.0.0-rc1, < 1.0.0', '~> 1.2, >= 1.4'])(
  'the range "%s" has versions',
  (constraints) => expect(isPossible(constraints)).toBe(true),
);
