import * as z from 'zod';
import { recentFailuresSchema } from '../activity/failures.ts';
import { usageReportSchema } from '../activity/usage.ts';
import { type Route, route } from '../http/route.ts';
import { pagingSchema } from '../paging.ts';
import { patterns } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

export function usageRoutes({ counts: { usage, failures } }: AdminParts): Route[] {
  return [
    route({
      method: 'get',
      path: '/usage',
      summary: 'List who has downloaded what, the latest first',
      role: 'admin',
      query: pagingSchema.extend({
        pattern: z.union([z.string(), patterns]).default('*').describe('As for a block; may be repeated'),
        address: z.string().optional().describe('Leaves out all other addresses; its hostname may be *'),
      }),
      answer: usageReportSchema,
      handle: ({ query }) => usage.report({ ...query, patterns: [query.pattern].flat() }),
    }),
    route({
      method: 'get',
      path: '/failures',
      summary: 'List the latest requests that failed or that a rule refused',
      role: 'admin',
      answer: recentFailuresSchema,
      handle: () => failures.list(),
    }),
  ];
}
