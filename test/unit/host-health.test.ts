import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { LarderError } from '../../src/common/errors.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { TIMING } from '../../src/common/timing.ts';
import { HostHealth } from '../../src/upstream/health/health.ts';
import { createMetadataCache } from '../support/parts.ts';
import { pass, sleep, timed, useFakeClock } from './clock.ts';

useFakeClock();

const unreachable = (details: object) => new LarderError('UPSTREAM_UNREACHABLE', 'no luck', details);
const noConnection = (reason: string) =>
  unreachable({ isHostDown: true, connection: { reason, isTimeout: reason === 'timeout' } });
const BEHAVIOURS = {
  good: () => sleep(80),
  slow: () => sleep(3_000),
  verySlow: (isPatient?: boolean) => (isPatient ? sleep(9_000) : BEHAVIOURS.silent()),
  endless: () => sleep(120_000),
  silent: () => sleep(7_000).then(() => Promise.reject(noConnection('timeout'))),
  refusing: () => sleep(600).then(() => Promise.reject(noConnection('ECONNREFUSED'))),
  failing: () => sleep(600).then(() => Promise.reject(unreachable({}))),
  sealed: () => Promise.reject(new LarderError('SEALED', 'the mirror is sealed')),
  busy: () => sleep(80).then(() => Promise.reject(unreachable({ retryAfter: 3_600, isHostDown: true }))),
};
type Behaviour = keyof typeof BEHAVIOURS;
const REGISTRY = new URL('https://registry.test');
const upstream = { hostname: 'r' };
const PATHS = Array.from({ length: 10 }, (_, index) => `/p${index}`);

/** A cache in front of one host, which knows an expired answer for each path. */
async function createMirror() {
  const health = new HostHealth(TIMING, new Metrics());
  const logger = { info: vi.fn(), warn: vi.fn() };
  const cache = createMetadataCache({ deadlineMs: 7_000, patienceMs: TIMING.slowMs, absentMs: 1, keepMs: 1e9 });
  const host = { behaviour: 'good' as Behaviour, byPath: {} as Record<string, Behaviour>, asked: [] as string[] };
  const restart = vi.fn();
  const send = (path: string, isDownload = false, cancelled?: AbortSignal) => {
    const ask = (asked: string) => async (isPatient?: boolean) => {
      host.asked.push(asked);
      await BEHAVIOURS[host.byPath[asked] ?? host.behaviour](isPatient);
      return Date.now();
    };
    const url = new URL(path, 'https://registry.test');
    return health.watch(
      { url, upstream, isDownload, cancelled, restart, probe: ask(isDownload ? '/' : path) },
      ask(path),
    );
  };
  const hosts = health.of(() => [REGISTRY]);
  const read = (path: string) => cache.read(`list ${path}`, 0, () => send(path), { hosts });
  const init = async () => {
    for (const path of PATHS) await read(path);
  };
  health.start(new Background(logger), logger);
  await timed(init());
  host.asked.length = 0;
  return { health, host, hosts, logger, restart, send, read, init };
}

test.for<Behaviour>(['slow', 'silent', 'refusing', 'failing', 'busy'])(
  'ten known answers wait once for a host that is %s, and then not at all',
  async (behaviour) => {
    const { host, init, logger } = await createMirror();
    host.behaviour = behaviour;
    expect((await timed(init())).ms).toBeLessThanOrEqual(TIMING.slowMs + 100);
    for (let round = 0; round < 30; round += 1) {
      expect(await timed(init())).toEqual({ value: undefined, ms: 0 });
      await pass(1_000);
    }
    expect(logger.warn).toHaveBeenCalledTimes(behaviour === 'slow' ? 0 : 1);
  },
);

test.for<Behaviour>(['silent', 'refusing', 'failing', 'busy'])(
  'without any client, a host that was %s is known to be back within 10 s',
  async (behaviour) => {
    for (const outageMs of [0, 2_100, 20_300, 61_000]) {
      const { host, hosts, init } = await createMirror();
      host.behaviour = behaviour;
      await timed(init());
      await pass(outageMs);
      expect(hosts.findTrouble()).toBeDefined();
      host.behaviour = 'good';
      await pass(10_000);
      expect(hosts.findTrouble()).toBeUndefined();
    }
  },
);

test.for<Behaviour>(['silent', 'refusing', 'failing', 'busy'])(
  'a host that is %s gets a request every few seconds, however many clients ask',
  async (behaviour) => {
    const { host, init } = await createMirror();
    host.behaviour = behaviour;
    for (let round = 0; round < 300; round += 1) await timed(init()).then(() => pass(200));
    expect(host.asked.length).toBeLessThan(45);
  },
);

test('an idle mirror probes a slow host ever more rarely, and one request shows that it is back', async () => {
  const { host, hosts, send } = await createMirror();
  host.behaviour = 'slow';
  await timed(send('/p0'));
  await pass(600_000);
  expect(host.asked.length).toBeLessThan(11);
  expect(hosts.findTrouble()?.kind).toBe('slow');
  host.behaviour = 'good';
  await timed(send('/p0'));
  expect(hosts.findTrouble()).toBeUndefined();
});

