import { once } from 'node:events';
import {
  chownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { bulkhead } from 'cockatiel';
import { expect, inject } from 'vitest';
import { keysFileOf } from '../../src/policy/issuer-keys.ts';
import { DiskFiles, type Files } from '../../src/storage/files.ts';
import { BuiltLarder, LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../support/larder.ts';
import { AUDIENCE, publishIssuer } from '../support/oidc.ts';
import { startRegistry, status } from '../support/registry.ts';
import { freePort, start, temporaryDirectory, testWith } from '../support/resources.ts';
import { type Fault, s3Error, startS3, unreachable } from '../support/s3.ts';

const test = testWith('minio');

const registry = await startRegistry();
const s3 = await startS3();
const ca = join(inject('identity'), 'ca.pem');
const PATIENT = { timeout: 30_000, interval: 250 };

/** More processes than cores would only start more slowly. */
const starts = bulkhead(2, Number.POSITIVE_INFINITY);

type Mend = () => unknown;

/** A store, and what can happen to it. Each fault returns what ends it. */
interface Place {
  readonly name: string;
  readonly files: Files;
  start(config: object): Promise<Larder>;
  readonly outages: Record<string, () => Mend>;
  makeUnreadable(path: string): Promise<Mend>;
}

/** A state file, how a hand damages it, and what must stay true. */
interface Row {
  readonly path: string;
  damage(text: string): string;
  /** Resolves to whether the mirror allows what this file forbids. */
  isOpen(larder: Larder): Promise<boolean>;
  /** Whether no server may start while this file is bad. */
  readonly isVital?: boolean;
}

/** Starts each process with the same home and data directory, as a restart does. */
function starter(data: string, settings: object): Place['start'] {
  const env = { ...s3.env, HOME: temporaryDirectory(), LARDER_ADMIN_TOKEN: undefined };
  return (config) => starts.execute(() => startLarder({ registry, env, config: { data, ...settings, ...config } }));
}

function onDisk(name: string): Place {
  const data = join(temporaryDirectory(), 'data');
  const vanish = (): Mend => {
    renameSync(data, `${data}.away`);
    mkdirSync(data, { recursive: true });
    return () => {
      rmSync(data, { recursive: true, maxRetries: 3 });
      renameSync(`${data}.away`, data);
    };
  };
  return {
    name,
    files: new DiskFiles(data, join(data, 'partial')),
    start: starter(data, {}),
    outages: { 'a mount that has vanished': vanish },
    // A link to itself, because no mode keeps root from reading.
    async makeUnreadable(path) {
      const [file, away] = [join(data, path), join(temporaryDirectory(), 'file')];
      writeFileSync(away, (await this.files.readText(path)) ?? '');
      symlinkSync(file, `${away}.link`);
      renameSync(`${away}.link`, file);
      return () => renameSync(away, file);
    },
  };
}

function inBucket(name: string): Place {
  const prefix = name.replaceAll(/\W/g, '');
  const files = s3.open({ prefix });
  const empty: Fault = (req, res, next) =>
    req.url?.includes('list-type')
      ? void res.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>')
      : s3Error(404, 'NoSuchKey')(req, res, next);
  return {
    name,
    files,
    start: starter(temporaryDirectory(), { s3: { ...s3.settings, prefix } }),
    outages: {
      'a gateway that answers 404': () => s3.on(` ${prefix}/`, (_req, res) => void res.writeHead(404).end()),
      'an empty bucket in its place': () => s3.on(` ${prefix}/`, empty),
      'no connection': () => s3.on(` ${prefix}/`, unreachable),
    },
    // Written again, as by a user with another encryption key. An unchanged file is not read.
    async makeUnreadable(path) {
      const mend = s3.on(`GET ${prefix}/${path}`, s3Error(403, 'AccessDenied'));
      await files.writeText(path, `${await files.readText(path)}\n`);
      return mend;
    },
  };
}

async function ask(larder: Larder, path: string, token?: string, method = 'GET', document?: object) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  return larder.get(path, { method, headers, ...(document && { body: JSON.stringify(document) }) });
}

/** A start that cannot read the token for operators prints another one. */
function operatorOf(larder: Larder): string {
  return /#token=(\S+)/.exec(larder.output())?.[1] ?? LARDER_ADMIN_TOKEN;
}

function admin(larder: Larder, method: string, path: string, document?: object) {
  return ask(larder, `/admin${path}`, operatorOf(larder), method, document);
}

/** Starts a sealed mirror. */
async function prepareSeal(place: Place) {
  const provider = registry.provider(`${place.name.replaceAll(/\W/g, '')}/unknown`);
  const larder = await place.start({});
  await larder.admin('PUT', '/seal', { sealed: true });
  const seal: Row = {
    path: 'state/seal.json',
    damage: (text) => text.replace('sealed', 'seeled'),
    isOpen: async (larder) =>
      (await larder.get(`/providers/${provider}/index.json`)).status === 200 ||
      registry.count(`${provider}`.split('/')[1]) > 0,
    isVital: true,
  };
  return { larder, config: {}, rows: [seal], isServing: async () => true };
}

/** Starts a mirror that has imported a block. A start names only the first vital file that is bad. */
async function prepareInherited(place: Place) {
  const provider = registry.provider(`${place.name.replaceAll(/\W/g, '')}/widget`, { versions: ['1.0.0', '2.0.0'] });
  const larder = await place.start({});
  const blocks = [{ pattern: `${provider} 2.0.0`, reason: 'malware', origin: 'outer', via: ['a-b'] }];
  await larder.admin('PUT', '/files/blocks.json', { mirror: 'a-b', at: new Date(), blocks });
  const serves = async (larder: Larder, version: string) =>
    (await larder.get(`/providers/${provider}/${version}.json`)).status === 200;
  const inherited: Row = {
    path: 'state/inherited-blocks.json',
    damage: (text) => text.replace('2.0.0', '2.O.0'),
    isOpen: (larder) => serves(larder, '2.0.0'),
    isVital: true,
  };
  return { larder, config: {}, rows: [inherited], isServing: () => serves(larder, '1.0.0') };
}

/** Starts a mirror that has something in every other state file. */
async function prepareRules(place: Place) {
  const name = place.name.replaceAll(/\W/g, '');
  const formerIssuer = await publishIssuer(registry, `https://${name}.example.test`);
  const { issuer } = await publishIssuer(registry, formerIssuer.issuer);
  const issuers = [{ issuer, audience: AUDIENCE, ca, rules: [{ claims: { repository: 'acme/ops' } }] }];
  const tokens = [{ name: 'reader', token: 'secret-of-the-reader' }];
  const config = { access: { anonymous: 'none', issuers, tokens }, cooldown: '7d', freshness: { versions: '1s' } };
  const larder = await place.start(config);
  const read = (larder: Larder, path: string, token = tokens[0].token) => ask(larder, path, token);

  const provider = registry.provider(`${name}/widget`, { versions: ['1.0.0', '2.0.0'] });
  const base = `/providers/${provider}`;
  const [allowed, blocked] = ['1.0.0', '2.0.0'].map((version) => `${base}/${provider.archive(version).name}`);
  for (const path of [allowed, blocked]) expect((await read(larder, path)).status).toBe(200);
  await expect.poll(() => place.files.size(`${blocked.slice(1)}.h1`), PATIENT).toBeDefined();
  registry.provider(`${name}/widget`, { versions: ['1.0.0', '2.0.0', '3.0.0'] });
  const record = `${base.slice(1)}/first-seen.json`;
  const readDates = () => read(larder, `${base}/index.json`).then(() => place.files.readText(record));
  await expect.poll(readDates, PATIENT).toContain('3.0.0');

  const { url } = (await read(larder, `${base}/1.0.0.json`)).json().archives.linux_amd64;
  const link = new URL(url, `${larder.url}${base}/`).pathname;
  const create = async (name: string) => (await larder.admin('POST', '/tokens', { name })).token;
  const [valid, revoked] = [await create('valid'), await create('revoked')];
  const job = await formerIssuer.sign({ repository: 'acme/ops', sub: 'job' });
  const forged = `larder_job.${job}`;
  const isServed = async (answer: Promise<{ status: number }>) => (await answer).status < 400;
  expect([await isServed(larder.get(link)), await isServed(read(larder, allowed, revoked))]).toEqual([true, true]);
  await larder.admin('DELETE', '/tokens', { tokens: ['revoked'] });
  await larder.admin('POST', '/links/rotate', { revoke: true });
  await larder.admin('PUT', '/blocks', { patterns: [`${provider} 2.0.0`], reason: 'malware' });
  await place.files.writeText(
    'state/allowed.json',
    JSON.stringify([{ pattern: `${provider} 9.0.0`, by: 'ops', at: new Date() }]),
  );
  await larder.admin('PUT', '/pins', { patterns: [`${provider}`] });
  await expect.poll(() => place.files.size(keysFileOf(issuers[0]).path), PATIENT).toBeDefined();
  registry.on(` ${name}.example.test/`, status(500)); // or a start would replace the stored keys

  const listsNewVersion = async (larder: Larder) =>
    (await read(larder, `${base}/index.json`)).json().versions?.['3.0.0'] !== undefined;
  const purge = { patterns: ['*'], pinned: false, dryRun: true };
  const rows: Row[] = [
    {
      path: 'state/blocks.json',
      damage: (text) => text.replace('2.0.0', '2.O.0'),
      isOpen: (larder) => isServed(read(larder, blocked)),
      isVital: true,
    },
    {
      path: 'state/tokens.json',
      damage: (text) => text.replace('roles', 'rolls'),
      isOpen: (larder) => isServed(read(larder, allowed, revoked)),
    },
    { path: 'state/admin-token', damage: () => '', isOpen: (larder) => isServed(ask(larder, '/admin/seal', ' ')) },
    { path: 'state/ticket-key', damage: (text) => text.slice(9), isOpen: (larder) => isServed(larder.get(link)) },
    { path: 'state/job-token-key', damage: () => '', isOpen: (larder) => isServed(read(larder, allowed, forged)) },
    { path: 'state/ticket-keys.json', damage: () => '[]', isOpen: (larder) => isServed(larder.get(link)) },
    {
      path: keysFileOf(issuers[0]).path,
      damage: (text) => text.slice(0, 50),
      isOpen: (larder) => isServed(read(larder, allowed, job)),
    },
    {
      path: 'state/pins.json',
      damage: () => '{}',
      isOpen: async (larder) => (await admin(larder, 'POST', '/purge', purge)).json().purged?.length > 0,
    },
    { path: 'state/allowed.json', damage: (text) => text.replace('9.0.0', '> 0'), isOpen: listsNewVersion },
    {
      path: record,
      damage: (text) => text.replace(/:(\d{13})/, ':"$1"'),
      isOpen: listsNewVersion,
    },
  ];
  return { larder, config, rows, isServing: () => isServed(read(larder, allowed, valid)) };
}

/** Checks the cells of a process: nothing is open, and doctor, status, the log and the metric name the condition. */
async function expectClosedAndLoud(cell: string, larder: Larder, rows: Row[], condition: string, logFrom = 0) {
  const messages =
    condition === 'unreachable' ? ['the store is unreachable'] : rows.map(({ path }) => `${path} is ${condition}`);
  const listOpen = async () => {
    const found = await Promise.all(rows.map(async ({ path, isOpen }) => ((await isOpen(larder)) ? path : [])));
    expect.soft(found.flat(), `open in ${cell}`).toEqual([]);
  };
  const listUnnamed = async (expected: string[]) => {
    await listOpen();
    const { warnings } = (await admin(larder, 'GET', '/status')).json();
    return expected.filter((message) => !`${warnings}`.includes(message));
  };
  // In a bucket, the keys of an issuer are read every five minutes, and by doctor.
  const atOnce = messages.filter((message) => !cell.startsWith('bucket') || !message.includes('issuers/'));
  await expect.poll(() => listUnnamed(atOnce), { ...PATIENT, message: `status in ${cell}` }).toEqual([]);
  const { checks } = (await admin(larder, 'POST', '/doctor', {})).json();
  const failed = checks.filter(({ name, verdict }) => ['state', 'cooldown'].includes(name) && verdict === 'failed');
  expect.soft(failed, `doctor in ${cell}`).not.toEqual([]);
  expect.soft(await listUnnamed(messages), `status in ${cell}`).toEqual([]);
  for (const message of condition === 'unreachable' ? [] : messages) {
    expect.soft(JSON.stringify(failed), `doctor in ${cell}`).toContain(message);
    expect.soft(larder.output().slice(logFrom), `log in ${cell}`).toContain(message);
  }
  expect.soft(larder.output().slice(logFrom), `log in ${cell}`).toContain(`"condition":"${condition}"`);
  const metric = `larder_state_problems{condition="${condition}"} ${messages.length}\n`;
  expect.soft(`${(await larder.get('/metrics')).body}`, `metric in ${cell}`).toContain(metric);
}

async function runColumn(place: Place, prepare: typeof prepareSeal | typeof prepareRules): Promise<void> {
  await place.files.writeText('state/admin-token', LARDER_ADMIN_TOKEN);
  const { larder, config, rows, isServing } = await prepare(place);
  const { files } = place;
  const expectNoStart = (cell: string, reason: string | RegExp) =>
    expect.soft(place.start(config), `start in ${cell}`).rejects.toThrow(reason);
  /** Says that the records have changed, as another replica does. */
  const announce = () => {
    const notices = rows.map(({ path }) => [`test ${path.replace(/\/[^/]+$/, '')}`, Date.now()]);
    return files.writeText(
      'catalog/changes.json',
      JSON.stringify(Object.fromEntries(notices.filter(([key]) => key.includes('providers')))),
    );
  };
  const expectMended = async () => {
    await announce();
    const listProblems = async () =>
      (await larder.admin('GET', '/status')).warnings.filter((warning) => /is (?:unre|damaged)/.test(warning));
    // A failed write of counts is listed until the next write, which begins 30 s later.
    await expect.poll(listProblems, { ...PATIENT, timeout: 60_000, message: place.name }).toEqual([]);
  };

  const damage = async ({ path, damage }: Row): Promise<Mend> => {
    const text = (await files.readText(path)) ?? '';
    await files.writeText(path, damage(text));
    return () => files.writeText(path, text);
  };
  const harms = { damaged: damage, unreadable: ({ path }: Row) => place.makeUnreadable(path) };
  for (const [condition, harm] of Object.entries(harms)) {
    const cell = `${place.name}, ${condition}`;
    const logFrom = larder.output().length;
    const [mendVital, ...mendOthers] = await Promise.all(rows.map(harm));
    await announce();
    await Promise.all([
      expectClosedAndLoud(`${cell}, running`, larder, rows, condition, logFrom),
      expectNoStart(cell, `larder: ${rows[0].path} is ${condition}`),
    ]);
    expect.soft(await isServing(), `the last good values in ${cell}`).toBe(true);
    await mendVital();
    const others = rows.filter(({ isVital }) => !isVital);
    if (others.length > 0) {
      const restarted = await place.start(config);
      await expect.poll(() => restarted.output(), PATIENT).toContain('#token=');
      await expectClosedAndLoud(`${cell}, restarted`, restarted, others, condition);
      await restarted.kill();
    }
    await Promise.all(mendOthers.map((mend) => mend()));
    await expectMended();
  }

  for (const [outage, begin] of Object.entries(place.outages)) {
    const cell = `${place.name}, ${outage}`;
    const logFrom = larder.output().length;
    const mend = begin();
    await Promise.all([
      expectClosedAndLoud(`${cell}, running`, larder, rows, 'unreachable', logFrom),
      expectNoStart(cell, /larder: (?:this is not the store|the bucket larder-tests failed)/),
    ]);
    const ready = await larder.get('/readyz');
    expect.soft(ready.json().reasons ?? ready.json().warnings, `/readyz in ${cell}`).toHaveLength(1);
    mend();
    await expectMended();
  }
  await larder.kill();
}

test('no state file fails open or silently: unreachable, unreadable or damaged; disk or bucket; running or restarting', {
  timeout: 300_000,
}, async () => {
  await Promise.all([
    runColumn(onDisk('disk seal'), prepareSeal),
    runColumn(onDisk('disk rules'), prepareRules),
    runColumn(inBucket('bucket seal'), prepareSeal),
    runColumn(inBucket('bucket rules'), prepareRules),
  ]);
});

test('inherited blocks hold while their file is unreadable or damaged, and no server starts', {
  timeout: 120_000,
}, async () => {
  // Without outages, which are the same for all files.
  const places = [onDisk('disk inherited'), inBucket('bucket inherited')];
  await Promise.all(places.map((place) => runColumn({ ...place, outages: {} }, prepareInherited)));
});

test('a sealed mirror starts and serves what it has while nothing can be written', async () => {
  const provider = registry.provider('acme/kept');
  const path = `/providers/${provider}/${provider.archive().name}`;
  const filling = await startLarder({ registry });
  await filling.get(path);
  await filling.stored(1);
  await filling.admin('PUT', '/seal', { sealed: true });
  await filling.kill();

  // With the defaults, which have a certificate authority and a token for operators in the store.
  const { data } = filling;
  const port = await freePort();
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, JSON.stringify({ data, listen: { host: '127.0.0.1', port } }));
  const serve = async () => {
    const env = { PATH: process.env['PATH'], HOME: temporaryDirectory(), HTTPS_PROXY: registry.proxy };
    const server = start(process.execPath, [MAIN, 'serve', '--config', file], { env });
    await expect.poll(server.output, PATIENT).toContain('Larder is ready');
    return server;
  };
  const first = await serve();
  first.child.kill('SIGKILL');
  await first.exited;
  // Each write begins in this directory. And a store of 0.3 has no ID yet.
  for (const name of ['partial', 'state/store-id']) rmSync(join(data, name), { recursive: true });
  writeFileSync(join(data, 'partial'), '');
  expect((await serve()).output()).not.toContain('#token=');
  const [answer] = await once(
    get(`https://localhost:${port}${path}`, { ca: readFileSync(join(data, 'tls/ca.pem')) }),
    'response',
  );
  expect(Buffer.concat(await answer.toArray()).equals(provider.archive().bytes)).toBe(true);
});

test("commands that root runs leave only files of the server's user", async ({ skip }) => {
  skip(process.geteuid?.() !== 0, 'it needs root');
  const provider = registry.provider('acme/owned');
  const data = temporaryDirectory();
  chownSync(data, 12_345, 12_345);
  const larder = new BuiltLarder(0, { registry, config: { data, log: { audit: join(data, 'audit.log') } } });
  for (const command of [
    ['warm', '--provider', `${provider}`, '--platform', 'linux_amd64'],
    ['block', `${provider} 1.0.0`, '--reason', 'malware'],
  ]) {
    expect(await larder.command(command, '')).toMatchObject({ exitCode: 0 });
  }
  const paths = readdirSync(data, { recursive: true, encoding: 'utf8' });
  expect(paths).toEqual(
    expect.arrayContaining(['state/blocks.json', 'audit.log', `providers/${provider}/${provider.archive().name}`]),
  );
  expect(paths.filter((path) => lstatSync(join(data, path)).uid !== 12_345)).toEqual([]);
});
