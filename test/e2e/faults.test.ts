import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { expect, inject, vi } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { Larder, startLarder } from '../support/larder.ts';
import { cutAfter, type Handler, type Match, startRegistry, status, wrongBit } from '../support/registry.ts';
import { atEnd, freePort, testWith } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const test = testWith('gpg', 'git');

/**
 * What clients get while a registry has a fault. `ok` is the right answer, `old` the same with the warning that it may be
 * outdated, `none` a version without archives, and a number is the status of an error that names the registry.
 */
const PROMISES = `
                    provider mirror          provider registry                  module registry              OCI
                    index  version  archive  versions  download  sums  archive  versions  download  package  tags  index
nothing is known
  any fault         502    502      502      502       502       502   502      502       502       502      502   502
  404               404    none     404      404       404       404   404      404       404       404      404   404
  429               503    503      503      503       503       503   503      503       503       503      503   503
  wrong files       ok     502      502      ok        502       502   502      ok        ok        502      ok    502
  short files       ok     502      502      ok        502       502   502      ok        ok        502      ok    502
old answers are known
  any fault         old    old      502      old       old       ok    502      old       ok        ok       old   ok
  404               404    old      404      404       old       ok    404      404       ok        ok       404   404
  wrong files       ok     old      502      ok        old       ok    502      ok        ok        502      ok    ok
  short files       ok     old      502      ok        old       ok    502      ok        ok        502      ok    ok
only files are stored
  any fault         old    old      ok       old       old       ok    ok       old       ok        ok       old   ok
  wrong files       ok     old      ok       ok        old       ok    ok       ok        ok        ok       ok    ok
  short files       ok     old      ok       ok        old       ok    ok       ok        ok        ok       ok    ok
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
  429: status(429, { 'retry-after': '60' }),
  500: status(500),
  503: status(503),
  'login page': (_req, res) => res.setHeader('content-type', 'text/html').end('<h1>Sign in</h1>'),
  maintenance: (_req, res) => res.end('{"message":"We are back soon"}'),
  'redirect loop': (req, res) => res.writeHead(302, { location: req.url }).end(),
  'wrong files': wrongBit,
  'short files': (_req, _res, next) =>
    next((body, res) => {
      res.setHeader('content-length', body.length - 30);
      return [body.subarray(0, -30)];
    }),
};
const faults = Object.keys(FAULTS);

/** Each fault has a registry of its own. */
const hostOf = (fault: string) => (fault === 'refused' ? 'localhost:9' : `${fault.replaceAll(' ', '-')}.example.test`);

/** Returns what has the fault: the whole registry, its API, or the files that it refers to. */
function partOf(fault: string): Match {
  if (fault.endsWith('files')) return `files.example.test/${hostOf(fault)}`;
  return ` ${hostOf(fault)}/${fault === '404' ? 'v1' : ''}`;
}

const registry = await startRegistry();
const ca = join(inject('identity'), 'ca.pem');
const hosts = Object.fromEntries(faults.map((fault) => [hostOf(fault), { ca, privateNetwork: fault === 'refused' }]));
const config = {
  tls: { mode: 'off', cert: undefined, key: undefined },
  publicUrl: 'https://larder.example.test',
  upstreams: { hosts },
  freshness: { discovery: '0s', versions: '0s', packages: '0s' },
};

interface Door {
  readonly path: string;
  /** Is in the right answer. */
  readonly content: string | Buffer;
  /** What errors name, unless it is the host in the path. */
  readonly culprit?: string;
}

/** Publishes a provider and a module. Returns what clients ask for, in the order of the table. */
function publish(host: string, namespace: string): Door[] {
  const { name, bytes, sha256 } = registry.provider(`${host}/${namespace}/demo`).archive();
  const text = `of ${host}`.repeat(20);
  const location = registry.serve(`https://files.example.test/${host}/${namespace}.zip`, zip({ 'main.tf': text }));
  registry.module(`${host}/${namespace}/demo/aws`, { '1.0.0': location });
  const mirror = `/providers/${host}/${namespace}/demo`;
  const provider = `/registry/${host}/v1/providers/${namespace}/demo`;
  const module = `/registry/${host}/v1/modules/${namespace}/demo/aws`;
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

