/** Gives a store the counts of earlier days. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const DAY_MS = 86_400_000;

/** Replaces the counts with traffic on each of the last days. Today has the most. */
export function writePastDays(data: string, days: number): void {
  const today = Date.now() - (Date.now() % DAY_MS);
  const rows = Array.from({ length: days }, (_, age) => {
    const day = today - age * DAY_MS;
    const downloads = age === 0 ? 100 : 20 + ((age * 37) % 70);
    const counts = { sent: downloads * 90e6, fetched: 8 * 90e6, hit: downloads - 8, miss: 8 };
    return Object.entries(counts).map(([name, count]) => [[day, name], count, day]);
  });
  const since = today - Math.max(0, days - 1) * DAY_MS;
  mkdirSync(join(data, 'state/counts-v1'), { recursive: true });
  writeFileSync(join(data, 'state/counts-v1/days.json'), JSON.stringify({ since, rows: rows.flat() }));
}
