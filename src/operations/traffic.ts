import { randomUUID } from 'node:crypto';
import { minutes } from '../metrics.ts';
import type { Files } from '../storage/files.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DIRECTORY = 'state/traffic';

/**
 * Shares what this process has sent and fetched with the other replicas, once a minute. Returns a function that adds up
 * each minute of the last hour, the oldest first.
 */
export function shareTraffic(files: Files) {
  const path = `${DIRECTORY}/${randomUUID()}.json`;
  let written = '{}';
  const write = async () => {
    for (const minute of minutes.keys()) if (minute < Date.now() - HOUR_MS) minutes.delete(minute);
    const text = JSON.stringify(Object.fromEntries(minutes));
    if (text !== written) await files.writeText(path, text).catch(() => {}); // the disk may be full
    written = text;
  };
  setInterval(write, MINUTE_MS).unref();

  return async () => {
    await write();
    const replicas = [Object.fromEntries(minutes)];
    for await (const { path: file, modifiedAt } of files.walk(DIRECTORY)) {
      if (Date.now() - modifiedAt > HOUR_MS) await files.remove(file);
      else if (file !== path) replicas.push(JSON.parse((await files.readText(file)) ?? '{}'));
    }
    const now = Date.now();
    return Array.from({ length: 60 }, (_, index) => {
      const minute = now - (now % MINUTE_MS) - (59 - index) * MINUTE_MS;
      const sum = (name: string) => replicas.reduce((total, counts) => total + (counts[minute]?.[name] ?? 0), 0);
      return {
        time: new Date(minute).toISOString(),
        servedBytes: sum('served'),
        fetchedBytes: sum('fetched'),
        hits: sum('hit'),
        misses: sum('miss'),
        failures: sum('error'),
      };
    });
  };
}
