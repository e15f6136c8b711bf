import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { Agent } from 'node:https';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { GitHub, toolSettings } from '../support/github.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { cutAfter, type Handler, startRegistry, status, wrongBit } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';
import { type Fault as BucketFault, s3Error, startS3, unreachable } from '../support/s3.ts';
import { zip } from '../support/zip.ts';

/**
 * `npm run soak -- --minutes 30`; `--seed` repeats a run as far as possible; `--disk` uses no bucket; `--pause` is the
 * longest pause of a client between two requests, in seconds.
 */
const { minutes, pause, seed, disk } = parseArgs({
  args: process.env['SOAK']?.split(' ').filter(Boolean) ?? [],
  options: {
    disk: { type: 'boolean' },
    minutes: { type: 'string', default: '30' },
    pause: { type: 'string', default: '4' },
    seed: { type: 'string', default: `${Date.now()}` },
  },
}).values;
if (!/^[1-9]\d*$/.test(pause)) throw new Error(`--pause needs a whole number of seconds, such as 8, not "${pause}"`);
const PAUSE_MS = Number(pause) * 1_000;

/** Of each minute; then nobody asks for anything, and the mirror is measured. */
const [FAULTS_MS, CALM_MS] = [25_000, 29_000];
/** How long a fault of the registry explains errors after its end. */
const SETTLE_MS = 10_000;
const VERSIONS = ['1.0.0', '1.1.0'];
/** Is published, too, and no fault may let it through. */
const BLOCKED = '1.2.0';
const PLATFORMS = ['linux_amd64', 'darwin_arm64'];
const registry = await startRegistry();
const redis = await startRedis();
const s3 = disk ? undefined : await startS3();
const tokens = Array.from({ length: 20 }, (_, index) => ({ name: `team-${index}`, token: `secret-of-team-${index}` }));
const config = {
  ...(s3 && { s3: { ...s3.settings, cache: '30MB' } }), // a third of all, so that copies come and go
  access: { anonymous: 'none', tokens },
  redis: { url: redis.url },
  tools: toolSettings(['acme/*']),
  git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } },
  modules: {
    hostname: 'larder.example.test',
    namespaces: { own: { repository: 'git.example.test/own/terraform-{system}-{name}.git' } },
  },
  freshness: { discovery: '5s', versions: '5s', packages: '5s' },
};
const collect = 'gc();let{heapUsed,external}=process.memoryUsage();console.log(`live`,heapUsed+external)';
/**
 * Lowers the priority of a replica. Real upstreams have processors of their own, but here this process plays them. If it
 * had to compete with the replicas, it would take seconds to accept a connection, even without a fault.
 */
const LOW_PRIORITY = "--import=data:text/javascript,process.getBuiltinModule('os').setPriority(10)";
const measured = `--expose-gc --import=data:text/javascript,process.on('SIGUSR2',()=>{${collect}})`;
const NODE_OPTIONS = `${LOW_PRIORITY} ${measured}`;
/** Runs all the time, and is measured. */
const steady = await startLarder({ registry, config, env: { ...s3?.env, NODE_OPTIONS } });
/** Shares its store, and is restarted and killed. */
const restarted = await startLarder({
  registry,
  config: { ...config, ...(disk && { data: steady.data }) },
  env: { ...s3?.env, NODE_OPTIONS: LOW_PRIORITY },
});

const providers = Array.from({ length: 30 }, (_, index) =>
  registry.provider(`acme/p${index}`, {
    versions: [...VERSIONS, BLOCKED],
    platforms: PLATFORMS,
    size: index % 10 ? 2e5 : 5e6,
  }),
);
const modules = Array.from({ length: 10 }, (_, index) => {
  const content = randomBytes(50_000);
  const url = registry.serve(`https://files.example.test/m${index}.zip`, zip({ 'main.tf': content }));
  return { path: registry.module(`acme/m${index}/aws`, { '1.0.0': url }).replace('/', '/v1/modules/'), content };
});
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
const own = {
  path: 'larder.example.test/v1/modules/own/net/aws',
  content: Buffer.from(randomBytes(50_000).toString('hex')),
};
repositories.commit('own/terraform-aws-net.git', { 'data.txt': `${own.content}` }, 'v1.0.0');
modules.push(own);
const TOOL = 'github.com/acme/tool';
const program = randomBytes(2e5);
await new GitHub(registry).release('acme/tool', 'v1.0.0', { tool_linux_amd64: program }, { checksums: 'SHA256SUMS' });
const counts = { right: 0, explained: 0 };
const problems: string[] = [];
/** Measures stalls of this process, which also runs the registry. */
const stalls = monitorEventLoopDelay();
stalls.enable();
/** A handshake for each request would leave this process too little time to answer as the registry. */
const agent = new Agent({ keepAlive: true });
/** Until when errors are explained, by `performance.now()`: all of them, those of `restarted`, and those of operators. */
const explainedUntil = { registry: 0, restarted: 0, store: 0 };

