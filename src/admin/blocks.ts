import * as z from 'zod';
import { Pattern } from '../address/pattern.ts';
import { isPossible } from '../address/version.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { blockListSchema, overlap } from '../policy/rules/block-list.ts';
import { type Block, blockSchema } from '../policy/rules/blocks.ts';
import { importedBlocksSchema } from '../policy/rules/inherited-blocks.ts';
import type { Infer } from '../schemas.ts';
import { blockReason } from '../settings/schema.ts';
import type { AdminParts } from './parts.ts';
import { proposalQuery, proposals } from './proposals.ts';

const patterns = z.array(z.string()).min(1);
const lifted = z
  .array(blockSchema.pick({ pattern: true, reason: true }).extend({ origin: z.string() }))
  .optional()
  .describe('The blocks of other mirrors that are lifted here and still hold there; missing when there are none');
const warnings = z
  .array(z.string())
  .optional()
  .describe('After a lift: the other blocks that refuse the same releases');
const blocksInForceSchema = z.object({ blocks: z.array(blockSchema), lifted, warnings });
export type BlocksInForce = Infer<typeof blocksInForceSchema>;

const common = { path: '/blocks', role: 'admin', answer: blocksInForceSchema } as const;

export function blockRoutes({ policy: { blocks }, access }: AdminParts): Route[] {
  const list = (): BlocksInForce => {
    const lifted = blocks.inherited.listLifted().map(({ pattern, reason, origin }) => ({ pattern, reason, origin }));
    return { blocks: blocks.list(), lifted: lifted.length > 0 ? lifted : undefined };
  };
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the blocks',
      query: proposalQuery.extend({
        check: z.enum(['add', 'lift']).optional().describe('Fail as adding or lifting these patterns would'),
      }),
      answer: common.answer.extend({ proposals: proposals.optional() }),
      handle: async ({ query: { pattern, check } }) => {
        if (check === 'add') blocks.checkAdding(pattern);
        if (check === 'lift') await blocks.checkLifting(pattern);
        return { ...list(), proposals: pattern.length > 0 ? blocks.propose(pattern) : undefined };
      },
    }),
    route({
      ...common,
      method: 'put',
      summary: 'Block the versions that match these patterns, whether they are cached or not',
      body: z.strictObject({ patterns, reason: blockReason }),
      isChange: true,
      handle: async ({ body, res }) => {
        await blocks.add(body.patterns, body.reason, clientOf(res).name);
        return list();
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
        const warnings = body.patterns.flatMap((pattern) => describeOtherBlocks(pattern, blocks.list()));
        return { ...list(), warnings: warnings.length > 0 ? warnings : undefined };
      },
    }),
    route({
      method: 'get',
      path: '/files/blocks.json',
      summary: 'Export the blocks',
      role: 'admin',
      answer: blockListSchema,
      handle: async ({ req }) => {
        await blocks.refresh(); // another replica may have changed them a moment ago
        return blocks.pass(access.name(req));
      },
    }),
    route({
      method: 'put',
      path: '/files/blocks.json',
      summary: 'Import the blocks of another mirror, in place of those that it has sent before',
      role: 'admin',
      body: blockListSchema.extend({ dryRun: z.boolean().optional().describe('Change nothing') }),
      isChange: true,
      answer: importedBlocksSchema,
      handle: ({ body }) => blocks.inherited.takeFromExport(body, body.dryRun),
    }),
  ];
}

/** Names the blocks that still refuse releases which a lifted block has refused. */
function describeOtherBlocks(text: string, blocks: readonly Block[]): string[] {
  const lifted = new Pattern(text);
  const sharesReleases = (other: Pattern): boolean =>
    overlap(lifted, other) && isPossible([lifted.constraints, other.constraints].filter(Boolean).join(', '));
  return blocks
    .filter(({ pattern }) => sharesReleases(new Pattern(pattern)))
    .map(({ pattern }) => `releases of ${text} are still refused if they match the block ${pattern}`);
}
