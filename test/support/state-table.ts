/** What each state file must do when it is unreachable, unreadable or damaged, on a disk and in a bucket. */

import { join } from 'node:path';
import { expect, inject, type TestAPI } from 'vitest';
import { keysFileOf } from '../../src/policy/identity/issuer-keys.ts';
import type { Files } from '../../src/storage/files.ts';
import { startInProcess } from './in-process.ts';
import type { Larder } from './larder.ts';
import { LARDER_ADMIN_TOKEN } from './larder.ts';
import { AUDIENCE, publishIssuer } from './oidc.ts';
import type { Registry } from './registry.ts';
import { status } from './registry.ts';
import { temporaryDirectory } from './resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const PATIENT = { timeout: 30_000, interval: 100 };

export type Mend = () => unknown;

/** A store, and what can happen to it. Each fault returns what ends it. */
export interface Place {
  readonly name: string;
  readonly registry: Registry;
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

/** Starts each Larder with the same home and data directory, as a restart does. */
export function starter(registry: Registry, settings: object, variables = {}): Place['start'] {
  const env = { ...variables, HOME: temporaryDirectory(), LARDER_ADMIN_TOKEN: undefined };
  return (config) =>
    startInProcess({ registry, env, config: { listen: { drainDelay: '0s' }, ...settings, ...config } });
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
  const { registry } = place;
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
  const { registry } = place;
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
  const { registry } = place;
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
  expect(await isServed(larder.get(link))).toBe(true);
  expect(await isServed(read(larder, allowed, revoked))).toBe(true);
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

/** Checks the cells of a Larder: nothing is open, and doctor, status, the log and the metric name the condition. */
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
    // A failed write of counts is listed until the next write.
    await expect.poll(listProblems, { ...PATIENT, message: place.name }).toEqual([]);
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
      expectNoStart(cell, new RegExp(`^${rows[0].path} is ${condition}`)),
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
      expectNoStart(cell, /^(?:this is not the store|the bucket larder-tests failed)/),
    ]);
    const ready = await larder.get('/readyz');
    expect.soft(ready.json().reasons ?? ready.json().warnings, `/readyz in ${cell}`).toHaveLength(1);
    mend();
    await expectMended();
  }
  await larder.kill();
}

/** Declares the tests for one sort of store. @param createPlace makes a new, empty one */
export function testStateTable(test: TestAPI, createPlace: (name: string) => Place): void {
  test('the seal fails neither open nor silently: unreachable, unreadable or damaged; running or restarting', () =>
    runColumn(createPlace('seal'), prepareSeal));

  test('no other state file fails open or silently: unreachable, unreadable or damaged; running or restarting', () =>
    runColumn(createPlace('rules'), prepareRules));

  // Without outages, which are the same for all files.
  test('inherited blocks hold while their file is unreadable or damaged, and no server starts', () =>
    runColumn({ ...createPlace('inherited'), outages: {} }, prepareInherited));
}