/** Notes whether a request is answered rightly and in time, or fails for a reason. */
async function check(larder: Larder, path: string, isRight: (path: string) => Promise<unknown>): Promise<void> {
  const startedAt = performance.now();
  const outcome = await isRight(path).then(Boolean, (error: Error) => error.message);
  const ms = Math.round(performance.now() - startedAt);
  const isOfOperator = !/^\/(?:providers|registry|tools)\//.test(path);
  // Only the store knows which commit a version of an own module is bound to, so git cannot stand in for it.
  const needsStore = isOfOperator || disk || path.includes(own.path);
  const until = Math.max(
    explainedUntil.registry,
    needsStore ? explainedUntil.store : 0,
    larder === restarted ? explainedUntil.restarted : 0,
  );
  const ofOutages = /\b5\d\d {|ECONN|EPIPE|aborted|hang up|disconnected|^only stored versions/;
  const isExplained = startedAt < until && ofOutages.test(`${outcome}`);
  const isLate = path.endsWith('.json') && ms > 15_000; // clients wait for 10 s, but this process may be slow itself
  if (!isLate && (outcome === true || isExplained)) counts[isExplained ? 'explained' : 'right'] += 1;
  else {
    const evidence = [
      `${new Date().toISOString()} ${larder === steady ? 'steady' : 'restarted'} ${path} after ${ms} ms: ${outcome}`,
      `asked ${Math.round(startedAt - until + SETTLE_MS)} ms after the last fault`,
      `the longest stall of the registry in this minute: ${Math.round(stalls.max / 1e6)} ms`,
      problems.length < 3 ? larder.output().slice(-5_000) : '',
    ];
    problems.push(evidence.join('\n'));
  }
}

/** Returns a function for numbers below a limit, which are the same for the same seed and name. */
function createRandom(name: string) {
  let count = 0;
  return (below: number) => createHash('sha256').update(`${seed} ${name} ${count++}`).digest().readUInt32LE() % below;
}
const pick = <T>(random: typeof faults, values: readonly T[]) => values[random(values.length)] as T;
const faults = createRandom('faults');

/** Does one of the things that clients and, less often, operators do. */
async function work(random: typeof faults): Promise<void> {
  const larder = pick(random, [steady, restarted]);
  const provider = pick(random, providers);
  const [version, module] = [pick(random, VERSIONS), pick(random, modules)];
  const { name, bytes } = provider.archive(version, pick(random, PLATFORMS));
  const start = random(bytes.length);
  const authorization = `Bearer ${pick(random, tokens).token}`;
  const get = async (path: string, headers = {}) => {
    const login = path.startsWith('/get/') ? {} : { authorization }; // clients follow links without their token
    const answer = await larder.get(path, { headers: { ...login, ...headers }, agent });
    if (answer.status >= 500) throw new Error(`${answer.status} ${answer.body}`);
    return answer;
  };
  const ofClients = {
    [`/providers/${provider}/index.json`]: async (path: string) => {
      const answer = await get(path);
      const listed = Object.keys(answer.json().versions).sort();
      if (`${listed}` === `${VERSIONS}`) return true;
      // In an outage, a replica that has lost the list with Redis offers what is stored, and says so.
      const isPart = answer.headers.warning && listed.length > 0 && listed.every((each) => VERSIONS.includes(each));
      throw new Error(isPart ? `only stored versions: ${listed}` : `a wrong list: ${listed}`);
    },
    [`/providers/${provider}/${version}.json`]: async (path: string) => {
      const { archives } = (await get(path)).json();
      const digestOf = (platform: string) => `zh:${provider.archive(version, platform).sha256}`;
      return PLATFORMS.every((platform) => archives[platform].hashes.includes(digestOf(platform)));
    },
    [`/providers/${provider}/${name}`]: async (path: string) => {
      const { status, body } = await get(path, random(2) ? { range: `bytes=${start}-` } : {});
      return body.equals(status === 206 ? bytes.subarray(start) : bytes);
    },
    [`/providers/${provider}/${provider.archive(BLOCKED).name}`]: async (path: string) =>
      (await get(path)).status === 410,
    [`/registry/${module.path}/1.0.0/download`]: async (path: string) => {
      const { pathname } = new URL(`${(await get(path)).headers['x-terraform-get']}`);
      return gunzipSync((await get(pathname)).body).includes(module.content);
    },
    [`/tools/${TOOL}/platforms/linux_amd64/latest`]: async (path: string) => {
      const { status, body } = await get(path);
      if (status !== 200) throw new Error(`${status} ${body}`);
      return (await get(`${body}`.trim().split(' ')[2])).body.equals(program);
    },
  };
  const purged = pick(random, [`${provider}`, `${provider}`, TOOL, 'larder.example.test/own/net/aws']);
  const ofOperators = {
    '/purge': (path: string) => larder.admin('POST', path, { patterns: [purged] }),
    '/warm': (path: string) => larder.admin('POST', path, { providers: [`${provider}`] }),
    '/inventory': (path: string) => larder.admin('GET', path),
  };
  await check(larder, ...pick(random, Object.entries(random(30) ? ofClients : ofOperators)));
}

const proper: Handler = (_req, _res, next) => next();
let behaviour = proper;
registry.on('GET', (req, res, next) => (faults(3) ? behaviour : proper)(req, res, next));
type Fault = [begin: () => unknown, end: () => unknown, leastMs?: number];
let silentHost: string | undefined;
const unanswered: ServerResponse[] = [];
registry.on('', (req, res, next) => (req.headers.host === silentHost ? unanswered.push(res) : next()));
/** A host that accepts connections and never answers, for longer than any deadline of a document. */
const silence = (host: string): Fault => [
  () => (silentHost = host),
  () => {
    silentHost = undefined;
    for (const res of unanswered.splice(0)) setTimeout(() => res.destroy(), 3_000);
  },
  9_000,
];
const misbehave = (handler: Handler): Fault => [() => (behaviour = handler), () => (behaviour = proper)];
let bucketFault: BucketFault | undefined;
s3?.on('', (req, res, next) => (bucketFault ? bucketFault(req, res, next) : next()));
const failBucket = (fault: BucketFault): Fault => [() => (bucketFault = fault), () => (bucketFault = undefined)];
/** An empty directory takes the place of the store, as when its mount has gone. Needs the right to mount. */
const unmount: Fault = [
  () => execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', steady.data]),
  () => execFileSync('umount', ['--lazy', steady.data]),
  3_000,
];
const FAULTS: Record<keyof typeof explainedUntil, Record<string, Fault>> = {
  registry: {
    away: [() => registry.stop(), () => registry.start()],
    slow: misbehave((_req, _res, next) => delay(3_000).then(() => next())),
    'registry silent': silence('registry.terraform.io'),
    'file host silent': silence('files.example.test'),
    'GitHub silent': silence('api.github.com'),
    'git host silent': silence('git.example.test'),
    'late reset': misbehave((_req, res) => delay(5_000).then(() => res.destroy())),
    'cut off': misbehave(cutAfter(100_000)),
    'wrong bits': misbehave((req, ...rest) => (/^files/.test(`${req.headers.host}`) ? wrongBit : proper)(req, ...rest)),
    'login page': misbehave((_req, res) => res.end('<html>')),
    '401': misbehave(status(401)),
    '429': misbehave(status(429, { 'retry-after': '1' })),
    '503': misbehave(status(503)),
  },
  store: s3
    ? {
        'bucket away': failBucket(unreachable),
        'bucket silent': failBucket(() => {}),
        'bucket 503': failBucket(s3Error(503, 'SlowDown')),
        'bucket vanished': [...failBucket((_req, res) => void res.writeHead(404).end()), 3_000],
      }
    : { 'disk vanished': unmount },
  restarted: {
    'Redis killed': [redis.kill, redis.start],
    'Redis paused': [redis.pause, redis.resume],
    restart: [() => restarted.stop(), () => restarted.start()],
    kill: [() => restarted.kill(), () => restarted.start()],
  },
};

const caused: string[] = [];
/** Causes faults, one after the other. */
async function cause(where: keyof typeof explainedUntil, until: number): Promise<void> {
  while (performance.now() < until) {
    const [name, [begin, end, leastMs = 0]] = pick(faults, Object.entries(FAULTS[where]));
    caused.push(name);
    explainedUntil[where] = Number.POSITIVE_INFINITY;
    await begin();
    await delay(leastMs + faults(5_000));
    await end();
    explainedUntil[where] = performance.now() + SETTLE_MS;
    await delay(faults(5_000));
  }
}

/** Returns the idle and the total CPU time of all cores since the machine started, in milliseconds. */
function readCpuTime() {
  let [idle, total] = [0, 0];
  for (const { times } of cpus()) {
    idle += times.idle;
    total += times.user + times.nice + times.sys + times.irq + times.idle;
  }
  return { idle, total };
}

/** Measures the mirror when it has nothing to do: what is in use after a garbage collection, and open files. */
async function measure() {
  agent.destroy();
  const isBusy = async () =>
    /larder_downloads_running [1-9]/.test(`${(await steady.get('/metrics')).body}`) ||
    JSON.stringify(await steady.admin('GET', '/jobs')).includes('running');
  await expect.poll(isBusy, { timeout: 120_000 }).toBe(false);
  await delay(5_000); // until connections to the registry have been closed
  process.kill(steady.pid, 'SIGUSR2');
  await delay(1_000);
  const [, live] = /.*^live (\d+)/ms.exec(steady.output()) ?? [];
  return { live: Number(live), resident: steady.memory().now, files: readdirSync(`/proc/${steady.pid}/fd`).length };
}

test('no wrong byte, no error without a reason, no growth', { timeout: 0 }, async () => {
  const points: Awaited<ReturnType<typeof measure>>[] = [];
  const randoms = Array.from({ length: 200 }, (_, index) => createRandom(`client ${index}`));
  for (const provider of providers) // so that the registry has signed them
    for (const version of VERSIONS)
      await steady.get(`/providers/${provider}/${version}.json`, {
        headers: { authorization: `Bearer ${tokens[0]?.token}` },
      });
  await steady.admin('PUT', '/blocks', { patterns: [`registry.terraform.io/acme/* ${BLOCKED}`], reason: 'withdrawn' });
  await delay(2_000); // until the other replica knows
  for (let minute = 1; minute <= Number(minutes); minute += 1) {
    stalls.reset();
    const before = readCpuTime();
    const until = performance.now() + FAULTS_MS;
    const clients = randoms.map(async (random) => {
      while (performance.now() < until + CALM_MS) await delay(random(PAUSE_MS)).then(() => work(random));
    });
    // The store fails in minutes of its own, because no replica can start without it. Clients must not notice a bucket.
    const places = minute % 3 === 2 ? (['store'] as const) : (['registry', 'restarted'] as const);
    await Promise.all([...places.map((where) => cause(where, until)), ...clients]);
    const after = readCpuTime();
    const idlePercent = Math.round((100 * (after.idle - before.idle)) / (after.total - before.total));
    // These logs hold every response with its socket. Collecting so much garbage would stall the registry.
    s3?.requests.splice(0);
    registry.requests.splice(0);
    for (const larder of [steady, restarted]) larder.forgetOutput();
    points.push(await measure());
    const stallMs = Math.round(stalls.max / 1e6);
    const figures = { ...counts, problems: problems.length, ...points.at(-1), stallMs, idlePercent };
    console.log(`minute ${minute}: ${JSON.stringify(figures)} after ${caused.splice(0)}`);
    if (problems[0]) console.log(problems[0]);
    expect.soft(problems.splice(0), `seed ${seed}`).toEqual([]);
  }
  const middle = (points.length + 1) >> 1;
  for (const key of ['live', 'resident', 'files'] as const) {
    const least = (part: typeof points) => Math.min(...part.map((point) => point[key]));
    expect(least(points.slice(middle)), key).toBeLessThanOrEqual(1.2 * least(points.slice(1, middle)));
  }
});
