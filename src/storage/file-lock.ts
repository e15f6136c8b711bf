import { createHash, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { LarderError } from '../common/errors.ts';
import type { FileInfo, Files } from './files.ts';

const LOCKS = 'state/locks';
/** A lock file older than this was left by a process that died, or by an outage of the store. */
const EXPIRES_MS = 20_000;
/** A write must begin within this time after the lock was taken or renewed, so that it ends before the lock expires. */
const WRITE_WITHIN_MS = 10_000;
const RENEW_EVERY_MS = 3_000;
const UNLOCK_AGAIN_MS = 500;
const LONGEST_WAIT_MS = 25_000;

/**
 * Reads, changes and writes a file under a lock that all processes respect. Returns the new text.
 * @param change called once with the current text, or with undefined if the file does not exist
 * @throws STORAGE, and any error of `change`
 */
export function updateText(files: Files, path: string, change: (text: string | undefined) => string): Promise<string> {
  return withLock(files, path, async (confirm) => {
    const before = await files.readText(path);
    const after = change(before);
    confirm();
    if (after !== before) await files.writeText(path, after);
    return after;
  });
}

/**
 * Runs a function while holding the lock for a path. The lock works across processes.
 *
 * Each caller writes its own lock file and then lists all lock files for the path. It continues only if its file is the
 * only one. When two callers compete, at least the later one sees the other's file, so this needs neither Redis nor
 * conditional writes.
 * @param work must call `confirm` before it writes. `confirm` throws if the lock may have expired
 * @throws STORAGE, and any error of `work`
 */
export async function withLock<T>(
  files: Files,
  path: string,
  work: (confirm: () => void) => Promise<T>,
  longestWaitMs: number = LONGEST_WAIT_MS,
): Promise<T> {
  const prefix = `${LOCKS}/${createHash('sha256').update(path).digest('hex').slice(0, 16)}`;
  const deadline = performance.now() + longestWaitMs;
  for (let attempt = 1; performance.now() < deadline; attempt += 1) {
    const lock = `${prefix}-${randomUUID()}`;
    const lockedAt = performance.now();
    try {
      await files.writeText(lock, path);
      if (await isOnlyLock(files, lock, prefix)) return await hold(files, path, lock, lockedAt, work);
    } finally {
      await unlock(files, lock);
    }
    await delay(Math.random() * Math.min(20 * 2 ** attempt, 1_000));
  }
  throw busy(path);
}

/** Removes a lock file. If that fails, keeps trying in the background until the lock has expired. */
async function unlock(files: Files, lock: string, expiresAt = performance.now() + EXPIRES_MS): Promise<void> {
  await files.remove(lock).catch(() => {
    if (performance.now() < expiresAt) setTimeout(() => unlock(files, lock, expiresAt), UNLOCK_AGAIN_MS).unref();
  });
}

/** Renews a lock file while a function runs, so that the lock does not expire. */
async function hold<T>(
  files: Files,
  path: string,
  lock: string,
  lockedAt: number,
  work: (confirm: () => void) => Promise<T>,
): Promise<T> {
  let renewedAt = lockedAt;
  let renewing: Promise<void> = Promise.resolve();
  const isHeld = (): boolean => performance.now() - renewedAt <= WRITE_WITHIN_MS;
  const renew = async (): Promise<void> => {
    const startedAt = performance.now();
    if (!isHeld()) return;
    await files.writeText(lock, path);
    if (isHeld()) renewedAt = startedAt; // after a longer gap, another caller may have had the lock
  };
  const timer = setInterval(() => {
    renewing = renewing.then(renew).catch(() => {}); // `confirm` throws if renewals have failed for too long
  }, RENEW_EVERY_MS);
  try {
    return await work(() => {
      if (!isHeld()) throw busy(path);
    });
  } finally {
    clearInterval(timer);
    await renewing;
  }
}

function busy(path: string): LarderError {
  return new LarderError('STORAGE', `${path} was not changed, because the store is busy or slow`, {
    hint: 'try again',
  });
}

/**
 * Returns whether no other caller has a lock file, and removes expired lock files. It compares only the store's
 * timestamps, because the clocks of replicas may differ.
 */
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
