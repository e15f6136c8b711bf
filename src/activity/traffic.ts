import * as z from 'zod';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { type Infer, time } from '../schemas.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';

const MINUTE_MS = 60_000;
const MINUTES = 60;

export const minuteSchema = z.object({
  time: time.describe('The beginning of the minute'),
  servedBytes: z.number(),
  fetchedBytes: z.number(),
  hits: z.number(),
  misses: z.number(),
  failures: z.number(),
});
export type Minute = Infer<typeof minuteSchema>;

/** What all replicas have sent and fetched in the last hour. */
export class Traffic extends Tally<[minute: number, name: string]> {
  constructor(files: Files, logger: Logger, { minutes }: Metrics) {
    const collect = () => minutes.take();
    super(files, 'state/counts-v1/traffic.json', logger, { maxRows: 1_000, maxAgeMs: MINUTES * MINUTE_MS, collect });
  }

  /** Lists each minute, the oldest first. */
  async list(): Promise<Minute[]> {
    const counts = new Map((await this.read()).rows.map(([key, count]) => [key.join(' '), count]));
    const now = Date.now();
    return Array.from({ length: MINUTES }, (_, index) => {
      const minute = now - (now % MINUTE_MS) - (MINUTES - 1 - index) * MINUTE_MS;
      const sum = (name: string): number => counts.get(`${minute} ${name}`) ?? 0;
      return {
        time: new Date(minute).toISOString(),
        servedBytes: sum('served'),
        fetchedBytes: sum('fetched'),
        hits: sum('hit'),
        misses: sum('miss'),
        failures: sum('error'),
      };
    });
  }
}
