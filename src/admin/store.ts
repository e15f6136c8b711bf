import * as z from 'zod';
import { parsePlatform } from '../address/address.ts';
import { parsePatterns } from '../address/pattern.ts';
import { type Route, route } from '../http/route.ts';
import { kind, patterns, startedJob, time } from '../http/schemas.ts';
import { listInventory, type Store } from '../inventory/inventory.ts';
import { purge } from '../inventory/purge.ts';
import { listDamaged } from '../inventory/verify.ts';
import type { Jobs } from '../jobs/jobs.ts';
import { duration } from '../settings/schema.ts';
import type { Files } from '../storage/files.ts';
import type { State } from '../storage/state.ts';

const entry = z.object({
  kind,
  address: z.string(),
  version: z.string().describe('Empty for a repository'),
  platforms: z.array(z.string()),
  bytes: z.number(),
  usedAt: time,
  pinned: z.boolean(),
});

const unused = duration.optional().describe('Only what nobody has used for so long, such as 90d');

export function storeRoutes(files: Files, store: Store, pins: State<readonly string[]>, jobs: Jobs): Route[] {
  return [
    route({
      method: 'get',
      path: '/inventory',
      summary: 'List the stored versions and repositories',
      role: 'admin',
      query: z.object({ pattern: z.union([z.string(), z.array(z.string())]).optional(), unused }),
      answer: z.array(entry),
      handle: async ({ query: { pattern = '*', unused } }) => {
        const isWanted = parsePatterns([pattern].flat());
        const entries = (await listInventory(store, pins.value)).filter(isWanted);
        return entries.filter(({ usedAt }) => unused === undefined || Date.parse(usedAt) <= Date.now() - unused);
      },
    }),
    route({
      method: 'get',
      path: '/quarantine',
      summary: 'List the damaged files that verify has moved aside',
      role: 'admin',
      answer: z.object({
        quarantined: z.array(z.object({ id: z.string(), file: z.string(), size: z.number(), at: time })),
      }),
      handle: async () => ({ quarantined: await listDamaged(files) }),
    }),
    route({
      method: 'post',
      path: '/purge',
      summary: 'Remove versions from the store',
      role: 'admin',
      isChange: true,
      body: z.strictObject({
        patterns,
        platform: z.string().transform(parsePlatform).optional().describe('Only the archives of this platform'),
        unused,
        pinned: z.boolean().optional().describe('Also what is pinned; by default, unless platform or unused is given'),
        dryRun: z.boolean().optional().describe('Remove nothing'),
      }),
      answer: z.object({
        dryRun: z.boolean(),
        purged: z.array(z.string()),
        pinned: z.array(z.string()).describe('What stays because it is pinned'),
        despitePins: z.array(z.string()).describe('What is removed although it is pinned'),
        files: z.array(z.string()),
        bytes: z.number(),
      }),
      handle: async ({ body }) => purge(store, await pins.read(), body),
    }),
    route({
      method: 'post',
      path: '/verify',
      summary: 'Start a job that checks every stored file',
      isChange: true,
      role: 'admin',
      status: 202,
      body: z.object({ heal: z.boolean().default(true).describe('Replace what is damaged') }).prefault({}),
      answer: startedJob,
      handle: async ({ body }) => ({ job: await jobs.start('verify', {}, body.heal) }),
    }),
  ];
}
