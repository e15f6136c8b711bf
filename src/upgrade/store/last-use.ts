/**
 * The time of a hash file is the last use of its archive, but the upgrade writes all of them, and a bucket cannot
 * backdate a file. So the times of 0.1 are kept in a table, which counts until the hash file is written again.
 */
import * as z from 'zod';
import { parseDisposable } from '../../common/json.ts';
import type { LastUse } from '../../storage/catalog.ts';
import type { Files } from '../../storage/files.ts';

const DIRECTORY = 'state/last-use';
const TABLE = `${DIRECTORY}/0.1.json`;
/** Its time is the end of the upgrade, by the clock of the store. */
const END = `${DIRECTORY}/end`;

/** Saves the times by path, before any hash is written. The table of an interrupted upgrade stays: it has more. */
export async function saveLastUses(files: Files, times: ReadonlyMap<string, number>): Promise<void> {
  if ((await files.size(TABLE)) === undefined) await files.writeText(TABLE, JSON.stringify([...times]));
}

/** Notes that all hashes are written. */
export async function endLastUses(files: Files): Promise<void> {
  if ((await files.size(END)) === undefined) await files.writeText(END, '');
}

export async function readLastUses(files: Files): Promise<LastUse> {
  for await (const end of files.walk(DIRECTORY)) {
    if (end.path !== END) continue;
    const times = new Map(parseDisposable(z.array(z.tuple([z.string(), z.number()])), await files.readText(TABLE)));
    return (path, hashedAt) => (hashedAt > end.modifiedAt ? hashedAt : (times.get(path) ?? hashedAt));
  }
  return (_path, hashedAt) => hashedAt;
}
