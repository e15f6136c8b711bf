import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { allowanceSchema } from '../policy/rules/allowances.ts';
import { resolveMirrorName } from '../policy/rules/mirror-names.ts';
import { proposeAllRegistries } from '../policy/rules/other-registries.ts';
import type { Infer } from '../schemas.ts';
import { blockReason } from '../settings/schema.ts';
import { allowanceOutcomeSchema, findOutcomes } from './allowance-outcomes.ts';
import type { AdminParts } from './parts.ts';
import { proposalQuery, proposals } from './proposals.ts';

const patterns = z.array(z.string()).min(1).max(100).describe('Each names one version: "*/hashicorp/aws 5.1.0"');

const allowanceListSchema = z.object({ allowed: z.array(allowanceSchema), proposals });
export type AllowanceList = Infer<typeof allowanceListSchema>;

const outcomeListSchema = z.object({
  outcomes: z.array(allowanceOutcomeSchema).describe('What clients get now, at each registry'),
});
export type OutcomeList = Infer<typeof outcomeListSchema>;

export function allowanceRoutes({ allowances, browse, config }: AdminParts): Route[] {
  const registries = Object.keys(config.upstreams.hosts);
  /** @param listed stored patterns, which stay as they are, so that they can be removed after a change of hostname */
  const resolveAll = (texts: string[], host: string | undefined, listed: string[] = []): Map<string, string> =>
    new Map(texts.map((text) => [text, listed.includes(text) ? text : resolveMirrorName(text, config, host)]));
  const common = { path: '/allowed', role: 'admin' } as const;
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the versions that were let in before the end of their cooldown',
      query: proposalQuery,
      answer: allowanceListSchema,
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
      answer: outcomeListSchema,
      handle: async ({ body, req, res }) => {
        const resolved = resolveAll(body.patterns, req.headers.host);
        await allowances.add([...resolved.values()], body.reason, clientOf(res).name);
        return { outcomes: await findOutcomes(resolved, allowances, browse) };
      },
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Hold these versions back again, unless they are stored',
      body: z.strictObject({ patterns }),
      isChange: true,
      answer: outcomeListSchema,
      handle: async ({ body, req }) => {
        const listed = (await allowances.list()).map(({ pattern }) => pattern);
        const resolved = resolveAll(body.patterns, req.headers.host, listed);
        await allowances.remove([...resolved.values()]);
        return { outcomes: await findOutcomes(resolved, allowances, browse) };
      },
    }),
  ];
}
