import { setTimeout as delay } from 'node:timers/promises';
import express, { type Response, Router } from 'express';
import * as z from 'zod';
import { parsePlatform } from '../../address/address.ts';
import { findGaps } from '../../operations/gaps.ts';
import { listInventory, parsePatterns } from '../../operations/inventory.ts';
import type { Jobs, Progress } from '../../operations/jobs.ts';
import { completeLockFile } from '../../operations/lock.ts';
import type { Mirror } from '../../operations/plan.ts';
import { purge } from '../../operations/retention.ts';
import type { Status } from '../../operations/status.ts';
import type { Files } from '../../storage/files.ts';
import type { State } from '../../storage/state.ts';
import { recordEvent } from '../access.ts';
import { bodyOf } from '../params.ts';

/** How often the events of a job tell what has changed. */
const EVENTS_EVERY_MS = 500;

const file = z.strictObject({ path: z.string(), text: z.string() });
const platforms = z.array(z.string().transform(parsePlatform)).optional();
const needsBody = z.strictObject({
  files: z.array(file).optional(),
  providers: z.array(z.string()).optional(),
  modules: z.array(z.string()).optional(),
  clis: z.array(z.string()).optional(),
  platforms,
  client: z.enum(['terraform', 'opentofu']).optional(),
});
const lockBody = z.strictObject({ files: z.tuple([file]), platforms });
const sealBody = z.strictObject({ sealed: z.boolean() });
const patternsBody = z.strictObject({ patterns: z.array(z.string()) });

interface AdminOptions {
  readonly files: Files;
  readonly seal: State<{ sealed: boolean }>;
  readonly pins: State<readonly string[]>;
  readonly jobs: Jobs;
  readonly mirror: Mirror;
  /** Asks nobody. */
  readonly sealedMirror: Mirror;
  readonly getStatus: () => Promise<Status>;
}

/** What operators do, as JSON. */
export function admin({ files, seal, pins, jobs, mirror, sealedMirror, getStatus }: AdminOptions): Router {
  const router = Router();
  const json = express.json({ limit: '32mb' });

  router.post('/warm', json, async (req, res) => {
    res.status(202).json({ job: await jobs.start('warm', bodyOf(req, needsBody)) });
  });
  router.post('/verify', async (_req, res) => {
    res.status(202).json({ job: await jobs.start('verify', {}) });
  });
  router.post('/gaps', json, async (req, res) => {
    res.json(await findGaps(bodyOf(req, needsBody), sealedMirror));
  });
  router.post('/lock', json, async (req, res) => {
    const { files, platforms } = bodyOf(req, lockBody);
    res.json(await completeLockFile(files[0], platforms, mirror));
  });

  router.get('/jobs', async (_req, res) => {
    const failuresOf = ({ items, problems }: Progress) =>
      items.filter(({ state }) => state === 'failed').length + problems.length;
    const jobsWithCounts = (await jobs.list()).map(({ items, problems, ...job }) => ({
      ...job,
      size: items.length,
      failures: failuresOf({ items, problems }),
    }));
    res.json(jobsWithCounts);
  });
  router.get('/jobs/:id', async (req, res) => void res.json(await jobs.get(req.params.id)));
  router.post('/jobs/:id/retry', async (req, res) => {
    await jobs.retry(req.params.id);
    res.status(202).json({ job: req.params.id });
  });
  router.post('/jobs/:id/cancel', async (req, res) => {
    await jobs.cancel(req.params.id);
    res.status(202).json({ job: req.params.id });
  });
  /** Sends each item, and again whenever it changes. Ends with the job, or with this replica. */
  router.get('/jobs/:id/events', async (req, res) => {
    const sent = new Map<string, string>();
    for (let isOver = false; !isOver && !req.socket.destroyed && !jobs.stopping.signal.aborted; ) {
      const { items, state } = await jobs.get(req.params.id);
      if (!res.headersSent) res.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' });
      const changed = items.filter((item) => sent.get(item.item) !== item.state);
      for (const { item, state } of changed) sent.set(item, state);
      // Without events, a comment keeps proxies from closing the connection.
      res.write(changed.map((item) => `data: ${JSON.stringify(item)}\n\n`).join('') || ':\n\n');
      isOver = state !== 'running';
      if (!isOver) await delay(EVENTS_EVERY_MS);
    }
    res.end();
  });

  router.get('/status', async (_req, res) => void res.json(await getStatus()));
  router.get('/inventory', async (_req, res) => void res.json(await listInventory(files, pins.value)));
  router.post('/purge', json, async (req, res) => {
    const { patterns } = bodyOf(req, patternsBody);
    res.json({ purged: await purge(files, patterns) });
    noteChange(res);
  });

  router.get('/seal', (_req, res) => void res.json(seal.value));
  router.put('/seal', json, async (req, res) => {
    await seal.set(bodyOf(req, sealBody));
    res.json(seal.value);
    noteChange(res);
  });

  router.get('/pins', (_req, res) => void res.json({ patterns: pins.value }));
  router.put('/pins', json, async (req, res) => {
    const { patterns } = bodyOf(req, patternsBody);
    parsePatterns(patterns); // throws when one cannot be read
    await pins.set([...new Set([...(await pins.read()), ...patterns])]);
    res.json({ patterns: pins.value });
    noteChange(res);
  });
  router.delete('/pins', json, async (req, res) => {
    const { patterns } = bodyOf(req, patternsBody);
    await pins.set((await pins.read()).filter((pattern) => !patterns.includes(pattern)));
    res.json({ patterns: pins.value });
    noteChange(res);
  });

  return router;
}

/** Records a change, and lets the clients of this replica see it at once. */
function noteChange(res: Response): void {
  recordEvent(res, 'changed');
  res.app.locals.recentAnswers.clear();
}
