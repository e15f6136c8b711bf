import { hash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { createClient } from '@keyv/redis';
import { expect, vi } from 'vitest';
import { IssuedTokens } from '../../../src/policy/identity/issued-tokens.ts';
import { DiskFiles, type Files } from '../../../src/storage/files.ts';
import { upgradeStore } from '../../../src/upgrade/store/upgrade.ts';
import { startInProcess } from '../../support/in-process.ts';
import { type Larder, MAIN, startLarder } from '../../support/larder.ts';
import { MemoryFiles } from '../../support/memory-files.ts';
import { silentLogger } from '../../support/parts.ts';
import { startRedis } from '../../support/redis.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, freePort, start, temporaryDirectory, testWith } from '../../support/resources.ts';
import { startS3 } from '../../support/s3.ts';
import { openStore } from '../../support/state.ts';
import { init } from '../../support/terraform.ts';
import {
  BLOCK,
  CLI_ARCHIVE,
  ISSUER,
  OLD_VERSIONS,
  OWN_PROVIDER_SETTINGS,
  PINS,
  PUBLISH_GRANT,
  REFRESH_GRANT,
  REPOSITORY,
  TOKEN_GRANT,
  WARM_GRANT,
} from '../../upgrade/fixtures/contents.ts';
import {
  clone,
  expectInit,
  expectOwnAndTools,
  expectOwnProvider,
  expectWithdrawnAndMoved,
  type Fixture,
  fillBucket,
  HOSTS,
  OWN_AND_TOOLS,
  unpack,
} from '../../upgrade/fixtures/open.ts';

const test = testWith('terraform', 'minio', 'redis-server');
vi.setConfig({ testTimeout: 90_000 });

const WIDGET = 'providers/registry.terraform.io/acme/widget';
const ARCHIVE = `${WIDGET}/terraform-provider-widget_1.0.0_linux_amd64.zip`;
const GADGET = 'providers/registry.terraform.io/acme/gadget/terraform-provider-gadget_1.0.0_linux_amd64.zip';
const PACKAGE = 'modules/registry.terraform.io/acme/net/aws/1.0.0.tar.gz';

const [registry, s3] = await Promise.all([startRegistry(), startS3()]);
await registry.stop();
const logger = silentLogger();
let buckets = 0;

/** Unpacks a fixture, into a bucket if it was made with one. */
async function open(name: Fixture) {
  const root = unpack(name);
  const data = join(root, 'data');
  const scratch = join(data, 'partial');
  const local = new DiskFiles(data, scratch);
  const prefix = name.endsWith('bucket') && `store${buckets++}`;
  const files: Files = prefix ? s3.open({ prefix }) : local;
  if (prefix) await fillBucket(root, files);
  const config = { ...HOSTS, data, ...(prefix && { s3: { ...s3.settings, prefix } }) };
  return {
    root,
    data,
    files,
    config,
    serve: (more = {}) => startLarder({ registry, config: { ...config, ...more }, env: s3.env }),
    /** Upgrades it in this process. */
    upgrade: () => upgradeStore({ files, local, data, scratch, redis: undefined }, '1.2.3', logger),
    /** Starts the server without waiting for it. */
    spawn(env = {}, port = 0) {
      writeFileSync(join(root, 'larder.yaml'), JSON.stringify({ ...config, listen: { host: '127.0.0.1', port } }));
      const options = { env: { PATH: process.env['PATH'], HTTPS_PROXY: registry.proxy, ...s3.env, ...env } };
      return start(process.execPath, [MAIN, 'serve', '--config', join(root, 'larder.yaml')], options);
    },
  };
}

async function readAll(files: Files, skipped = /^partial/): Promise<Record<string, string | undefined>> {
  const texts: Record<string, string | undefined> = {};
  for await (const { path } of files.walk('.')) if (!skipped.test(path)) texts[path] = await files.readText(path);
  return texts;
}

async function expectWhole(
  larder: Larder,
  { root, files }: { root: string; files: Files },
  pins = PINS,
  otherDates: string[] = [],
): Promise<void> {
  expect(await larder.admin('GET', '/seal')).toMatchObject({ sealed: true });
  expect((await larder.admin('GET', '/pins')).patterns).toEqual(pins);
  await expectInit(larder, root);
  const dates = JSON.parse((await files.readText(`${WIDGET}/first-seen.json`)) ?? '');
  expect(Object.keys(dates)).toEqual([...otherDates, ...OLD_VERSIONS, '2.0.0']);
  expect(Object.keys(dates).filter((version) => dates[version] > 1)).toEqual([...otherDates, '2.0.0']);
  expect(await files.readText('modules/registry.terraform.io/azure/vault/azurerm/first-seen.json')).toContain('2.0.0');
}

test('two replicas open a directory of 0.1 together', async () => {
  const store = await open('0.1-disk');
  const replicas = await Promise.all([store.serve(), store.serve()]);
  for (const larder of replicas) await expectWhole(larder, store);
  expect(replicas.map((larder) => larder.output()).join()).toContain('the store is upgraded');
});

test('two replicas with empty disks open a bucket of 0.1, whose seal and dates are in Redis', async () => {
  const [store, { url }] = await Promise.all([open('0.1-bucket'), startRedis()]);
  const serve = (url: string) => store.serve({ data: temporaryDirectory(), redis: { url } });
  await expect(serve(`redis://127.0.0.1:${await freePort()}`)).rejects.toThrow(
    'the seal of Larder 0.1 may be in Redis',
  );
  const client = await createClient({ url }).connect();
  await client.mSet(JSON.parse(readFileSync(join(store.root, 'redis.json'), 'utf8')));
  client.destroy();
  for (const larder of await Promise.all([serve(url), serve(url)])) await expectWhole(larder, store);
});

test('a store of 0.1 on which 0.2 has run has what both stored and pinned', async () => {
  const store = await open('0.1-then-0.2');
  const larder = await store.serve();
  await expectWhole(larder, store, [...PINS, 'registry.terraform.io/acme/later']);
  expect(await init({ door: 'host', larder, providers: ['acme/later'] })).toMatchObject({ exitCode: 0 });
});

test.for(['0.2-disk', '0.2-bucket'] as const)('%s opens with its CLI and its git mirror', async (name) => {
  const store = await open(name);
  const larder = await store.serve();
  await expectWhole(larder, store);
  expect((await larder.get(CLI_ARCHIVE)).status).toBe(200);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect(larder.output()).not.toContain('upgrading');
});

test.for(['0.3-disk', '0.3-bucket'] as const)('%s opens with its block, token and repository', async (name) => {
  const store = await open(name);
  rmSync(join(store.data, 'git'), { recursive: true }); // so that the bundle is read
  const larder = await store.serve();
  await expectWhole(larder, store);
  expect((await larder.get(CLI_ARCHIVE)).status).toBe(200);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect((await larder.admin('GET', '/blocks')).blocks).toMatchObject([BLOCK]);
  expect((await larder.get(`/${WIDGET}/1.2.0.json`)).status).toBe(410);
  expect(larder.output()).not.toContain('upgrading');

  // The token expires, so it is tried on the day of its creation.
  const text = (await store.files.readText('state/tokens.json')) ?? '';
  const copy = new MemoryFiles();
  await copy.writeText('state/tokens.json', text);
  const tokens = new IssuedTokens(openStore(copy));
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(JSON.parse(text)[0].createdAt));
  const sha256 = hash('sha256', readFileSync(join(store.root, 'token')));
  const [client, listed] = await Promise.all([tokens.get(sha256), tokens.list()]).finally(() => now.mockRestore());
  expect([client.name, listed]).toMatchObject([TOKEN_GRANT.name, [TOKEN_GRANT]]);
});

