import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { time } from '../http/schemas.ts';
import type { Browse } from '../inventory/browse.ts';
import type { Allowances } from '../policy/allowances.ts';
import { proposeAllRegistries } from '../policy/other-registries.ts';
import { blockReason } from '../settings/schema.ts';
import { findOutcomes } from './allowance-outcomes.ts';
import { proposalQuery, proposals } from './proposals.ts';

const patterns = z.array(z.string()).min(1).max(100).describe('Each names one version: "*/hashicorp/aws 5.1.0"');
const allowed = z.array(z.object({ pattern: z.string(), reason: z.string().optional(), by: z.string(), at: time }));
const outcome = z.object({
  pattern: z.string(),
  release: z.string(),
  state: z.enum(['offered', 'withheld', 'absent', 'unchecked']),
  message: z.string(),
});

/** @param registries the hostnames of `upstreams.hosts` */
export function allowanceRoutes(allowances: Allowances, browse: Browse, registries: readonly string[]): Route[] {
  const common = { path: '/allowed', role: 'admin' } as const;
  const answer = z.object({ outcomes: z.array(outcome).describe('What clients get now, at each registry') });
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the versions that were let in before the end of their cooldown',
      query: proposalQuery,
      answer: z.object({ allowed, proposals }),
      handle: async ({ query }) => {
        const all = await allowances.list();
        const existing = all.map(({ pattern }) => pattern);
        return { allowed: all, proposals: proposeAllRegistries(query.pattern, existing, registries) };
      },
    }),
    route({
      ...common,
      method: 'put',
      summary: 'Let versions in before the end of their cooldown; blocks and all other rules still hold',
      body: z.strictObject({ patterns, reason: blockReason.optional() }),
      isChange: true,
      answer,
      handle: async ({ body, res }) => {
        await allowances.add(body.patterns, body.reason, clientOf(res).name);
        return { outcomes: await findOutcomes(body.patterns, allowances, browse) };
      },
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Hold these versions back again, unless they are stored',
      body: z.strictObject({ patterns }),
      isChange: true,
      answer,
      handle: async ({ body }) => {
        await allowances.remove(body.patterns);
        return { outcomes: await findOutcomes(body.patterns, allowances, browse) };
      },
    }),
  ];
}
