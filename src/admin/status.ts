import * as z from 'zod';
import { PLURALS } from '../address/pattern.ts';
import type { Status } from '../doctor/status.ts';
import { type Route, route } from '../http/route.ts';
import { time } from '../http/schemas.ts';

const registry = z.object({
  hostname: z.string(),
  lastTrouble: z.object({ at: time, message: z.string() }).optional(),
});
const counts = Object.fromEntries(Object.values(PLURALS).map((name) => [name, z.number()]));
const stored = z.object({ ...counts, files: z.number(), bytes: z.number(), limit: z.number().nullable() });
const minute = z.object({
  time,
  servedBytes: z.number(),
  fetchedBytes: z.number(),
  hits: z.number(),
  misses: z.number(),
  failures: z.number(),
});

export function statusRoutes(getStatus: () => Promise<Status>): Route[] {
  return [
    route({
      method: 'get',
      path: '/status',
      summary: 'Get the state of the store and the registries, and the traffic of the last hour',
      role: 'admin',
      answer: z.object({
        sealed: z.boolean(),
        warnings: z.array(z.string()).describe('What fails although clients are served, such as Redis'),
        registries: z.array(registry),
        stored,
        traffic: z.array(minute),
        unknown: z
          .array(z.enum(['stored', 'traffic']))
          .describe('The fields whose figures could not be read, and mean nothing'),
      }),
      handle: getStatus,
    }),
  ];
}
