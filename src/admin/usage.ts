import * as z from 'zod';
import type { Failures } from '../activity/failures.ts';
import type { Usage } from '../activity/usage.ts';
import { type Route, route } from '../http/route.ts';
import { kind, paged, paging, patterns, time } from '../http/schemas.ts';

const counted = z.object({ client: z.string(), count: z.number(), lastAt: time });
const download = counted.extend({ kind, address: z.string(), version: z.string().optional() });
const failure = counted.extend({ status: z.number(), code: z.string(), reason: z.string(), path: z.string() });

export function usageRoutes(usage: Usage, failures: Failures): Route[] {
  return [
    route({
      method: 'get',
      path: '/usage',
      summary: 'List who has downloaded what, the latest first',
      role: 'admin',
      query: paging.extend({
        pattern: z.union([z.string(), patterns]).default('*').describe('As for a block; may be repeated'),
        address: z.string().optional().describe('Leaves out all other addresses'),
      }),
      answer: paged.extend({ since: time.describe('Earlier downloads may be missing'), items: z.array(download) }),
      handle: ({ query }) => usage.report({ ...query, patterns: [query.pattern].flat() }),
    }),
    route({
      method: 'get',
      path: '/failures',
      summary: 'List the latest requests that failed or that a rule refused',
      role: 'admin',
      answer: z.object({ failed: z.array(failure), refused: z.array(failure) }),
      handle: () => failures.list(),
    }),
  ];
}