/** Keeps the mirror from repeating its answer of the last second. */
const UNCACHED = { headers: { 'if-none-match': '"other"' } };

const isFile = ({ path }: Door) => /\.(?:zip|gz)$/.test(path);

/** Returns the answer in the words of the table. A registry without a fault may be slow, so `ok` may have a warning. */
async function ask(larder: Larder, door: Door, promised = 'ok'): Promise<string> {
  const start = performance.now();
  const { status, headers, body } = await larder.get(door.path, UNCACHED);
  const ms = performance.now() - start;
  if (ms > 10_000 && !isFile(door)) return `after ${ms} ms`; // clients have given up
  const culprit = status === 500 ? 'storage failed' : (door.culprit ?? /[^/]+[.:][^/]+/.exec(door.path)?.[0] ?? '');
  if (status >= 300) return `${body}`.includes(culprit) ? `${status}` : `${body}`;
  if (`${body}` === '{"archives":{}}') return 'none';
  const text = headers['content-type'] === 'application/gzip' ? gunzipSync(body) : body;
  if (!text.includes(door.content) && !headers['x-terraform-get']?.includes(`${door.content}`)) return `wrong: ${body}`;
  return headers.warning && promised !== 'ok' ? 'old' : 'ok';
}

function askEach(larder: Larder, doors: Door[], promised: string[] = []): Promise<string[]> {
  return Promise.all(doors.map((door, cell) => ask(larder, door, promised[cell])));
}

test('whatever fault a registry has, clients get what is promised', { timeout: 60_000 }, async () => {
  const publishAll = (namespace: string) => faults.map((fault) => publish(hostOf(fault), namespace));
  const [unknown, known, stored] = [publishAll('unknown'), publishAll('known'), publishAll('stored')];
  const before = await startLarder({ registry, config });
  await Promise.all(stored.flat().map((door) => isFile(door) && before.get(door.path)));
  rmSync(join(before.data, 'metadata'), { recursive: true });
  await Promise.all(known.flat().map((door) => isFile(door) || before.get(door.path)));
  await before.stop();

  const repairs = Object.entries(FAULTS).map(([fault, handler]) => registry.on(partOf(fault), handler));
  const env = { NO_PROXY: `${hostOf('no address')},localhost` };
  const larder = await startLarder({ registry, config: { ...config, data: before.data }, env });
  const [, ...tables] = PROMISES.split(/\n(?=\w)/);
  const check = (fault: string) =>
    [unknown, known, stored].map(async (doorsOf, index) => {
      const [state, ...lines] = tables[index]?.split('\n') ?? [];
      const promises = new Map(lines.map((line) => [line.slice(0, 20).trim(), line.slice(20).split(/ +/)]));
      const promised = promises.get(fault) ?? promises.get('any fault') ?? [];
      const given = await askEach(larder, doorsOf[faults.indexOf(fault)] ?? [], promised);
      expect.soft(given, `${fault}, ${state}`).toEqual(promised);
    });
  // These answers depend on deadlines, so they do not share the processor with all the others.
  const timed = ['404', 'silence', 'dribble'];
  await Promise.all(faults.filter((fault) => !timed.includes(fault)).flatMap(check));
  await Promise.all(timed.flatMap(check));

  for (const repair of repairs) repair();
  const doors = unknown[faults.indexOf('maintenance')] ?? [];
  expect(new Set(await Promise.all(doors.map((door) => ask(larder, door, 'new'))))).toEqual(new Set(['ok']));
});

/** The same for a CLI, whose publisher is one host. So the faults come in turn, and only those that answer at once. */
const FURTHER_PROMISES = `
                    nothing is known     all is stored
                    sums  archive  git   list  sums  archive  git
  403               502   502      502   old   ok    ok       ok
  404               404   404      404   old   ok    ok       ok
  500               502   502      502   old   ok    ok       ok
  login page        502   502      502   old   ok    ok       ok
  redirect loop     502   502      502   old   ok    ok       ok
`;

