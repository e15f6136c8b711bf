import { bulkhead } from 'cockatiel';
import type { Response } from 'express';
import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { file, platforms, problems, startedJob } from '../http/schemas.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import { findGaps, type Gaps } from '../needs/gaps.ts';
import type { Planning } from '../needs/plan.ts';
import type { Catalog } from '../storage/catalog.ts';
import { CLI_NAMES } from '../terraform/input.ts';
import { keepAlive, writeNow } from './keep-alive.ts';

/** More requests for gaps wait. */
const CONCURRENT_CHECKS = 4;
const DEADLINE_MINUTES = 30;
const PROGRESS_EVERY_MS = 1_000;
const EVENTS = 'text/event-stream';

const path = z.string().max(4_096);
const configFile = file.extend({
  path,
  link: path.optional().describe('Of a link to a directory: the real path of that directory'),
  error: z.string().optional().describe('Why the sender could not read the file'),
});
const needs = z.strictObject({
  files: z.array(configFile).max(100_000).optional(),
  providers: z.array(z.string().max(2_000)).optional(),
  modules: z.array(z.string().max(2_000)).optional(),
  clis: z.array(z.string().max(2_000)).optional(),
  platforms: platforms.max(100).optional(),
  ownPlatform: platforms.element.optional().describe('Counts when neither platforms nor warm.platforms names one'),
  client: z.enum(CLI_NAMES).optional(),
});
export const coverage = z.object({
  clients: z.array(z.enum(CLI_NAMES)),
  platforms: z.array(z.string()),
  notes: z.array(z.string()).describe('What the reader should know, but is no bad news'),
});
const gap = z.object({
  item: z.string(),
  reason: z.string(),
  code: z.string().describe('SEALED for what is merely not stored; else a refusal such as BLOCKED'),
  neededBy: z.array(z.string()).describe('The first ten directories or files that need it'),
});

export function needsRoutes(jobs: Jobs, mirrors: Mirrors, catalog: Catalog, planning: Planning): Route[] {
  const queue = bulkhead(CONCURRENT_CHECKS, Number.POSITIVE_INFINITY);
  return [
    route({
      method: 'post',
      path: '/warm',
      summary: 'Start a job that fetches what is needed',
      isChange: 'without body',
      role: 'admin',
      body: needs,
      status: 202,
      answer: startedJob,
      handle: async ({ body }) => ({ job: await jobs.start('warm', body) }),
    }),
    route({
      method: 'post',
      path: '/gaps',
      summary: 'Find what would fail for this client if every upstream were unreachable',
      role: 'read',
      body: needs,
      answer: coverage.extend({
        missing: z.array(gap),
        there: z.array(z.string()).describe('The names of the items that are there'),
        problems: problems.describe('What was not checked'),
        present: z.object({ archives: z.number(), packages: z.number() }).describe('How many items are there'),
      }),
      handle: async ({ body, res }) => {
        await catalog.requireStore();
        catalog.expire(); // so that changes by hand and by replicas count
        const mirror = mirrors.sealedFor(clientOf(res));
        let progress = 'waiting for other checks';
        const onProgress = (text: string): void => {
          progress = text;
        };
        const checking = untilDeadline(res, (signal) =>
          queue.execute(() => findGaps(body, { ...planning, mirror, signal, onProgress })),
        );
        const hasEvents = res.req.accepts('application/json', EVENTS) === EVENTS;
        return hasEvents ? sendEvents(res, checking, () => progress) : keepAlive(res, checking);
      },
    }),
  ];
}

/** Runs a check until it is done, the client has left, or the deadline has come. */
async function untilDeadline(res: Response, check: (signal: AbortSignal) => Promise<Gaps>): Promise<Gaps> {
  const ending = new AbortController();
  const deadline = setTimeout(() => ending.abort(), DEADLINE_MINUTES * 60_000);
  res.once('close', () => ending.abort());
  try {
    return await check(ending.signal);
  } catch (error) {
    if (!ending.signal.aborted) throw error;
    const message = `the check is over the limit of ${DEADLINE_MINUTES} minutes; check fewer directories at a time`;
    return {
      missing: [],
      there: [],
      problems: [{ file: '.', message }],
      present: { archives: 0, packages: 0 },
      clients: [],
      platforms: [],
      notes: [],
    };
  } finally {
    clearTimeout(deadline);
  }
}

/** Sends the progress of a check and then its result as events, and ends the answer. */
async function sendEvents(res: Response, checking: Promise<Gaps>, getProgress: () => string): Promise<Gaps> {
  const write = (event: object): void => writeNow(res, EVENTS, `data: ${JSON.stringify(event)}\n\n`);
  const ticker = setInterval(() => write({ progress: getProgress() }), PROGRESS_EVERY_MS);
  const gaps = await checking.finally(() => clearInterval(ticker));
  write({ gaps });
  res.end();
  return gaps;
}
