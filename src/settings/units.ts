import * as z from 'zod';

const MILLISECONDS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
/** There is no capital M, which could mean months. */
const DURATION_PART = /(\d+(?:\.\d+)?) ?(ms|[smhdwSHDW])/g;
const DURATION = new RegExp(`^(?:${DURATION_PART.source} ?)+$`);
const SIZE = /^(\d+(?:\.\d+)?) ?(?:([kmgtKMGT])([iI])?[bB]?|B)$/;

/** Such as `30s`, `1w` or `1h30m`. The result is in milliseconds. */
export const duration = z
  .string('write it like 30s, 5m or 7d')
  .regex(DURATION, 'write it like 30s, 5m or 7d')
  .transform((text) => {
    let total = 0;
    for (const [, number, unit = ''] of text.matchAll(DURATION_PART))
      total += Number(number) * MILLISECONDS[unit.toLowerCase() as keyof typeof MILLISECONDS];
    return total;
  });

/** Such as `80GB` or `80G`, which are decimal, and `80GiB` or `80Gi`, which are binary. The result is in bytes. */
export const size = z
  .string('write it like 500GB or 2TiB')
  .regex(SIZE, 'write it like 500GB or 2TiB')
  .transform((text) => {
    const [, number, prefix = ' ', binary] = SIZE.exec(text) ?? [];
    return Math.round(Number(number) * (binary ? 1024 : 1000) ** ' KMGT'.indexOf(prefix.toUpperCase()));
  });
