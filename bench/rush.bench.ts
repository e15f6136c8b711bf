import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type BuiltLarder, MAIN, startLarder } from '../test/support/larder.ts';
import { serveDirectory } from '../test/support/nginx.ts';
import { startRedis } from '../test/support/redis.ts';
import { startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { startS3 } from '../test/support/s3.ts';
import { earlierRelease } from './earlier.ts';
import { addRow, IS_SMALL, recordUnder, repeat, show } from './figures.ts';
import { load, pin } from './load.ts';
import { CACHED_DOCUMENTS, INITS, measureRush, type Outcome, type Server } from './rush.ts';

const UNCACHED_DOCUMENTS = 10;
const COLUMNS: Record<keyof Outcome, string> = {
  failedInits: `Failed \`init\`, of ${INITS}`,
  failedDocuments: `Failed documents, of ${CACHED_DOCUMENTS + UNCACHED_DOCUMENTS}`,
  refusedDownloads: 'Downloads with an error status',
  documentMs: 'Cached document, median ms',
  healthSeconds: 'Slowest `/healthz`, s',
  peakMegabytes: 'Peak memory, MB',
  overallRate: 'MB/s, whole run',
  steadyRate: 'MB/s, once connected',
};
recordUnder('Rush hour', ['Load', 'Server', ...Object.values(COLUMNS), 'The same against 0.6']);

const earlier = await earlierRelease();
const registry = await startRegistry();
const publish = (name: string, size = 0) => registry.provider(`acme/${name}`, { platforms: ['linux_amd64'], size });
const large = publish('large', IS_SMALL ? 5e6 : 150e6);
const small = publish('small', 1e6);
const archivePath = `/providers/${large}/${large.archive().name}`;
const smallPaths = ['index.json', '1.0.0.json', small.archive().name].map((file) => `/providers/${small}/${file}`);
const uncachedPaths = Array.from({ length: UNCACHED_DOCUMENTS }, (_, n) => `/providers/${publish(`n${n}`)}/1.0.0.json`);

interface Case {
  readonly clients: number;
  readonly hasHalfCore?: boolean;
  readonly isCold?: boolean;
  /** With a token, Larder also has Redis and a bucket. */
  readonly token?: string;
}

/** Starts a Larder that has cached the small provider, and the large one unless the case is cold. */
async function prepare(main: string, { isCold, token }: Case): Promise<BuiltLarder> {
  const s3 = token ? await startS3() : undefined;
  const config = s3 && {
    s3: s3.settings,
    redis: { url: (await startRedis()).url },
    access: { anonymous: 'none', tokens: [{ name: 'jobs', token }] },
  };
  const larder = await startLarder({ registry, main, config, env: s3?.env });
  const providers = (isCold ? [small] : [small, large]).map((provider) => `--provider=${provider}`);
  const { exitCode, output } = await larder.command(['warm', '--platform', 'linux_amd64', ...providers]);
  expect(exitCode, output).toBe(0);
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  for (const path of [...smallPaths, isCold ? `/providers/${large}/1.0.0.json` : archivePath])
    expect((await larder.get(path, { headers })).status).toBe(200);
  return larder;
}

/** Starts nginx with the responses of a Larder as files. */
async function copyToNginx(larder: BuiltLarder): Promise<Server> {
  const root = temporaryDirectory();
  for (const path of ['/healthz', archivePath, ...smallPaths, ...uncachedPaths]) {
    mkdirSync(join(root, path, '..'), { recursive: true });
    writeFileSync(join(root, path), (await larder.get(path)).body);
  }
  return serveDirectory(root);
}

const token = randomBytes(32).toString('base64url');

test.for<[string, Case]>([
  ['300 clients, half a core', { clients: 300, hasHalfCore: true }],
  ['1,000 clients, one core', { clients: 1_000 }],
  ['300 clients, half a core, not cached', { clients: 300, hasHalfCore: true, isCold: true }],
  ['1,000 clients, one core, not cached', { clients: 1_000, isCold: true }],
  ['1,000 clients, one core, with tokens, Redis and a bucket', { clients: 1_000, token }],
])('%s', async ([name, options]) => {
  const rush = { ...options, archivePath, provider: `${small}`, uncachedPaths };
  const before = await prepare(earlier, options);
  const baseline = await measureRush(before, rush);
  await before.kill();

  const larder = await prepare(MAIN, options);
  const countDownloads = (): number =>
    registry.requests.filter(({ path, status }) => path.endsWith(large.archive().name) && status === 200).length;
  const downloadsBefore = countDownloads();
  const outcomes: Record<string, Outcome> = { Larder: await measureRush(larder, rush), '0.6': baseline };
  expect.soft(countDownloads() - downloadsBefore).toBe(options.isCold ? 1 : 0);
  expect.soft(larder.output()).not.toMatch(/in trouble|Redis failed|metadata directory failed/);
  if (!options.isCold && !options.token) outcomes['nginx'] = await measureRush(await copyToNginx(larder), rush);

  for (const [server, outcome] of Object.entries(outcomes)) {
    const figures = Object.keys(COLUMNS).map((key) => outcome[key as keyof Outcome]);
    const ratio = outcome.steadyRate / baseline.steadyRate;
    addRow([server === 'Larder' ? name : '', server, ...[...figures, ratio].map((figure) => show([figure]))]);
  }
});

test('one client', async () => {
  const [larder, before] = [await prepare(MAIN, { clients: 1 }), await prepare(earlier, { clients: 1 })];
  const megabytesPerSecond = async ({ url, pid }: Server): Promise<number> => {
    pin(pid);
    return ((await load(url, [{ path: archivePath }], 1, 'MiB')) * 2 ** 20) / 1e6;
  };
  const round = async () => {
    const rate = await megabytesPerSecond(larder);
    return { rate, ratio: rate / (await megabytesPerSecond(before)) };
  };
  const { rate, ratio } = await repeat(7, round, { warmsUp: true });
  const unmeasured = Object.keys(COLUMNS).slice(0, -1).fill('');
  addRow(['One client, one core, 7 rounds', 'Larder', ...unmeasured, show(rate), show(ratio)]);
});
