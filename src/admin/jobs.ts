import { setTimeout as delay } from 'node:timers/promises';
import type { Response } from 'express';
import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import {
  type Job,
  type JobResponse,
  type JobSummary,
  type Jobs,
  jobResponseSchema,
  jobSummarySchema,
} from '../jobs/jobs.ts';
import { countFailures, outcomeOf } from '../jobs/outcome.ts';
import type { Infer } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

/** How often the events of a job tell what has changed. */
const EVENTS_EVERY_MS = 500;

/** The answer of a route that starts a job. */
export const startedJobSchema = z.object({
  job: z.string().describe('The ID of the job'),
  warnings: z.array(z.string()).optional().describe('What is already known to make items fail'),
});
export type StartedJob = Infer<typeof startedJobSchema>;

export function jobRoutes({ jobs }: AdminParts): Route[] {
  /** @throws NOT_FOUND, FORBIDDEN */
  const getOwn = async (id: string, res: Response): Promise<Job> => {
    const job = await jobs.get(id);
    if (isVisible(job, res)) return job;
    throw new LarderError('FORBIDDEN', `${clientOf(res).name} has not started this job`);
  };
  return [
    route({
      method: 'get',
      path: '/jobs',
      summary: 'List the jobs, the newest first',
      role: 'warm',
      answer: z.array(jobSummarySchema),
      handle: async ({ res }) => (await jobs.list()).filter((job) => isVisible(job, res)).map(summarize),
    }),
    route({
      method: 'get',
      path: '/jobs/:id',
      summary: 'Get a job with its items',
      role: 'warm',
      answer: jobResponseSchema,
      handle: async ({ params, res }) => withOutcome(await getOwn(params.id, res)),
    }),
    route({
      method: 'post',
      path: '/jobs/:id/retry',
      summary: 'Run a job again',
      isChange: true,
      role: 'admin',
      status: 202,
      answer: startedJobSchema,
      handle: async ({ params }) => {
        await jobs.retry(params.id);
        return { job: params.id };
      },
    }),
    route({
      method: 'post',
      path: '/jobs/:id/cancel',
      summary: 'Cancel a job',
      isChange: true,
      role: 'warm',
      status: 202,
      answer: startedJobSchema,
      handle: async ({ params, res }) => {
        await getOwn(params.id, res);
        await jobs.cancel(params.id);
        return { job: params.id };
      },
    }),
    route({
      method: 'get',
      path: '/jobs/:id/events',
      summary: 'Follow the items of a job as they change',
      role: 'warm',
      answer: 'text/event-stream',
      handle: async ({ params, res }) => sendEvents(jobs, (await getOwn(params.id, res)).id, res),
    }),
  ];
}

/** A client with the role warm sees only the jobs that were started under its name. */
function isVisible({ startedBy }: Job, res: Response): boolean {
  const { name, isAdmin } = clientOf(res);
  return isAdmin || startedBy?.name === name;
}

function withOutcome(job: Job): JobResponse {
  const downloads = job.state === 'running' ? job.downloads : undefined; // a cancelled job was saved in the middle of them
  return { ...job, downloads, outcome: outcomeOf(job.state, countFailures(job)) };
}

function summarize(job: Job): JobSummary {
  const { items, problems: _problems, downloads: _downloads, ...summary } = withOutcome(job);
  return { ...summary, size: items.length, failures: countFailures(job) };
}

/** Sends each item, and again whenever it changes. Ends with the job, or with this replica. */
async function sendEvents(jobs: Jobs, id: string, res: Response): Promise<void> {
  const sent = new Map<string, string>();
  for (let isOver = false; !isOver && !res.req.socket.destroyed && !jobs.stopping.signal.aborted; ) {
    const { items, state } = await jobs.get(id);
    if (!res.headersSent) res.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' });
    const changed = items.filter((item) => sent.get(item.item) !== item.state);
    for (const { item, state } of changed) sent.set(item, state);
    // Without events, a comment keeps proxies from closing the connection.
    res.write(changed.map((item) => `data: ${JSON.stringify(item)}\n\n`).join('') || ':\n\n');
    isOver = state !== 'running';
    if (!isOver) await delay(EVENTS_EVERY_MS);
  }
  res.end();
}
