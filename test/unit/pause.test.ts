import { describe, expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { LarderError } from '../../src/common/errors.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { TIMING } from '../../src/common/timing.ts';
import { HostHealth } from '../../src/upstream/health/health.ts';
import { ANONYMOUS } from '../../src/upstream/health/identity.ts';
import { pauseError, readPause } from '../../src/upstream/health/pause.ts';
import { SharedPauses } from '../../src/upstream/health/shared-pauses.ts';
import type { Upstream } from '../../src/upstream/upstream.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { silentLogger } from '../support/parts.ts';
import { pass, timed, useFakeClock } from './clock.ts';

useFakeClock();

const url = new URL('https://registry.test/v1/providers');
const upstream = { hostname: 'registry.test' };
const inSeconds = (seconds: number) => new Date(Math.ceil(Date.now() / 1_000 + seconds) * 1_000);
const usedUp = () => ({ 'x-ratelimit-remaining': '0', 'x-ratelimit-reset': `${inSeconds(900).getTime() / 1_000}` });

test.for<[string, number, () => object, number | undefined]>([
  ['seconds', 429, () => ({ headers: { 'retry-after': '60' } }), 60],
  ['a date', 429, () => ({ headers: { 'retry-after': inSeconds(120).toUTCString() } }), 120],
  [
    'a date by a wrong clock',
    429,
    () => ({ headers: { date: inSeconds(-600).toUTCString(), 'retry-after': inSeconds(-570).toUTCString() } }),
    30,
  ],
  ['a day', 429, () => ({ headers: { 'retry-after': '86400' } }), 3_600],
  ['an hour', 503, () => ({ headers: { 'retry-after': '3600' } }), 30],
  ['a time in the past', 429, () => ({ headers: { 'retry-after': '-5' } }), undefined],
  ['no time', 429, () => ({}), undefined],
  ['no time at GitHub', 429, () => ({ url: new URL('https://github.com/acme/net') }), 60],
  ['Retry-After alone', 403, () => ({ headers: { 'retry-after': '30' } }), 30],
  ['a secondary limit', 403, () => ({ text: '{"message":"You have exceeded a secondary rate limit."}' }), 60],
  ['a limit that is used up', 403, () => ({ headers: usedUp() }), 900],
  ['a limit that is not used up', 403, () => ({ headers: { ...usedUp(), 'x-ratelimit-remaining': '7' } }), undefined],
  ['Retry-After', 404, () => ({ headers: { 'retry-after': '60' } }), undefined],
])('the pause for %s with %i', ([, statusCode, more, seconds]) => {
  const pause = readPause(
    { url, statusCode, headers: {}, text: '', identity: ANONYMOUS, ...more() },
    TIMING.unavailableMs,
  );
  expect(pause && Math.floor((pause.until - Date.now()) / 1_000)).toBe(seconds);
});

const create = (files: MemoryFiles, storeMs = 0) =>
  new SharedPauses({ files, redis: undefined, storeMs, logger: silentLogger() });

describe('the record of a host', () => {
  const refuse = (health: HostHealth, identity: string, statusCode = 429, seconds = 60, asked = upstream) =>
    health.notePause(asked as Upstream, {
      url,
      statusCode,
      headers: { 'retry-after': `${seconds}` },
      text: '',
      identity,
    });
  const createHealth = (files?: MemoryFiles) => {
    const health = new HostHealth(TIMING, new Metrics(), files && create(files));
    const logger = silentLogger();
    health.start(new Background(logger), logger);
    return { health, state: health.of(() => [url]) };
  };

  test('holds the probes back during a pause, and lets them go on afterwards', async () => {
    const { health, state } = createHealth();
    const probe = vi.fn(async () => {});
    const down = new LarderError('UPSTREAM_UNREACHABLE', 'no answer', { isHostDown: true });
    await health.watch({ url, upstream, isDownload: false, probe }, () => Promise.reject(down)).catch(() => {});
    await refuse(health, ANONYMOUS, 503, 20);
    await pass(19_000);
    expect(probe).not.toHaveBeenCalled();
    expect(state.findTrouble()?.error.retryAfter).toBe(1);
    await pass(2_000);
    expect(probe).toHaveBeenCalledOnce();
    expect(state.findTrouble()).toBeUndefined();
  });

  test('probes within a minute after a 503 that asks for an hour', async () => {
    const { health, state } = createHealth();
    const probe = vi.fn(async () => {});
    const send = async () => Promise.reject(pauseError(url.host, await refuse(health, ANONYMOUS, 503, 3_600)));
    await health.watch({ url, upstream, isDownload: false, probe }, send).catch(() => {});
    await pass(TIMING.unavailableMs - 1_000);
    expect([probe.mock.calls.length, state.findTrouble()?.kind]).toEqual([0, 'failing']);
    await pass(60_000 - TIMING.unavailableMs);
    expect([probe.mock.calls.length, state.findTrouble()]).toEqual([1, undefined]);
  });

  test('counts a pause as trouble only for the work that is done with its identity', async () => {
    const { health, state } = createHealth();
    const [git, overGit] = [{ hostname: 'git', gitHost: url.host }, health.of(() => [url], 'git')];
    const areTroubled = () => [state, overGit].map((each) => each.findTrouble() !== undefined);
    await health.requireNoPause(git, url, 'token');
    await refuse(health, 'client 0123abcd');
    expect(areTroubled()).toEqual([false, false]);
    await refuse(health, ANONYMOUS);
    expect(areTroubled()).toEqual([true, false]);
    await health.endPauses([]);
    await refuse(health, 'token', 429, 60, git);
    expect(areTroubled()).toEqual([false, true]);
  });

  test('learns without any request that another replica has ended a pause, and lets the next pause begin', async () => {
    const files = new MemoryFiles();
    const [{ health, state }, other] = [createHealth(files), createHealth(files)];
    await timed(refuse(health, ANONYMOUS, 429, 3_600));
    expect((await timed(other.health.endPauses(['registry.test']))).value).toHaveLength(1);
    await pass(TIMING.allReplicasMs);
    expect(state.findTrouble()).toBeUndefined();
    await timed(refuse(health, ANONYMOUS, 429, 60));
    await timed(other.health.readPauses());
    expect(other.state.findTrouble()?.kind).toBe('failing');
  });

  test('keeps the last failure of each upstream, also apart from a git host of the same name', async () => {
    const { health } = createHealth();
    const git = { hostname: 'git', gitHost: 'registry.test' };
    health.noteLastTrouble(url, upstream, new LarderError('UPSTREAM_INVALID', 'at its API'));
    await pass(1);
    health.noteLastTrouble(new URL('https://files.test'), upstream, new LarderError('INTEGRITY', 'at its files'));
    health.noteLastTrouble(url, git, new LarderError('UPSTREAM_REFUSED', 'by git'));
    health.noteLastTrouble(url, upstream, new LarderError('NOT_FOUND', 'no failure'));
    await pass(60_000);
    expect(health.listLastTroubles()).toMatchObject([
      { upstream, message: 'at its files' },
      { upstream: git, message: 'by git' },
    ]);
  });

  test.for([
    [{ cause: new Error('for the log') }, undefined],
    [{ isHostDown: true }, 'failing'],
  ] as const)('goes by the fields of an error, and not by its cause: %o', async ([details, kind]) => {
    const { health, state } = createHealth();
    const fail = () => Promise.reject(new LarderError('UPSTREAM_UNREACHABLE', 'no luck', details));
    await health.watch({ url, upstream, isDownload: false, probe: fail }, fail).catch(() => {});
    expect(state.findTrouble()?.kind).toBe(kind);
  });
});

describe('shared pauses', () => {
  const pauseOf = (origin: string, ms = 60_000, identity = ANONYMOUS) => ({
    origin,
    upstream,
    identity,
    until: Date.now() + ms,
    status: 429,
  });
  const readAll = async (files: MemoryFiles) => {
    const pauses = create(files);
    await timed(pauses.read());
    return pauses.list();
  };

  test('of two replicas add up', async () => {
    const files = new MemoryFiles();
    const pauses = [pauseOf('https://a.test'), pauseOf('https://b.test', 70_000)];
    for (const pause of pauses) await timed(create(files).add(pause));
    expect(await readAll(files)).toMatchObject(pauses);
  });

  test("of clients are limited in number, and displace none of the mirror's", async () => {
    const pauses = new SharedPauses();
    await pauses.add(pauseOf('https://a.test', 1_000));
    for (let client = 0; client < 510; client += 1)
      await pauses.add(pauseOf('https://a.test', 60_000, `client ${client}`));
    expect(pauses.list()).toHaveLength(501);
    expect(pauses.find('https://a.test', ANONYMOUS)).toBeDefined();
  });

  test('are not reported as ended while the store cannot be written', async () => {
    const files = new MemoryFiles();
    const pauses = create(files);
    await timed(pauses.add(pauseOf('https://a.test')));
    const writeText = vi.spyOn(files, 'writeText').mockRejectedValue(new LarderError('STORAGE', 'the disk is full'));
    expect((await timed(pauses.end(() => true).catch(({ code }) => code))).value).toBe('STORAGE');
    writeText.mockRestore();
    await timed(pauses.end(() => true));
    expect(await readAll(files)).toEqual([]);
  });

  test.for([
    ['is damaged', () => '[{'],
    ['has a pause of a day', () => JSON.stringify([{ ...pauseOf('https://a.test', 86_400_000), id: '1' }])],
  ] as const)('stop nothing when their file %s', async ([, text]) => {
    const files = new MemoryFiles();
    await timed(files.writeText('state/pauses-v2.json', text()));
    expect(await readAll(files)).toEqual([]);
  });

  test('cost a bucket one read for many requests', async () => {
    const files = new MemoryFiles();
    const readText = vi.spyOn(files, 'readText');
    const pauses = create(files, 1_000);
    for (let request = 0; request < 5; request += 1) await timed(pauses.read());
    expect(readText).toHaveBeenCalledOnce();
  });

  test('delay only the first request while the store hangs', async () => {
    const files = new MemoryFiles();
    vi.spyOn(files, 'readText').mockReturnValue(new Promise(() => {}));
    const pauses = create(files);
    expect((await timed(pauses.read())).ms).toBeLessThan(600);
    expect((await timed(pauses.read())).ms).toBe(0);
  });
});