const SINCE_06 = ['0.6-disk', '0.6-bucket'] as const;
const SINCE_05 = ['0.5-disk', '0.5-bucket', ...SINCE_06] as const;
const SINCE_04 = ['0.4-disk', '0.4-bucket', ...SINCE_05] as const;

test.for(SINCE_04)('%s opens with its own modules, bindings and tools', async (name) => {
  const store = await open(name);
  rmSync(join(store.data, 'git'), { recursive: true }); // so that the bundle is read
  const clis = { 'get.opentofu.org': { key: join(store.root, 'key.asc') } };
  const larder = await store.serve({ ...OWN_AND_TOOLS, ...(name >= '0.6' && OWN_PROVIDER_SETTINGS), clis });
  await expectWhole(larder, store, PINS, ['first list']);
  await expectOwnAndTools(larder, store.root);
  expect((await larder.get(CLI_ARCHIVE)).status).toBe(200);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect((await larder.admin('GET', '/blocks')).blocks).toMatchObject([BLOCK]);
  expect((await larder.get(`/${WIDGET}/1.2.0.json`)).status).toBe(410);
  expect(await larder.command(['verify'])).toMatchObject({ exitCode: 0 });
  expect(larder.output()).not.toContain('upgrading');
  // This version is not stored, so only its binding tells of it.
  const rebound = await larder.command(['purge', '--rebind', '--dry-run', '*/platform/network/aws 1.1.0']);
  expect(rebound).toEqual({ exitCode: 0, output: expect.stringContaining('platform/network/aws 1.1.0') });

  // The tokens expire, so they are listed on the day of their creation.
  const text = (await store.files.readText('state/tokens.json')) ?? '';
  const copy = new MemoryFiles();
  await copy.writeText('state/tokens.json', text);
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(JSON.parse(text)[0].createdAt));
  const listed = await new IssuedTokens(openStore(copy)).list().finally(() => now.mockRestore());
  expect(listed.slice(-2)).toMatchObject([REFRESH_GRANT, TOKEN_GRANT]);
  expect(listed).toHaveLength({ '0.4': 2, '0.5': 3, '0.6': 4 }[name.slice(0, 3)]);
});

