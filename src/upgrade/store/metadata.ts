/** Reads the two things in the metadata of 0.1 that cannot be fetched again: the seal and the first-seen dates. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import * as z from 'zod';
import { within } from '../../common/async.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Redis } from '../../storage/redis.ts';
import { readLmdb } from './lmdb.ts';

export const METADATA_FILE = 'metadata/metadata.mdb';
const WANTED_KEY = /^(?:larder::)?v1:(seal|first-seen:.+)$/;
const REDIS_DEADLINE_MS = 300_000;

const entrySchema = z.object({ value: z.object({ value: z.unknown() }) });

/** Values as JSON, with the key `seal` or `first-seen:ADDRESS`. A key may occur twice. */
export type Metadata = (readonly [key: string, json: string])[];

/** Reads both the file in the data directory and Redis. @throws STORAGE */
export async function readMetadata(data: string, redis: Redis | undefined): Promise<Metadata> {
  const entries = [...(await readFromFile(join(data, METADATA_FILE))), ...(redis ? await readFromRedis(redis) : [])];
  return entries.map(([key, text]) => [
    key.replace(WANTED_KEY, '$1'),
    JSON.stringify(parseDisposable(entrySchema, text)?.value.value ?? null),
  ]);
}

async function readFromFile(path: string): Promise<Metadata> {
  if (!existsSync(path)) return [];
  try {
    const records = await readLmdb(path, (key) => WANTED_KEY.test(key));
    return Array.from(records, ([key, record]) => {
      // A checksum, the time of expiry, and the entry on the next line.
      const [, checksum, checked = '', text = ''] = /^(\w+) (\S+\n(.*))$/s.exec(record) ?? [];
      if (crc32(key + checked).toString(16) !== checksum) throw new Error(`its entry ${key} is damaged`);
      return [key, text];
    });
  } catch (cause) {
    throw new LarderError('STORAGE', `${METADATA_FILE} of Larder 0.1 cannot be read: ${explain(cause)}`, {
      hint: 'stop 0.1 and start again, or remove the file to upgrade without the dates of the cooldown',
    });
  }
}

async function readFromRedis(redis: Redis): Promise<Metadata> {
  const scan = async (): Promise<Metadata> => {
    await redis.ready;
    const entries: Metadata = [];
    for await (const [key, text] of redis.openStore('larder').iterator('larder')) {
      if (text !== undefined && WANTED_KEY.test(key)) entries.push([key, text]);
    }
    return entries;
  };
  return within(REDIS_DEADLINE_MS, scan(), () => new Error('it takes too long')).catch(({ message }) => {
    throw new LarderError('STORAGE', `the seal of Larder 0.1 may be in Redis, which cannot be read: ${message}`, {
      hint: 'start again when Redis is back, or once without redis.url and then check the seal',
    });
  });
}
