/**
 * A command that root runs beside a server must not leave files that the server cannot read or replace. It cannot give up
 * its rights, because it still reads root's files and loads code. So it hands over each file that it creates in the store.
 */
import { lchown, mkdir, open, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';

/** Like the user of a process, this holds for all of it. */
let owner: { readonly uid: number; readonly gid: number } | undefined;

/** From now on, gives new files to the user who runs the server, if this process is root and that user is not. */
export async function actForOwnerOf(data: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  // The directory itself may belong to root and be open to a group.
  const found = await Promise.all([join(data, 'state/format.json'), data].map((path) => stat(path).catch(() => {})));
  owner = found.find((stats) => stats && stats.uid !== 0) ?? undefined;
}

export function isActingForOwner(): boolean {
  return owner !== undefined;
}

export async function giveToOwner(path: string): Promise<void> {
  if (owner) await lchown(path, owner.uid, owner.gid);
}

/** Creates a directory and those above it. */
export async function makeDirectory(directory: string): Promise<void> {
  const first = await mkdir(directory, { recursive: true });
  if (!owner || first === undefined) return;
  const parent = dirname(resolve(first));
  for (let path = resolve(directory); path.length > parent.length; path = dirname(path)) await giveToOwner(path);
}

/** Creates an empty file for the owner, unless there is one. For a log to which both append. */
export async function createForOwner(path: string): Promise<void> {
  if (!owner) return;
  const file = await open(path, 'wx').catch(() => undefined); // whoever appends reports the reason
  await file?.chown(owner.uid, owner.gid).finally(() => file.close());
}
