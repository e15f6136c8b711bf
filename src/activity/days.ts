import * as z from 'zod';
import type { KindName, Subject } from '../address/pattern.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { DAY_MS } from '../common/timing.ts';
import { type Infer, time } from '../schemas.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';

const DAYS = 30;

export const daySchema = z.object({
  time: time.describe('The beginning of the day, in UTC'),
  sentBytes: z.number().describe('The size of the archives, packages and tools that clients have downloaded'),
  fetchedBytes: z.number().describe('The size of the archives, packages and tools that were fetched from upstreams'),
  hits: z.number(),
  misses: z.number(),
});
export type Day = Infer<typeof daySchema>;

type Key = [day: number, name: string] | [day: number, kind: KindName, address: string];

export interface Period {
  /** The beginning of the first of the 30 days, in milliseconds since the epoch. */
  readonly start: number;
  /** From when the counts are complete. It is later than `start` if counting began during the 30 days. */
  readonly since: number;
  /** The oldest first. Days on which nothing was being counted are left out, because a 0 would be false. */
  readonly days: readonly Day[];
  /** An address has one entry for each day on which it was downloaded. */
  readonly downloads: readonly (Subject & { readonly count: number })[];
}

/** Counts the traffic and the downloads of each day. `Usage` cannot tell these: it has one total for all time. */
export class Days extends Tally<Key> {
  constructor(files: Files, logger: Logger, { days }: Pick<Metrics, 'days'>) {
    const collect = () => days.take();
    super(files, 'state/counts-v1/days.json', logger, { maxRows: 20_000, maxAgeMs: DAYS * DAY_MS, collect });
  }

  recordDownload({ kind, address }: Subject): void {
    this.add([startOfDay(Date.now()), kind, address]);
  }

  /** Returns the counts of today and of the 29 days before it. @throws STORAGE */
  async readPeriod(): Promise<Period> {
    const counts = await this.read();
    const start = startOfDay(Date.now()) - (DAYS - 1) * DAY_MS;
    const since = Math.max(start, counts.since);
    const traffic = new Map<string, number>();
    const downloads: Period['downloads'][number][] = [];
    for (const [key, count] of counts.rows) {
      if (key.length === 2) traffic.set(key.join(' '), count);
      else if (key[0] >= start) downloads.push({ kind: key[1], address: key[2], count });
    }
    const describe = (day: number): Day => {
      const sum = (name: string): number => traffic.get(`${day} ${name}`) ?? 0;
      const time = new Date(day).toISOString();
      return { time, sentBytes: sum('sent'), fetchedBytes: sum('fetched'), hits: sum('hit'), misses: sum('miss') };
    };
    const all = Array.from({ length: DAYS }, (_, index) => start + index * DAY_MS);
    return { start, since, days: all.filter((day) => day >= startOfDay(since)).map(describe), downloads };
  }
}

function startOfDay(time: number): number {
  return time - (time % DAY_MS);
}
