import * as z from 'zod';
import { proposalSchema } from '../policy/rules/other-registries.ts';
import { patterns } from '../schemas.ts';

/**
 * The query of the routes that list blocks and allowances. For each pattern in it, they also say at which other
 * registries the same release would stay uncovered.
 */
export const proposalQuery = z.object({
  pattern: z
    .union([z.string(), patterns])
    .default([])
    .transform((given) => [given].flat())
    .describe('One that is about to be added; may be repeated'),
});

export const proposals = z
  .array(proposalSchema)
  .describe('The patterns of the query that leave the same release at other registries out');
