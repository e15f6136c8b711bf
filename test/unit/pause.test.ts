import { describe, expect, test, vi } from 'vitest';
import { Background } from '../../src/background.ts';
import { LarderError } from '../../src/errors.ts';
import { Metrics } from '../../src/metrics.ts';
import { TIMING } from '../../src/timing.ts';
import { HostHealth } from '../../src/upstream/health.ts';
import { readPause } from '../../src/upstream/pause.ts';
import { SharedPauses } from '../../src/upstream/shared-pauses.ts';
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
  ['a date', 503, () => ({ headers: { 'retry-after': inSeconds(120).toUTCString() } }), 120],
  [
    'a date by a wrong clock',
    503,
    () => ({ headers: { date: inSeconds(-600).toUTCString(), 'retry-after': inSeconds(-570).toUTCString() } }),
    30,
  ],
  ['a day', 429, () => ({ headers: { 'retry-after': '86400' } }), 3_600],
  ['a time in the past', 429, () => ({ headers: { 'retry-after': '-5' } }), undefined],
  ['no time', 429, () => ({}), undefined],
  ['no time at GitHub', 429, () => ({ url: new URL('https://github.com/acme/net') }), 60],
  ['Retry-After alone', 403, () => ({ headers: { 'retry-after': '30' } }), 30],
  ['a secondary limit', 403, () => ({ text: '{"message":"You have exceeded a secondary rate limit."}' }), 60],
  ['a limit that is used up', 403, () => ({ headers: usedUp() }), 900],
  ['a limit that is not used up', 403, () => ({ headers: { ...usedUp(), 'x-ratelimit-remaining': '7' } }), undefined],
  ['Retry-After', 404, () => ({ headers: { 'retry-after': '60' } }), undefined],
])('the pause for %s with %i', ([, statusCode, more, seconds]) => {
  const pause = readPause({ url, statusCode, headers: {}, text: '', authorization: undefined, ...more() });
  expect(pause && Math.floor((pause.until - Date.now()) / 1_000)).toBe(seconds);
});

describe('the record of a host', () => {
  const createHealth = () => {
    const health = new HostHealth(TIMING, new Metrics());
    const logger = silentLogger();
    health.start(new Background(logger), logger);
    return { health, state: health.of(() => [url]) };
  };

  test('holds the probes back during a pause, and lets them go on afterwards', async () => {
    const { health, state } = createHealth();
    const probe = vi.fn(async () => {});
    const down = new LarderError('UPSTREAM_UNREACHABLE', 'no answer', { isHostDown: true });
    await health.watch({ url, upstream, isDownload: false, probe }, () => Promise.reject(down)).catch(() => {});
    health.notePause(url, { until: Date.now() + 60_000, status: 429 });
    await pass(59_000);
    expect(probe).not.toHaveBeenCalled();
    expect(state.findTrouble()?.error.retryAfter).toBe(1);
    await pass(2_000);
    expect(probe).toHaveBeenCalledOnce();
    expect(state.findTrouble()).toBeUndefined();
  });

  test('lets requests with credentials pass a limit for those without', () => {
    const { health, state } = createHealth();
    health.notePause(url, {
      until: Date.now() + 60_000,
      status: 403,
      limit: 'rate limit',
      loginSetting: 'github.token',
    });
    expect(() => health.requireNoPause(url, false)).toThrow('the rate limit of registry.test is used up until');
    expect(state.findTrouble()?.error.hint).toContain('set github.token');
    health.requireNoPause(url, true);
    expect(state.findTrouble()).toBeUndefined();
    health.notePause(url, { until: Date.now() + 10_000, status: 429 });
    expect(() => health.requireNoPause(url, true)).toThrow('asked for a pause');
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
  const create = (files: MemoryFiles, storeMs = 0) =>
    new SharedPauses({ files, redis: undefined, storeMs, logger: silentLogger() });
  const pauseOf = (origin: string, ms = 60_000) => ({ origin, until: Date.now() + ms, status: 429 });

  test('of two replicas add up', async () => {
    const files = new MemoryFiles();
    const pauses = [pauseOf('https://a.test'), pauseOf('https://b.test')];
    for (const pause of pauses) await timed(create(files).add(pause));
    expect((await timed(create(files).read())).value).toEqual(expect.arrayContaining(pauses));
  });

  test.for([
    ['is damaged', () => '[{'],
    ['has a pause of a day', () => JSON.stringify([pauseOf('https://a.test', 86_400_000)])],
  ] as const)('stop nothing when their file %s', async ([, text]) => {
    const files = new MemoryFiles();
    await timed(files.writeText('state/pauses.json', text()));
    expect((await timed(create(files).read())).value).toEqual([]);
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
