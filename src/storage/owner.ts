/**
 * If root runs a command on a server's store, the command must not leave files that the server cannot read or replace.
 * It cannot drop its privileges, because it still has to read root's files and load code. So it changes the owner of
 * each file that it creates in the store.
 */
import { lchown, mkdir, open, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';

/** The user who gets new files. Like the user ID of a process, this applies to the whole process. */
let owner: { readonly uid: number; readonly gid: number } | undefined;

/** If this process runs as root and the server does not, gives all files created from now on to the server's user. */
export async function actForOwnerOf(data: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  // Check a state file first, because the directory itself may belong to root and be writable for a group.
  const found = await Promise.all([join(data, 'state/format.json'), data].map((path) => stat(path).catch(() => {})));
  owner = found.find((stats) => stats && stats.uid !== 0) ?? undefined;
}

export function isActingForOwner(): boolean {
  return owner !== undefined;
}

export async function giveToOwner(path: string): Promise<void> {
  if (owner) await lchown(path, owner.uid, owner.gid);
}

/** Creates a directory and its missing parents. */
export async function makeDirectory(directory: string): Promise<void> {
  const first = await mkdir(directory, { recursive: true });
  if (!owner || first === undefined) return;
  const parent = dirname(resolve(first));
  for (let path = resolve(directory); path.length > parent.length; path = dirname(path)) await giveToOwner(path);
}

/**
 * Creates an empty file for the server's user, unless it exists. Use it for a log that root and the server both append
 * to.
 */
export async function createForOwner(path: string): Promise<void> {
  if (!owner) return;
  const file = await open(path, 'wx').catch(() => undefined); // the code that appends reports any error
  await file?.chown(owner.uid, owner.gid).finally(() => file.close());
}
