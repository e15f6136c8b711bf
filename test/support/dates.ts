import { DAY_MS } from '../../src/common/timing.ts';

const loadedAt = Date.now();

/**
 * Returns a regular expression, as text, for the date in so many days. If midnight UTC has passed during the tests, Larder
 * may have counted from either day, so both match. Call it after Larder has noted the time.
 */
export function dayPattern(days: number): string {
  const dates = [loadedAt, Date.now()].map((time) => new Date(time + days * DAY_MS).toISOString().slice(0, 10));
  return `(?:${dates.join('|')})`;
}
