import * as z from 'zod';
import { blockReason } from '../../config.ts';
import type { Blocks } from '../../policy/blocks.ts';
import { clientOf } from '../access.ts';
import { proposalQuery, proposals } from './proposals.ts';
import { type Route, route } from './route.ts';

const patterns = z.array(z.string()).min(1);
const block = z.object({
  pattern: z.string(),
  reason: z.string(),
  source: z.enum(['settings', 'api']),
  by: z.string().optional(),
  at: z.string().optional(),
});
const common = { path: '/blocks', role: 'admin', answer: z.object({ blocks: z.array(block) }) } as const;

export function blockRoutes(blocks: Blocks): Route[] {
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the blocks',
      query: proposalQuery,
      answer: common.answer.extend({ proposals: proposals.optional() }),
      handle: ({ query: { pattern } }) => ({
        blocks: blocks.list(),
        proposals: pattern.length > 0 ? blocks.propose(pattern) : undefined,
      }),
    }),
    route({
      ...common,
      method: 'put',
      summary: 'Refuse what the patterns cover to all clients, stored or not',
      body: z.strictObject({ patterns, reason: blockReason }),
      isChange: true,
      handle: async ({ body, res }) => {
        await blocks.add(body.patterns, body.reason, clientOf(res).name);
        return { blocks: blocks.list() };
      },
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Lift the blocks with these patterns',
      body: z.strictObject({ patterns }),
      isChange: true,
      handle: async ({ body }) => {
        await blocks.lift(body.patterns);
        return { blocks: blocks.list() };
      },
    }),
  ];
}
