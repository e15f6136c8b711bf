import * as z from 'zod';
import { findGaps } from '../../operations/gaps.ts';
import type { Jobs } from '../../operations/jobs.ts';
import type { Mirror } from '../../operations/plan.ts';
import { type Route, route } from './route.ts';
import { file, platforms, problems, startedJob } from './schemas.ts';

const needs = z.strictObject({
  files: z.array(file).optional(),
  providers: z.array(z.string()).optional(),
  modules: z.array(z.string()).optional(),
  clis: z.array(z.string()).optional(),
  platforms: platforms.optional(),
  client: z.enum(['terraform', 'opentofu']).optional(),
});

/** @param sealedMirror asks no upstream */
export function needsRoutes(jobs: Jobs, sealedMirror: Mirror): Route[] {
  return [
    route({
      method: 'post',
      path: '/warm',
      summary: 'Start a job that fetches what is needed',
      role: 'admin',
      body: needs,
      status: 202,
      answer: startedJob,
      handle: async ({ body }) => ({ job: await jobs.start('warm', body) }),
    }),
    route({
      method: 'post',
      path: '/gaps',
      summary: 'Find what would fail if every upstream were unreachable',
      role: 'admin',
      body: needs,
      answer: z.object({ missing: z.array(z.object({ item: z.string(), reason: z.string() })), problems }),
      handle: ({ body }) => findGaps(body, sealedMirror),
    }),
  ];
}
