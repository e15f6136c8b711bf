import { hash } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { IssuedTokens } from '../../src/policy/identity/issued-tokens.ts';
import { withLock } from '../../src/storage/file-lock.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const DAY_MS = 86_400_000;

afterEach(() => void vi.useRealTimers());

test('a move that fails leaves the file where it was', async () => {
  const files = new DiskFiles(temporaryDirectory(), temporaryDirectory());
  await files.writeText('a/file', 'bytes');
  await files.writeText('damaged', 'a file in place of the directory');
  await expect(files.move('a/file', 'damaged/a/file')).rejects.toMatchObject({ code: 'STORAGE' });
  expect(await files.readText('a/file')).toBe('bytes');
});

test('a clock that is ahead for a while removes no token, and revives none that was revoked', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const now = Date.now();
  const tokens = new IssuedTokens(openStore(new MemoryFiles()));
  const create = (name: string) => tokens.create({ name, roles: ['read'] }, 90 * DAY_MS, 'admin');
  const [kept] = [await create('kept'), await create('revoked')];
  vi.setSystemTime(now + 100 * DAY_MS);
  expect(await tokens.confirm(hash('sha256', kept.token))).toBeUndefined();
  await create('revoked');
  await tokens.revoke(['revoked']);
  vi.setSystemTime(now);
  expect(await tokens.list()).toMatchObject([{ name: 'kept' }]);
});

test('expired tokens do not pile up beyond a thousand', async () => {
  const files = new MemoryFiles();
  const expired = Array.from({ length: 1_001 }, (_, index) => {
    const time = new Date(index).toISOString();
    return { id: `${index}`, sha256: hash('sha256', time), name: 'a', roles: [], createdAt: time, expiresAt: time };
  });
  files.texts.set('state/tokens.json', JSON.stringify(expired.toReversed()));
  await new IssuedTokens(openStore(files)).create({ name: 'b', roles: ['read'] }, DAY_MS, 'admin');
  const ids = JSON.parse(files.texts.get('state/tokens.json') ?? '').map(({ id }) => id);
  expect([ids.length, ids.includes('0')]).toEqual([1_001, false]);
});

test('a lock holds as long as it can be renewed', async () => {
  vi.useFakeTimers();
  const files = new MemoryFiles();
  await withLock(files, 'a', async (confirm) => {
    await vi.advanceTimersByTimeAsync(60_000);
    expect(confirm).not.toThrow();
    files.isFull = true;
    await vi.advanceTimersByTimeAsync(15_000);
    files.isFull = false;
    await vi.advanceTimersByTimeAsync(15_000);
    expect(confirm).toThrow('a was not changed');
  });
  expect(files.texts.size).toBe(0);
});

test.for([
  { outageMs: 5_000, locksLeft: 0 },
  { outageMs: 25_000, locksLeft: 1 }, // it has expired, so the next caller removes it
])('after an outage of $outageMs ms, $locksLeft lock files are left', async ({ outageMs, locksLeft }) => {
  vi.useFakeTimers();
  const files = new MemoryFiles();
  const remove = vi.spyOn(files, 'remove').mockRejectedValue(new Error('the store is down'));
  expect(await withLock(files, 'a', async () => 'done')).toBe('done');
  await vi.advanceTimersByTimeAsync(outageMs);
  remove.mockRestore();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(files.texts.size).toBe(locksLeft);
  expect(vi.getTimerCount()).toBe(0);
});
