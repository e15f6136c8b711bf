import { setTimeout as delay } from 'node:timers/promises';
import type { Job } from '../operations/jobs.ts';
import { type Report, reportItems, showProgress } from './command.ts';
import type { Server } from './server.ts';

const LOOK_EVERY_MS = 500;

/** Starts a job and waits until it has ended. */
export async function runJob(server: Server, path: string, request?: unknown): Promise<Report> {
  const { job: id } = await server.json<{ job: string }>(path, 'POST', request);
  for (;;) {
    const { state, items, problems } = await server.json<Job>(`/admin/jobs/${id}`);
    const cancelled = { file: `job ${id}`, message: 'it was cancelled' };
    if (state !== 'running') return reportItems(items, state === 'done' ? problems : [...problems, cancelled]);
    showProgress(`${items.filter(({ state }) => state !== 'waiting').length} of ${items.length}`);
    await delay(LOOK_EVERY_MS);
  }
}
