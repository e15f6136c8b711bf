import dns from 'node:dns/promises';
import { cpSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { beforeAll, expect, inject, vi } from 'vitest';
import { TIMING } from '../../src/common/timing.ts';
import { GitRepositories } from './git-host.ts';
import type { Larder, LarderOptions } from './larder.ts';
import { cutAfter, type Handler, type Match, type Registry, startRegistry, status, wrongBit } from './registry.ts';
import { atEnd, freePort } from './resources.ts';
import { zip } from './zip.ts';

/**
 * What clients get while upstreams have a fault. `ok` is the right answer, `old` the same with the warning that it may be
 * outdated, `none` a version without archives, and a number is the status of an error that names the upstream. `cut` is a
 * download that breaks off. `wait` is one that still waits for its host, because downloads may take minutes.
 */
const PROMISES = `
                    provider mirror     provider registry          module registry      OCI          CLI               git
                    list  version  zip  list  download  sums  zip  list  download  tar  list  index  list  sums  zip   refs
nothing is known
  most faults       502   502      502  502   502       502   502  502   502       502  502   502    502   502   502   502
  silence, dribble  502   502      502  502   502       502   502  502   502       502  502   502    502   502   502   wait
  404               404   none     404  404   404       404   404  404   404       404  404   404    502   502   502   404
  404 everywhere    502   502      502  502   502       502   502  502   502       502  502   502    502   502   502   404
  wrong, short      ok    502      502  ok    502       502   502  ok    ok        502  ok    502    ok    502   502   502
old answers are known
  most faults       old   old      502  old   old       ok    502  old   ok        ok   old   ok     old   ok    502   502
  refused           old   old      502  old   old       ok    502  old   ok        502  old   ok     old   ok    502   502
  silence, dribble  old   old      502  old   old       ok    502  old   ok        ok   old   ok     old   ok    wait  wait
  404               404   old      404  404   old       ok    404  404   ok        ok   404   404    old   ok    502   404
  404 everywhere    old   old      502  old   old       ok    502  old   ok        ok   old   ok     old   ok    502   404
  cut off           old   old      502  old   old       ok    502  old   ok        ok   old   ok     old   ok    cut   502
  wrong, short      ok    old      502  ok    old       ok    502  ok    ok        502  ok    ok     ok    ok    cut   502
files are stored
  most faults       old   old      ok   old   old       ok    ok   old   ok        ok   old   ok     old   ok    ok    ok
  wrong, short      ok    old      ok   ok    old       ok    ok   ok    ok        ok   ok    ok     ok    ok    ok    ok
`;

const FAULTS: Record<string, Handler> = {
  'no address': () => {}, // Larder does not get here
  refused: () => {}, // nor here
  reset: (req) => req.socket.destroy(),
  'cut off': cutAfter(20),
  silence: () => {},
  dribble: (_req, _res, next) =>
    next(async function* (body) {
      for (const byte of body) yield await delay(500, Buffer.of(byte));
    }),
  401: status(401),
  403: status(403),
  404: status(404),
  '404 everywhere': status(404), // from a load balancer, say
  429: status(429), // for Retry-After, see providers.test.ts
  500: status(500),
  503: status(503),
  'login page': (_req, res) => res.setHeader('content-type', 'text/html').end('<h1>Sign in</h1>'),
  maintenance: (_req, res) => res.end('{"message":"We are back soon"}'),
  'redirect loop': (req, res) => res.writeHead(302, { location: req.url }).end(),
  wrong: wrongBit,
  short: (_req, _res, next) =>
    next((body, res) => {
      res.setHeader('content-length', body.length - 30);
      return [body.subarray(0, -30)];
    }),
};

const HOST = 'registry.example.test';

/** Returns the requests that fail. Only `wrong` and `short` hit the file host; `404` spares discovery. */
function partOf(fault: string): Match {
  if (fault === 'wrong' || fault === 'short') return / files\.|SHA256SUMS|\.zip|POST/;
  return new RegExp(` ${HOST}/${fault === '404' ? '(?!.well-known)' : ''}`);
}

/** Begins a fault that keeps Larder from connecting. Returns the environment variables for Larder. */
async function preventConnections(fault: string): Promise<Record<string, string>> {
  if (fault === 'refused') {
    const stopped = await startRegistry();
    await stopped.stop();
    return { HTTPS_PROXY: stopped.proxy };
  }
  if (fault !== 'no address') return {};
  const { lookup } = dns;
  const notFound = Object.assign(new Error(`getaddrinfo ENOTFOUND ${HOST}`), { code: 'ENOTFOUND' });
  const stub = vi.spyOn(dns, 'lookup');
  stub.mockImplementation((name, options) => (name === HOST ? Promise.reject(notFound) : lookup(name, options)));
  syncBuiltinESMExports();
  atEnd(() => {
    stub.mockRestore();
    syncBuiltinESMExports();
  });
  return { NO_PROXY: HOST };
}

// Both faults make clients wait for deadlines, so they happen at the same time, each at its own registry.
export const SLOW_FAULTS = ['silence', 'dribble'];
/** `npm test` runs these in its own process: at least one for each row of the table. The built program gets the others. */
export const TYPICAL_FAULTS = [
  'refused',
  'cut off',
  '404',
  '404 everywhere',
  '503',
  'maintenance',
  'wrong',
  'no address',
];
export const OTHER_FAULTS = Object.keys(FAULTS).filter((fault) => ![...SLOW_FAULTS, ...TYPICAL_FAULTS].includes(fault));

const ca = join(inject('identity'), 'ca.pem');
const publisher = { url: `https://${HOST}`, ca, key: join(ca, '../key.asc') };
export const config = {
  tls: { mode: 'off', cert: undefined, key: undefined },
  publicUrl: 'https://larder.example.test',
  clis: { 'releases.hashicorp.com': publisher, 'get.opentofu.org': publisher },
  git: { [HOST]: { ca, serve: ['*'] } },
  freshness: { discovery: '0s', versions: '0s', packages: '0s' },
};

interface Door {
  readonly path: string;
  /** Is in the right answer. */
  readonly content: string | Buffer;
}

/** Publishes a provider and a module. Returns what clients ask for, in the order of the table. */
export function publish(registry: Registry, namespace: string): Door[] {
  const { name, bytes, sha256 } = registry.provider(`${HOST}/${namespace}/demo`).archive();
  const text = `of ${HOST}`.repeat(20);
  const location = registry.serve(`https://files.example.test/${HOST}/${namespace}.zip`, zip({ 'main.tf': text }));
  registry.module(`${HOST}/${namespace}/demo/aws`, { '1.0.0': location });
  const mirror = `/providers/${HOST}/${namespace}/demo`;
  const provider = `/registry/${HOST}/v1/providers/${namespace}/demo`;
  const module = `/registry/${HOST}/v1/modules/${namespace}/demo/aws`;
  return [
    { path: `${mirror}/index.json`, content: '{"1.0.0":{}}' },
    { path: `${mirror}/1.0.0.json`, content: `zh:${sha256}` },
    { path: `${mirror}/${name}`, content: bytes },
    { path: `${provider}/versions`, content: '"version":"1.0.0"' },
    { path: `${provider}/1.0.0/download/linux/amd64`, content: sha256 },
    { path: `${provider}/1.0.0/SHA256SUMS`, content: sha256 },
    { path: `${provider}/1.0.0/${name}`, content: bytes },
    { path: `${module}/versions`, content: '"version":"1.0.0"' },
    { path: `${module}/1.0.0/download`, content: '/package.tar.gz' },
    { path: `${module}/1.0.0/package.tar.gz`, content: text },
    { path: `/v2${mirror}/tags/list`, content: '["1.0.0"]' },
    { path: `/v2${mirror}/manifests/1.0.0`, content: '"architecture":"amd64","os":"linux"' },
  ];
}

interface Waits {
  /** Replaces the default of `limits.metadataDeadline`, which is 8 s. */
  readonly deadlineMs?: number;
  /**
   * For a test that is about what clients get and not about when. They wait longer than the CLIs do, and Larder waits
   * longer for an upstream before it serves a stale value.
   */
  readonly isPatient?: boolean;
}

const isFile = ({ path }: Door) => /(?:zip|gz|pack)$/.test(path);

/** The CLIs wait 10 s for a document. Git waits for as long as it takes, so a busy machine may delay its answer. */
function patienceMs(door: Door, promised: string, { deadlineMs = 8_000, isPatient }: Waits): number {
  if (promised === 'wait') return deadlineMs * 1.75;
  if (isPatient || door.path.startsWith('/git/')) return 60_000;
  return isFile(door) ? 18_000 : 10_000;
}

/**
 * Resolves when Larder has had this long for a request that was just sent. A busy machine takes seconds to deliver dozens
 * of requests and their responses. That time does not count: a health check queues behind them at each end of the wait.
 */
async function outwait(larder: Larder, ms: number, signal: AbortSignal): Promise<string> {
  await larder.get('/healthz');
  await delay(ms, undefined, { signal });
  await larder.get('/healthz');
  return 'wait';
}

/** Returns the answer in the words of the table. A registry without a fault may be slow, so `ok` may have a warning. */
async function ask(larder: Larder, door: Door, promised = 'ok', waits: Waits = {}): Promise<string> {
  const asking = larder.get(door.path).catch(({ message }) => (message === 'aborted' ? 'cut' : `${message}`));
  const ms = patienceMs(door, promised, waits);
  const ended = new AbortController();
  const { signal } = ended;
  const isDeadline = promised !== 'wait' && !waits.isPatient;
  const waiting = isDeadline ? outwait(larder, ms, signal) : delay(ms, 'wait', { signal });
  const answer = await Promise.race([asking, waiting]).finally(() => ended.abort());
  if (typeof answer === 'string') return answer;
  const { status, headers, body } = answer;
  const culprit = status === 500 ? /storage failed/ : /(?:registry|files)\.example\.test|hashicorp\.com|opentofu\.org/;
  if (status >= 300) return culprit.test(`${body}`) ? `${status}` : `${body}`;
  if (`${body}` === '{"archives":{}}') return 'none';
  const text = headers['content-type'] === 'application/gzip' ? gunzipSync(body) : body;
  if (!text.includes(door.content) && !headers['x-terraform-get']?.includes(`${door.content}`)) return `wrong: ${body}`;
  return headers.warning && promised !== 'ok' ? 'old' : 'ok';
}

export function askEach(larder: Larder, doors: Door[], promised: string[] = [], waits?: Waits): Promise<string[]> {
  return Promise.all(doors.map((door, cell) => ask(larder, door, promised[cell], waits)));
}

/** Publishes everything and fills a store, for the tests of one file. @param create makes a Larder without starting it */
export async function prepareFaults(create: (port: number, options: LarderOptions) => Larder) {
  const registries = await Promise.all(SLOW_FAULTS.map(() => startRegistry()));
  const [registry] = registries;
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  for (const each of registries) each.on('.git/', repositories.serve);

  /** Also publishes a CLI and a repository, and all of it at each registry. */
  async function publishAll(namespace: string, cli: 'terraform' | 'tofu', version: string): Promise<Door[]> {
    const [files] = await Promise.all(registries.map((each) => each.cli(cli, ['1.0.0', '2.0.0'], HOST)));
    const [doors] = registries.map((each) => publish(each, namespace));
    const names = [`${cli}_${version}_SHA256SUMS`, `${cli}_${version}_linux_amd64.zip`];
    const commit = repositories.commit(`${namespace}/demo.git`, { 'main.tf': namespace });
    return [
      ...doors,
      { path: `/${cli}/index.json`, content: version },
      ...names.map((name) => ({ path: `/${cli}/${version}/${name}`, content: files.get(name) ?? name })),
      { path: `/git/${HOST}/${namespace}/demo.git/info/refs?service=git-upload-pack`, content: commit },
    ];
  }

  /** The protocols for each part of the table. */
  let unknown: Door[], known: Door[], stored: Door[];
  /** A store in that state. */
  let data: string;

  beforeAll(async () => {
    unknown = await publishAll('unknown', 'tofu', '1.0.0');
    known = await publishAll('known', 'terraform', '2.0.0');
    stored = await publishAll('stored', 'terraform', '1.0.0');
    const larder = create(await freePort(), { registry, config });
    await larder.start();
    await askEach(larder, stored);
    await larder.stored(4);
    await larder.stop();
    rmSync(join(larder.data, 'metadata'), { recursive: true });
    await larder.start();
    await Promise.all(known.map((door) => isFile(door) || larder.get(door.path)));
    await larder.stop();
    data = larder.data;
  });

  /** Starts a mirror on a copy of that store. */
  async function startOnCopy(larder: Larder): Promise<void> {
    cpSync(data, larder.data, { recursive: true });
    await larder.start();
  }

  async function expectPromised(fault: string, registry = registries[0], waits: Waits = {}): Promise<void> {
    const limits = waits.deadlineMs && { metadataDeadline: `${waits.deadlineMs}ms` };
    const env = await preventConnections(fault);
    const timing = { slowMs: waits.isPatient ? 7_000 : TIMING.slowMs };
    const larder = create(await freePort(), { registry, config: { ...config, limits }, env, timing });
    await startOnCopy(larder);
    const repair = registry.on(partOf(fault), FAULTS[fault]);
    const [, ...tables] = PROMISES.trimEnd().split(/\n(?=\w)/);
    const checks = [unknown, known, stored].map(async (doors, index) => {
      const [state, ...rows] = tables[index]?.split('\n').map((line) => line.trim().split(/ {2,}/)) ?? [];
      const [, ...promised] = rows.find(([faults]) => faults?.split(', ').includes(fault)) ?? rows[0] ?? [];
      const results = await askEach(larder, doors, promised, waits);
      expect.soft(results.join(' '), `${fault}, ${state}`).toBe(promised.join(' '));
    });
    await Promise.all(checks);
    const elsewhere = { path: `/providers/${registry.provider('acme/healthy')}/index.json`, content: '1.0.0' };
    if (fault !== 'refused') expect(await ask(larder, elsewhere), 'another registry').toBe('ok');

    if (fault !== 'maintenance' && fault !== 'wrong') return; // these answers have status 200, and must not be cached
    repair();
    expect(new Set(await Promise.all(unknown.map((door) => ask(larder, door, 'new', waits))))).toEqual(new Set(['ok']));
  }

  return { registries, expectPromised, startOnCopy, doors: () => ({ unknown, stored }) };
}
