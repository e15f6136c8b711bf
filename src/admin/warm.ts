import { bulkhead } from 'cockatiel';
import type { Response } from 'express';
import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import { NEEDS_EXAMPLE, needsSchema } from '../terraform/needs.ts';
import { findGaps, type Gaps, gapsSchema, withOutageGapsAsNotes } from '../warm/gaps.ts';
import { completedLockFileSchema, completeLockFile, lockOptionsSchema } from '../warm/lock-hashes.ts';
import { requireNeeds } from '../warm/require-needs.ts';
import { startedJobSchema } from './jobs.ts';
import { keepAlive, writeNow } from './keep-alive.ts';
import type { AdminParts } from './parts.ts';

/** Further requests for gaps wait in a queue. */
const CONCURRENT_CHECKS = 4;
const DEADLINE_MINUTES = 30;
const PROGRESS_EVERY_MS = 1_000;
const EVENTS = 'text/event-stream';

const gapsQuery = z.object({
  outageGaps: z
    .enum(['missing', 'notes'])
    .optional()
    .describe(
      'Where to report the gaps that a seal would avoid. By default in missing, unless the body has both platforms and ownPlatform',
    ),
});

const lockRequest = lockOptionsSchema.extend({
  files: z.tuple([z.strictObject({ path: z.string(), text: z.string() })]),
});

export function warmRoutes({ jobs, mirrors, catalog, workers, config, isSealed }: AdminParts): Route[] {
  const queue = bulkhead(CONCURRENT_CHECKS, Number.POSITIVE_INFINITY);
  const operatorMirror = mirrors.for(OPERATOR);
  return [
    route({
      method: 'post',
      path: '/warm',
      summary: 'Start a job that fetches providers, modules and tools into the cache',
      isChange: 'without body',
      role: 'warm',
      body: needsSchema,
      bodyHint: NEEDS_EXAMPLE,
      status: 202,
      answer: startedJobSchema,
      handle: async ({ body, res }) => {
        const client = clientOf(res);
        // `larder warm` sends its own platform. It lists all problems of its job and exits with 1, which a 400 would make 2.
        if (!body.ownPlatform) await requireNeeds(body, { workers, config, client });
        const { name, isAdmin, addresses } = client;
        const startedBy = isAdmin ? undefined : { name, addresses: addresses.map(({ text }) => text) };
        const job = await jobs.start('warm', body, { startedBy });
        if (!isSealed()) return { job };
        return { job, warnings: ['the mirror is sealed, so the job fails for everything that is not cached'] };
      },
    }),
    route({
      method: 'post',
      path: '/gaps',
      summary: 'Find what would fail for this client if every upstream were unreachable',
      role: 'read',
      query: gapsQuery,
      body: needsSchema,
      bodyHint: NEEDS_EXAMPLE,
      answer: gapsSchema,
      handle: async ({ query, body, res }) => {
        await catalog.requireStore();
        catalog.expire(); // so that files which an operator or another replica has just changed count
        const client = clientOf(res);
        const mirror = mirrors.sealedFor(client);
        const checksOutage = !operatorMirror.isSealed();
        // `larder export` of 0.6 and earlier sends both fields, and fails for every entry of `missing`.
        const { outageGaps = body.platforms && body.ownPlatform ? 'notes' : 'missing' } = query;
        let progress = 'waiting for other checks';
        const onProgress = (text: string): void => {
          progress = text;
        };
        const checking = untilDeadline(res, (signal) =>
          queue.execute(() => findGaps(body, { workers, config, client, mirror, checksOutage, signal, onProgress })),
        ).then((gaps) => (outageGaps === 'notes' ? withOutageGapsAsNotes(gaps) : gaps));
        const hasEvents = res.req.accepts('application/json', EVENTS) === EVENTS;
        return hasEvents ? sendEvents(res, checking, () => progress) : keepAlive(res, checking);
      },
    }),
    route({
      method: 'post',
      path: '/lock',
      summary: 'Add the missing hashes to a lock file',
      isChange: 'without body',
      role: 'admin',
      body: lockRequest,
      answer: completedLockFileSchema,
      handle: ({ body, res, isHeld }) => {
        const completing = completeLockFile(body.files[0], body, operatorMirror);
        return isHeld ? completing : keepAlive(res, completing);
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
      presentItems: [],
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
