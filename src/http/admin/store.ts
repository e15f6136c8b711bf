import * as z from 'zod';
import { listInventory } from '../../operations/inventory.ts';
import type { Jobs } from '../../operations/jobs.ts';
import { purge } from '../../operations/retention.ts';
import type { Files } from '../../storage/files.ts';
import type { State } from '../../storage/state.ts';
import { type Route, route } from './route.ts';
import { patterns, startedJob, time } from './schemas.ts';

const entry = z.object({
  kind: z.enum(['provider', 'module']),
  address: z.string(),
  version: z.string(),
  platforms: z.array(z.string()),
  bytes: z.number(),
  usedAt: time,
  pinned: z.boolean(),
});

export function storeRoutes(files: Files, pins: State<readonly string[]>, jobs: Jobs): Route[] {
  return [
    route({
      method: 'get',
      path: '/inventory',
      summary: 'List the stored versions',
      role: 'admin',
      answer: z.array(entry),
      handle: () => listInventory(files, pins.value),
    }),
    route({
      method: 'post',
      path: '/purge',
      summary: 'Remove versions from the store',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ patterns }),
      answer: z.object({ purged: z.array(z.string()) }),
      handle: async ({ body }) => ({ purged: await purge(files, body.patterns) }),
    }),
    route({
      method: 'post',
      path: '/verify',
      summary: 'Start a job that checks every stored file',
      role: 'admin',
      status: 202,
      answer: startedJob,
      handle: async () => ({ job: await jobs.start('verify', {}) }),
    }),
  ];
}