test.for(SINCE_05)('%s opens with its job tokens, roles, counts and notes on tools', async (name) => {
  const { root, config } = await open(name);
  const { createdAt, warm, job, revokedJob } = JSON.parse(readFileSync(join(root, 'secrets.json'), 'utf8'));
  // Tokens and counts expire, so Larder runs in this process, on the day of their creation.
  vi.useFakeTimers({ toFake: ['Date'], now: createdAt + 60_000, shouldAdvanceTime: true });
  atEnd(() => void vi.useRealTimers());
  const access = { ...OWN_AND_TOOLS.access, issuers: [ISSUER] };
  const larder = await startInProcess({ registry, config: { ...config, ...OWN_AND_TOOLS, access }, env: s3.env });

  expect((await larder.admin('GET', '/tokens')).tokens).toContainEqual(
    expect.objectContaining({ ...WARM_GRANT, lastUsedAt: expect.any(String) }),
  );
  expect(JSON.stringify(await larder.admin('GET', '/usage'))).toContain(WARM_GRANT.name);
  expect(JSON.stringify(await larder.admin('GET', '/overview'))).toContain('acme/widget');

  const whoami = async (token: string) =>
    (await larder.get('/admin/whoami', { headers: { authorization: `Bearer ${token}` } })).json();
  expect(await whoami(warm)).toMatchObject({ name: WARM_GRANT.name });
  expect(await whoami(job)).toMatchObject({ name: 'ci:acme/app' });
  expect(await whoami(revokedJob)).toMatchObject({ errors: ["the job's token has been revoked"] });
  await expectWithdrawnAndMoved(larder);
  expect(larder.output()).not.toMatch(/damaged|upgrading/);
});

test.for(SINCE_06)('%s opens with its own provider and the role publish', async (name) => {
  const { root, config } = await open(name);
  const { createdAt } = JSON.parse(readFileSync(join(root, 'secrets.json'), 'utf8'));
  // The token expires, so Larder runs on the day of its creation.
  vi.useFakeTimers({ toFake: ['Date'], now: createdAt + 60_000, shouldAdvanceTime: true });
  atEnd(() => void vi.useRealTimers());
  const settings = { ...config, ...OWN_AND_TOOLS, ...OWN_PROVIDER_SETTINGS };
  const larder = await startInProcess({ registry, config: settings, env: s3.env });
  await expectOwnProvider(larder, root);
  expect((await larder.admin('GET', '/tokens')).tokens).toContainEqual(expect.objectContaining(PUBLISH_GRANT));
});

test('the last use in 0.1 counts until the next one', async () => {
  const store = await open('0.1-disk');
  const used = new Date('2020-02-03T04:05:06Z');
  for (const path of [GADGET, PACKAGE]) utimesSync(join(store.data, 'last-use', path), used, used);
  await store.upgrade();
  const larder = await store.serve();
  const listUnused = async () => {
    const entries: { address: string; usedAt: string }[] = await larder.admin('GET', '/inventory');
    return entries
      .filter(({ usedAt }) => usedAt === used.toISOString())
      .map(({ address }) => address.split('/')[2])
      .sort();
  };
  expect(await listUnused()).toEqual(['gadget', 'net']);
  await larder.get(`/${GADGET}`);
  await expect.poll(listUnused).toEqual(['net']);
});

test('clients that trust the authority of 0.1 still trust the mirror', async () => {
  const store = await open('0.1-disk');
  const ca = readFileSync(join(store.data, 'tls/ca.pem'));
  const port = await freePort();
  await expect.poll(store.spawn({}, port).output, { timeout: 30_000 }).toContain('Larder is ready');
  const socket = connect({ host: '127.0.0.1', port, ca });
  await once(socket, 'secureConnect');
  expect(socket.authorized).toBe(true);
  socket.destroy();
});

