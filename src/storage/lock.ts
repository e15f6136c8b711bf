import { createHash, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { LarderError } from '../errors.ts';
import type { FileInfo, Files } from './files.ts';

const LOCKS = 'state/locks';
/** An older lock file was left by a process that died. */
const EXPIRES_MS = 20_000;
/** A write begins within this time or not at all, so that it ends before the lock expires. */
const WRITE_WITHIN_MS = 10_000;
const LONGEST_WAIT_MS = 25_000;

/**
 * Reads a file, changes it and writes it, while no other caller in any process does. Returns the new text.
 *
 * Each caller writes a lock file of its own and then lists them all. It goes on if its file is the only one. Of two
 * callers, at least the later one sees the other, so this needs neither Redis nor conditional writes.
 * @param change is called once, with undefined when there is no such file
 * @throws STORAGE, and what `change` throws
 */
export async function updateText(
  files: Files,
  path: string,
  change: (text: string | undefined) => string,
): Promise<string> {
  const prefix = `${LOCKS}/${createHash('sha256').update(path).digest('hex').slice(0, 16)}`;
  const deadline = performance.now() + LONGEST_WAIT_MS;
  for (let attempt = 1; performance.now() < deadline; attempt += 1) {
    const lock = `${prefix}-${randomUUID()}`;
    const lockedAt = performance.now();
    try {
      await files.writeText(lock, path);
      if (await isOnlyLock(files, lock, prefix)) {
        const before = await files.readText(path);
        const after = change(before);
        if (performance.now() - lockedAt > WRITE_WITHIN_MS) break;
        if (after !== before) await files.writeText(path, after);
        return after;
      }
    } finally {
      await files.remove(lock).catch(() => {}); // it expires
    }
    await delay(Math.random() * Math.min(20 * 2 ** attempt, 1_000));
  }
  throw new LarderError('STORAGE', `${path} was not changed, because the store is busy or slow`, { hint: 'try again' });
}

/** Removes expired locks on the way. Compares the store's times only, because the clocks of replicas may differ. */
async function isOnlyLock(files: Files, path: string, prefix: string): Promise<boolean> {
  const locks: FileInfo[] = [];
  for await (const lock of files.walk(LOCKS)) {
    if (lock.path.startsWith(prefix)) locks.push(lock);
  }
  const own = locks.find((lock) => lock.path === path);
  if (!own) return false;
  const expired = locks.filter((lock) => own.modifiedAt - lock.modifiedAt > EXPIRES_MS);
  await Promise.all(expired.map((lock) => files.remove(lock.path)));
  return locks.length - expired.length === 1;
}
