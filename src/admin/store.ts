import * as z from 'zod';
import { parsePatterns } from '../address/pattern.ts';
import { type Route, route } from '../http/route.ts';
import { inventoryEntrySchema, listInventory } from '../inventory/inventory.ts';
import { listInventoryWithLost } from '../inventory/lost.ts';
import { purge, purgedSchema, purgeRequestSchema } from '../inventory/purge.ts';
import { damagedFileSchema, listDamaged } from '../inventory/verify.ts';
import { startedJobSchema } from './jobs.ts';
import type { AdminParts } from './parts.ts';

export function storeRoutes({ files, inventory, pins, jobs, policy: { blocks } }: AdminParts): Route[] {
  return [
    route({
      method: 'get',
      path: '/inventory',
      summary: 'List the stored versions and repositories',
      role: 'admin',
      query: z.object({
        pattern: z.union([z.string(), z.array(z.string())]).optional(),
        unused: purgeRequestSchema.shape.unused,
        lost: z.literal('true').optional().describe('Also list the archives of own providers that the store has lost'),
      }),
      answer: z.array(inventoryEntrySchema),
      handle: async ({ query: { pattern = '*', unused, lost } }) => {
        const isWanted = parsePatterns([pattern].flat());
        const list = lost ? listInventoryWithLost : listInventory;
        const entries = (await list(inventory, pins.value)).filter(isWanted);
        return entries
          .filter(({ usedAt }) => unused === undefined || Date.parse(usedAt) <= Date.now() - unused)
          .map(({ cachedAt: _cachedAt, ...entry }) =>
            blocks.find({ ...entry, version: entry.version || undefined })
              ? { ...entry, blocked: true as const }
              : entry,
          );
      },
    }),
    route({
      method: 'get',
      path: '/quarantine',
      summary: 'List the damaged files that verify has moved aside',
      role: 'admin',
      answer: z.object({ quarantined: z.array(damagedFileSchema) }),
      handle: async () => ({ quarantined: await listDamaged(files) }),
    }),
    route({
      method: 'post',
      path: '/purge',
      summary: 'Remove versions from the store',
      role: 'admin',
      isChange: true,
      body: purgeRequestSchema,
      answer: purgedSchema,
      handle: async ({ body }) => purge(inventory, await pins.read(), body),
    }),
    route({
      method: 'post',
      path: '/verify',
      summary: 'Start a job that checks every stored file',
      isChange: true,
      role: 'admin',
      status: 202,
      body: z.object({ heal: z.boolean().default(true).describe('Replace what is damaged') }).prefault({}),
      answer: startedJobSchema,
      handle: async ({ body }) => ({ job: await jobs.start('verify', {}, { heal: body.heal }) }),
    }),
  ];
}