test('kill -9 at ten moments loses nothing', async () => {
  const whole = await open('0.1-disk');
  const before = await readAll(whole.files);
  await whole.upgrade();
  const expected = await readAll(whole.files);
  const writes = Object.keys(expected).filter((path) => expected[path] !== before[path]).length;
  const moments = Array.from({ length: 10 }, (_, index) => 1 + Math.round((index * (writes - 1)) / 9));
  expect(new Set(moments).size).toBe(10);
  const preload = `--import=${new URL('kill-at-write.js', import.meta.url)}`;
  const interrupt = async (moment: number) => {
    const store = await open('0.1-disk');
    const { child, exited, output } = store.spawn({ NODE_OPTIONS: preload, KILL_AT_WRITE: `${moment}` });
    await exited;
    expect(child.signalCode, output()).toBe('SIGKILL');
    await store.upgrade();
    expect(await readAll(store.files), `write ${moment}`).toEqual(expected);
  };
  await Promise.all(moments.map(interrupt));
});

test('kill -9 loses nothing in a bucket', async () => {
  const [whole, store] = await Promise.all([open('0.1-bucket'), open('0.1-bucket')]);
  await whole.upgrade();
  for (const request of ['PUT .*release.json', 'DELETE .*zip', 'PUT .*format.json']) {
    const { child, exited, output } = store.spawn();
    s3.on(new RegExp(request), () => child.kill('SIGKILL'), 1);
    await exited;
    expect(child.signalCode, output()).toBe('SIGKILL');
  }
  await store.upgrade();
  const times = /^state\/last-use/;
  expect(await readAll(store.files, times)).toEqual(await readAll(whole.files, times));
});

test('a replica that starts later brings its seal to the bucket, unless that was changed since', async () => {
  const store = await open('0.1-bucket');
  const data = temporaryDirectory();
  const first = { files: store.files, local: new DiskFiles(data, data), data, scratch: data, redis: undefined };
  await upgradeStore(first, '1.2.3', logger);
  await store.upgrade();
  expect(await store.files.readText('state/seal.json')).toContain('"sealed":true');

  const unsealed = await open('0.1-disk');
  const old = { sealed: true, revision: 1, changedAt: '2020-01-01T00:00:00Z', by: 'admin' };
  await unsealed.files.writeText('seal.json', JSON.stringify(old));
  await unsealed.files.writeText('state/seal.json', '{"sealed":false}');
  await unsealed.upgrade();
  expect(await unsealed.files.readText('state/seal.json')).toBe('{"sealed":false}');
});

test.for(['0.1-disk', '0.1-bucket'] as const)('%s: a hash that was not recorded is computed', async (name) => {
  const { files, upgrade } = await open(name);
  const [h1] = JSON.parse((await files.readText(`${WIDGET}/1.0.0.json`)) ?? '').archives.linux_amd64.hashes;
  for (const record of [`${WIDGET}/1.0.0.json`, `${ARCHIVE}.json`]) await files.remove(record);
  await upgrade();
  expect(await files.readText(`${ARCHIVE}.h1`)).toBe(h1);
});

test.for(['0.1-disk', '0.1-then-0.2'] as const)('%s: damaged files are named and stay unverified', async (name) => {
  const { data, upgrade } = await open(name);
  writeFileSync(join(data, ARCHIVE), readFileSync(join(data, ARCHIVE)).reverse());
  truncateSync(join(data, PACKAGE), 30);
  const warn = vi.spyOn(logger, 'warn').mockClear();
  await upgrade();
  for (const path of [ARCHIVE, PACKAGE]) expect(JSON.stringify(warn.mock.calls)).toContain(path);
  const paths = [ARCHIVE, `${ARCHIVE}.h1`, PACKAGE, `${PACKAGE}.sha256`, `${GADGET}.h1`];
  expect(paths.filter((path) => existsSync(join(data, path)))).toEqual([ARCHIVE, PACKAGE, `${GADGET}.h1`]);
});

test('a damaged seal seals', async () => {
  const { data, files, upgrade } = await open('0.1-disk');
  rmSync(join(data, 'metadata'), { recursive: true });
  await files.writeText('seal.json', '{"sea');
  await upgrade();
  expect(await files.readText('state/seal.json')).toBe('{"sealed":true}');
});

test.for([
  [
    'state/format.json',
    '{"format":3,"release":"9.0.0"}',
    'format 3 of Larder 9.0.0, but Larder 1.2.3 reads formats up to 2',
  ],
  ['state/format.json', '', 'state/format.json in the store is damaged'],
  ['pins.json', '{"pins":[', 'pins.json in the store is damaged'],
  ['pins.json', '{"pins":["acme/widget"]}', '"acme/widget" is not a pattern'],
  ['metadata/metadata.mdb', 'short', 'metadata/metadata.mdb of Larder 0.1 cannot be read'],
] as const)('%s with %j stops the start', async ([path, text, message]) => {
  const { files, upgrade } = await open('0.1-disk');
  await files.writeText(path, text);
  await expect(upgrade()).rejects.toThrow(message);
});
