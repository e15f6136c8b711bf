import { expect, test } from 'vitest';
import { LarderError } from '../../src/common/errors.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { Documents } from '../../src/storage/documents.ts';
import type { Files } from '../../src/storage/files.ts';
import { createMetadataCache, silentLogger } from '../support/parts.ts';
import { pass, sleep, timed, useFakeClock } from './clock.ts';

useFakeClock();

/** Returns the documents of a restarted replica. Its directory has `stored`, and each read takes `disk.readMs`. */
async function restartWith(stored: Record<string, unknown>, disk: { readMs: number }): Promise<Documents> {
  const texts = new Map<string, string>();
  const files = {
    readText: (path: string) => sleep(disk.readMs).then(() => texts.get(path)),
    writeText: async (path: string, text: string) => void texts.set(path, text),
  } as Files;
  const start = () => new Documents(files, undefined, silentLogger(), new Metrics());
  for (const [key, value] of Object.entries(stored)) await start().set(key, value, 1e9);
  return start();
}

test.for([450, 900, 1_900, 60_000])(
  'a request that has waited 3 s for the store still gets its six documents when a read of the disk takes %i ms',
  async (readMs) => {
    const cache = createMetadataCache({}, await restartWith({}, { readMs }));
    const request = async () => {
      const startedAt = performance.now();
      await sleep(3_000);
      for (const name of 'abcdef') await cache.read(`list ${name}`, 1e6, () => sleep(50), { startedAt });
    };
    const { error, ms } = await timed(request());
    expect(error).toBeUndefined();
    expect(ms).toBeLessThan(7_000);
  },
);

test('a document that a slow disk returns too late is there for the next request', async () => {
  const documents = await restartWith({ a: 'first', b: 'second' }, { readMs: 1_000 });
  expect((await timed(documents.get('a'))).value).toBe('first');
  expect((await timed(documents.get('b'))).value).toBeUndefined();
  await pass(1_000);
  expect(await timed(documents.get('b'))).toEqual({ value: 'second', ms: 0 });
});

test('a caller that passes a maximum age of 0 waits for a slow disk', async () => {
  const documents = await restartWith({ a: 'first', b: 'second' }, { readMs: 1_000 });
  await timed(documents.get('a'));
  expect((await timed(documents.get('b', 0))).value).toBe('second');
});

test('a late read does not replace a document that has been written since', async () => {
  const documents = await restartWith({ a: 'first', b: 'old' }, { readMs: 1_000 });
  await timed(documents.get('a'));
  await timed(documents.get('b'));
  await documents.set('b', 'new', 1e9);
  await pass(1_000);
  expect((await timed(documents.get('b'))).value).toBe('new');
});

test('a disk that has recovered is used at once, and is later given the full time again', async () => {
  const disk = { readMs: 60_000 };
  const documents = await restartWith({ a: 'first', b: 'second' }, disk);
  expect((await timed(documents.get('a'))).value).toBeUndefined();
  disk.readMs = 10;
  expect((await timed(documents.get('a'))).value).toBe('first');
  await pass(10_000);
  disk.readMs = 1_000;
  expect((await timed(documents.get('b'))).value).toBe('second');
});

const outage = new LarderError('UPSTREAM_UNREACHABLE', 'the registry is down');
const failing = { findTrouble: () => ({ kind: 'failing' as const, error: outage }), mayRefresh: () => false };

test.for([
  ['fails', () => Promise.reject(outage), {}],
  ['is silent', () => sleep(60_000), {}],
  ['is known to be in trouble', () => Promise.reject(outage), { hosts: failing }],
] as const)('a client gets the value from a slow disk if the registry %s', async ([, load, options]) => {
  const documents = await restartWith({ 'list b': { value: 'old', fetchedAt: 1 } }, { readMs: 1_900 });
  await timed(documents.get('list a'));
  const { value } = await timed(createMetadataCache({}, documents).read('list b', 1e6, load, options));
  expect(value).toMatchObject({ value: 'old', stale: { code: 'UPSTREAM_UNREACHABLE' } });
});

test('the wait for a stale value on a silent disk ends at the deadline', async () => {
  const documents = await restartWith({}, { readMs: 60_000 });
  await timed(documents.get('list a'));
  const options = { hosts: failing, startedAt: performance.now() - 6_000 };
  const reading = createMetadataCache({}, documents).read('list b', 1e6, () => Promise.reject(outage), options);
  const { error, ms } = await timed(reading);
  expect([error, Math.round(ms / 100)]).toEqual([outage, 10]);
});