test('a slow host raises no alarm, but each of its outages does', async () => {
  const { health, host, logger, send } = await createMirror();
  for (const outages of [1, 2]) {
    host.behaviour = 'slow';
    await timed(send('/p0'));
    await pass(10_000);
    expect([...health.describe(), ...health.listLastTroubles()]).toEqual([]);
    expect(logger.info).toHaveBeenLastCalledWith(expect.stringContaining('a host is slow'), { host: REGISTRY.host });
    host.behaviour = 'refusing';
    await pass(60_000);
    expect(health.describe()).toHaveLength(1);
    expect(logger.warn).toHaveBeenCalledTimes(outages);
  }
});

test('a host that was down comes back, and stays, although it takes 9 s to respond', async () => {
  const { host, hosts, read } = await createMirror();
  host.behaviour = 'silent';
  await timed(Promise.allSettled(['/a', '/b', '/c'].map(read)));
  host.behaviour = 'verySlow';
  await pass(20_000);
  for (let second = 0; second < 60; second += 1) {
    expect(hosts.findTrouble()?.kind).toBe('slow');
    await pass(1_000);
  }
});

test.for([
  ['nothing', [undefined, 'quiet', 'silent', 'failing']],
  ['bytes', [undefined, 'slow', 'slow', 'slow']],
] as const)('the states of a host that sends %s until a request times out', async ([sends, expected]) => {
  const { health, host, hosts, send } = await createMirror();
  host.behaviour = 'silent';
  send('/p0').catch(() => {});
  const states = [];
  for (const ms of [1_000, 4_400, 1_000, 1_000]) {
    await pass(ms);
    if (sends === 'bytes') health.noteProgress(REGISTRY);
    states.push(hosts.findTrouble()?.kind);
  }
  expect(states).toEqual(expected);
});

test('a slow host still has its answers refreshed', async () => {
  const { host, init, read } = await createMirror();
  host.behaviour = 'slow';
  await timed(init());
  await pass(20_000);
  const askedAt = Date.now();
  await timed(init());
  await pass(3_100);
  expect((await read('/p9')).value).toBeGreaterThan(askedAt);
});

test('what is not known fails at once while a host is down, with the reason', async () => {
  const { host, read } = await createMirror();
  host.behaviour = 'silent';
  await timed(Promise.allSettled(['/a', '/b', '/c'].map(read)));
  await pass(100);
  expect(await timed(read('/d'))).toMatchObject({ ms: 0, error: { message: expect.stringContaining('no luck') } });
  host.behaviour = 'good';
  await pass(10_000);
  expect((await timed(read('/d'))).error).toBeUndefined();
});

test.for<Behaviour>(['slow', 'silent', 'failing', 'busy'])(
  'one path that is %s does not keep the others of its host from being asked',
  async (behaviour) => {
    const { host, hosts, read } = await createMirror();
    host.byPath['/p0'] = behaviour;
    await timed(read('/p0'));
    await pass(20_000);
    expect(hosts.findTrouble()).toBeUndefined();
    expect((await timed(read('/p1'))).value?.stale).toBeUndefined();
  },
);

test('a download that waits tells nothing about its host until a probe fails, and restarts when it is back', async () => {
  const { host, hosts, send, restart } = await createMirror();
  host.byPath['/archive'] = 'endless';
  void send('/archive', true);
  await pass(30_000);
  expect([hosts.findTrouble(), host.asked]).toEqual([undefined, ['/archive', '/']]);
  host.behaviour = 'silent';
  void send('/archive', true);
  await pass(13_000);
  expect([hosts.findTrouble()?.kind, restart.mock.calls]).toEqual(['failing', [[false]]]);
  host.behaviour = 'good';
  await pass(10_000);
  expect(restart).toHaveBeenLastCalledWith(true);
});

test('a download that its caller has dropped is no failure of the host', async () => {
  const { host, hosts, send } = await createMirror();
  host.behaviour = 'refusing';
  await timed(send('/archive', true, AbortSignal.abort()));
  expect(hosts.findTrouble()).toBeUndefined();
});

test('the trouble of a host is not reported for ever while the seal keeps the probe from asking it', async () => {
  const { host, hosts, init } = await createMirror();
  host.behaviour = 'refusing';
  await timed(init());
  host.behaviour = 'sealed';
  await pass(5_000);
  expect(hosts.findTrouble()).toBeUndefined();
});

test('only operators learn which address a host has failed for', async () => {
  const health = new HostHealth(TIMING, new Metrics());
  const send = (path: string) => {
    const error = new LarderError('UPSTREAM_UNREACHABLE', `503 for ${path}`, {
      isHostDown: true,
      answer: { status: 503 },
    });
    const fail = () => Promise.reject(error);
    const url = new URL(path, 'https://registry.test');
    return health.watch({ url, upstream, isDownload: false, probe: fail }, fail).catch(({ message }) => message);
  };
  for (const path of ['/a', '/b', '/private']) expect(await send(path)).toBe(`503 for ${path}`);
  const forClients = 'registry.test answered 503 to another request';
  expect(await send('/public')).toBe(`${forClients}; it is asked again in a few seconds`);
  expect(health.of(() => [REGISTRY]).findTrouble().error.message).toBe(forClients);
  expect(health.describe()).toEqual(['503 for /private']);
});