test('the publisher of a CLI and a git host may have faults, too', async () => {
  const files = await registry.cli('terraform', ['1.0.0', '2.0.0']);
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(' github.com/', repositories.serve);
  const doorsOf = (version: string): Door[] => [
    ...[`terraform_${version}_SHA256SUMS`, `terraform_${version}_linux_amd64.zip`].map((name) => {
      return { path: `/terraform/${version}/${name}`, content: files.get(name) ?? name, culprit: 'hashicorp.com' };
    }),
    {
      path: `/git/github.com/acme/${version}.git/info/refs?service=git-upload-pack`,
      content: repositories.commit(`acme/${version}.git`, { 'main.tf': version }),
    },
  ];
  const stored = [{ path: '/terraform/index.json', content: '2.0.0' }, ...doorsOf('1.0.0')];
  const doors = [...doorsOf('2.0.0'), ...stored];
  const clis = { 'releases.hashicorp.com': { ca, key: join(ca, '../key.asc') } };
  const freshness = { ...config.freshness, absent: '0s' };
  const larder = await startLarder({ registry, config: { ...config, freshness, clis, git: { 'github.com': { ca } } } });
  await askEach(larder, stored);
  await larder.stored(1);
  for (const line of FURTHER_PROMISES.split('\n').slice(3, -1)) {
    const [fault = '', ...promised] = line.trim().split(/ {2,}/);
    const repair = registry.on('.com/', FAULTS[fault] as Handler);
    expect.soft(await askEach(larder, doors, promised), fault).toEqual(promised);
    repair();
  }
  expect(new Set(await askEach(larder, doors))).toEqual(new Set(['ok']));
});

/** What clients get of something new while the disk has a fault, in the order of the first table. */
const DISK_PROMISES = {
  full: '       ok ok 500   ok ok ok 500   ok ok 500   ok ok',
  'read-only': 'ok ok 500   ok ok ok 500   ok ok 500   ok ok',
};

test.for(Object.entries(DISK_PROMISES))('a %s disk harms nothing', async ([fault, row], { skip }) => {
  const larder = new Larder(await freePort(), { registry, config: { ...config, limits: { downloads: 1 } } });
  const mount = (options: string) => execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', larder.data]);
  mkdirSync(larder.data);
  try {
    mount('size=4m');
  } catch {
    skip('this user may not mount a small disk');
  }
  atEnd(() => execFileSync('umount', ['--lazy', larder.data]));
  await larder.start();
  const [stored, unknown] = [publish('503.example.test', 'early'), publish('503.example.test', 'late')];
  await askEach(larder, stored);
  await larder.stored(2);
  const large = registry.provider('acme/large', { size: 8_000_000 });
  const { name, bytes: content } = large.archive();
  const path = `/providers/${large}/${name}`;
  await expect(larder.get(path)).rejects.toThrow();
  await expect.poll(() => readdirSync(join(larder.data, 'partial'))).toEqual([]);

  if (fault === 'read-only') await vi.waitFor(() => mount('remount,ro'), 10_000); // not while a file is written
  expect(() => writeFileSync(join(larder.data, 'ballast'), content)).toThrow();
  expect(await askEach(larder, unknown)).toEqual(row.trim().split(/ +/));
  expect(new Set(await askEach(larder, stored))).toEqual(new Set(['ok']));
  mount('remount,rw,size=64m');
  expect(new Set(await askEach(larder, [...unknown, { path, content }]))).toEqual(new Set(['ok']));
});

test('what is missing or damaged in the store is fetched again', async () => {
  const larder = await startLarder({ registry, config });
  const remove = ['.release.json', '.zip', '.zip.h1', 'aws/1.0.0.json', '.gz', '.gz.sha256'];
  const damage = ['.release.json', '.zip.h1', 'aws/1.0.0.json', '.gz.sha256']; // `larder verify` finds damaged archives
  const harms = [
    ...remove.map((name) => ({ name, harm: rmSync })),
    ...damage.map((name) => ({ name, harm: (file: string) => writeFileSync(file, '') })),
  ];
  const doors = harms.map((_, index) => publish('503.example.test', `harm${index}`));
  const askAll = () => Promise.all(doors.flat().map((door) => ask(larder, door)));
  await askAll();
  await larder.stored(2 * harms.length);
  const files = readdirSync(larder.data, { recursive: true, encoding: 'utf8' });
  for (const [index, { name, harm }] of harms.entries()) {
    const file = files.find((path) => path.includes(`harm${index}/`) && path.endsWith(name));
    harm(join(larder.data, `${file}`));
  }
  expect(new Set(await askAll())).toEqual(new Set(['ok']));
});
