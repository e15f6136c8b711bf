import { setTimeout as delay } from 'node:timers/promises';
import type { StartedJob } from '../admin/jobs.ts';
import type { Job } from '../jobs/jobs.ts';
import type { Server } from './admin-client.ts';
import { hasStored, type Report, reportItems } from './command.ts';
import { describeCoverage, describeUnchecked } from './needs.ts';
import { showProgress } from './print.ts';

/** The pause between two requests for a job's state doubles from the first to the longest, so a short job ends promptly. */
const FIRST_PAUSE_MS = 20;
const LONGEST_PAUSE_MS = 500;

/** Starts a job and waits until it has ended. */
export async function runJob(server: Server, path: string, request?: unknown): Promise<Report> {
  const { job: id } = await server.json<StartedJob>(path, 'POST', request);
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    const job = await server.json<Job>(`/admin/jobs/${id}`);
    const { state, items } = job;
    if (state !== 'running') return { ...reportJob(job), isChanged: hasStored(items) };
    showProgress(`${items.filter(({ state }) => state !== 'waiting').length} of ${items.length}`);
    await delay(pauseMs);
  }
}

function reportJob({ id, state, items, problems, clients, platforms = [], notes = [] }: Job): Report {
  const cancelled = { file: `job ${id}`, message: 'it was cancelled' };
  const report = reportItems(items, state === 'done' ? problems : [...problems, cancelled]);
  if (state !== 'done' || !clients) return report;
  const rows = [
    [`for ${describeCoverage({ clients, platforms })}`],
    ...notes.map((note) => [`note: ${note}`]),
    ...describeUnchecked(problems),
    ...report.rows.slice(problems.length),
  ];
  return { ...report, value: { items, problems, clients, platforms, notes }, rows };
}
