import { expect, test, vi } from 'vitest';
import { Validity } from '../../src/cache/validity.ts';
import { type ErrorCode, LarderError } from '../../src/common/errors.ts';
import { inMemory } from '../../src/storage/metadata-store.ts';
import { createMetadataCache } from '../support/parts.ts';
import { pass, sleep, timed, useFakeClock } from './clock.ts';

useFakeClock();

const FRESH_MS = 300_000;
const createCache = () => createMetadataCache({ deadlineMs: 7_000, patienceMs: 1_500, absentMs: 60_000, keepMs: 1e10 });
const fail = (code: ErrorCode) => () => Promise.reject(new LarderError(code, code));

async function cacheWithOldAnswer() {
  const cache = createCache();
  await cache.read('list a', FRESH_MS, async () => 'old');
  await pass(FRESH_MS);
  return cache;
}

test('all who wait share one request, and nobody asks while its answer is fresh', async () => {
  const cache = createCache();
  const load = vi.fn(() => sleep(100).then(() => 'new'));
  const validity = new Validity();
  await timed(Promise.all([1, 2, 3].map(() => cache.read('list a', FRESH_MS, load, { validity }))));
  await pass(FRESH_MS - 1_000);
  await cache.read('list a', FRESH_MS, load);
  expect([load.mock.calls.length, validity.holds()]).toEqual([1, true]);
  await pass(1_000);
  expect(validity.holds()).toBe(false);
  await timed(cache.read('list a', FRESH_MS, load));
  expect(load.mock.calls).toEqual([[undefined], ['new']]);
});

test.for<[ErrorCode, string | undefined]>([
  ['UPSTREAM_UNREACHABLE', 'old'],
  ['UPSTREAM_REFUSED', 'old'],
  ['UPSTREAM_INVALID', 'old'],
  ['NOT_FOUND', undefined],
  ['BLOCKED', undefined],
  ['INTEGRITY', undefined],
])('after %s, the answer is %s', async ([code, expected]) => {
  const { value, error } = await timed((await cacheWithOldAnswer()).read('list a', FRESH_MS, fail(code)));
  expect([value?.value, value?.stale ?? error]).toMatchObject([expected, { code }]);
});

test('a late answer is kept for the next client', async () => {
  const cache = await cacheWithOldAnswer();
  const first = await timed(cache.read('list a', FRESH_MS, () => sleep(5_000).then(() => 'new')));
  expect([first.value?.value, Math.round(first.ms / 100)]).toEqual(['old', 15]);
  await pass(4_000);
  expect((await cache.read('list a', FRESH_MS, fail('UPSTREAM_INVALID'))).value).toBe('new');
});

test('without anything to stand in, the wait ends at the deadline', async () => {
  const { error, ms } = await timed(createCache().read('list a', FRESH_MS, () => sleep(60_000)));
  expect([error, Math.round(ms / 100)]).toMatchObject([{ code: 'UPSTREAM_UNREACHABLE' }, 70]);
});

test('an answer that lacks what a client wants is asked for again after 10 s', async () => {
  const cache = createCache();
  const read = async (value: string) =>
    (await cache.read('list a', FRESH_MS, async () => value, { isComplete: (list) => list === 'new' })).value;
  await read('old');
  expect(await read('new')).toBe('old');
  await pass(10_000);
  expect(await read('new')).toBe('new');
});

test('a refresh without news renews an answer; with news, the first client has it confirmed', async () => {
  const cache = await cacheWithOldAnswer();
  const refresh = (value: string) =>
    cache.refresh(
      'list a',
      async () => value,
      (earlier, later) => earlier !== later,
    );
  const read = () => cache.read('list a', FRESH_MS, fail('UPSTREAM_UNREACHABLE'));
  await refresh('old');
  expect((await read()).stale).toBeUndefined();
  await refresh('new');
  await refresh('new');
  expect((await read()).stale).toBeDefined();
  await cache.read('list a', FRESH_MS, async () => 'new');
  expect(await read()).toEqual({ value: 'new', fetchedAt: Date.now() });
});

test('an answer that its upstream has replaced by "not found" does not come back while the host is in trouble', async () => {
  const cache = createMetadataCache({ deadlineMs: 7_000, patienceMs: 1_500, absentMs: 1, keepMs: 1e9 });
  const error = new LarderError('UPSTREAM_UNREACHABLE', 'the registry is down');
  const hosts = { findTrouble: () => ({ kind: 'failing' as const, error }), mayRefresh: () => true };
  const read = (load: () => Promise<boolean>, options = {}) => timed(cache.read('access a', 0, load, options));
  await read(async () => true);
  expect((await read(() => Promise.reject(error), { hosts })).value?.value).toBe(true);
  await pass(100);
  await read(() => Promise.reject(new LarderError('NOT_FOUND', 'hidden from a revoked token')));
  cache.forgetAbsent();
  expect((await read(() => Promise.reject(error), { hosts })).error).toBe(error);
  await read(async () => true);
  expect((await read(() => Promise.reject(error), { hosts })).value?.value).toBe(true);
});

test('a disk that stalls does not hold a client for whom an old answer is in memory', async () => {
  const { get, set } = inMemory();
  const stalling = async <T>(key: string, maxAgeMs?: number) =>
    maxAgeMs === 0 ? sleep(2_000).then(() => get<T>(key)) : get<T>(key);
  const options = { deadlineMs: 7_000, patienceMs: 1_500, absentMs: 1, keepMs: 1e9 };
  const cache = createMetadataCache(options, { get: stalling, set });
  await timed(cache.read('versions a', 1_000, async () => 'old'));
  await pass(1_000);
  const { value, ms } = await timed(cache.read('versions a', 1_000, async (earlier) => `after ${earlier}`));
  expect(value?.value).toBe('after old');
  expect(ms).toBeLessThan(200);
});

test.for([
  ['client', ['limited', 'new', 'new'], 1],
  ['mirror', ['limited', 'limited', 'limited'], 0],
] as const)('a rate limit of the %s gives the callers of one fetch %j', async ([limited, expected, loads]) => {
  const cache = createCache();
  const refused = () =>
    sleep(100).then(() => Promise.reject(new LarderError('UPSTREAM_UNREACHABLE', 'limited', { limited })));
  const load = vi.fn(() => sleep(100).then(() => 'new'));
  const read = (each: () => Promise<string>) =>
    cache.read('list a', FRESH_MS, each).then(
      ({ value }) => value,
      ({ message }) => message,
    );
  expect((await timed(Promise.all([refused, load, load].map(read)))).value).toEqual(expected);
  expect(load).toHaveBeenCalledTimes(loads);
});
