import { setTimeout as delay } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import type { StartedJob } from '../../admin/jobs.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import { formatTime } from '../../common/text.ts';
import type { Job, JobSummary } from '../../jobs/jobs.ts';
import { countFailures, outcomeOf } from '../../jobs/outcome.ts';
import { describeCoverage, describeUnchecked } from '../arguments/needs.ts';
import type { Server, ServerOptions } from '../client/admin-client.ts';
import { hasStored, ITEM_WORDS, type Report, reportItems, serverCommand } from '../command.ts';
import { describeProgress, JobProgress } from '../output/job-progress.ts';
import { hasLiveProgress, printError, showProgress } from '../output/print.ts';

/** The pause between two requests for a job's state doubles from the first to the longest, so a short job ends promptly. */
const FIRST_PAUSE_MS = 20;
const LONGEST_PAUSE_MS = 500;
/** A replica saves its job every second, and another replica takes it over within 15 seconds. */
const STALLED_AFTER_MINUTES = 5;
/** How long the mirror may be away, as during a restart. */
const AWAY_MINUTES = 5;

export const jobsCommand: Command = serverCommand<{ wait?: true; cancel?: true }>(
  'jobs [id]',
  {
    summary: 'List jobs, or show, wait for or cancel a job.',
    details: 'Each run of warm or verify is a job. With the role warm, you see only your own jobs.',
    arguments: { id: 'as larder warm --detach or POST /admin/warm returned it' },
    examples: ['larder jobs', 'larder jobs 20260301093000000-5f3a9c1e --wait'],
    exitsWith1: 'the job has failed, was cancelled or is still running; with --cancel, it had already ended',
    role: 'warm',
  },
  async (server, [id], options) => {
    if (id === undefined && (options.wait || options.cancel))
      throw new LarderError('INVALID_REQUEST', '--wait and --cancel need the ID of a job', {
        hint: 'larder jobs lists the IDs',
      });
    if (id === undefined) return listJobs(server);
    if (options.cancel) return cancelJob(server, id);
    const job = await readJob(server, id); // a wrong --server fails here, instead of being waited for
    return showJob(options.wait ? await waitForJob(server, id, options) : job);
  },
)
  .option('--wait', 'show the progress until the job has ended')
  .addOption(new Option('--cancel', 'stop the job; what it has downloaded stays cached').conflicts('wait'));

/** Starts a job and waits until it has ended. */
export async function runJob(server: Server, path: string, request: unknown, options: ServerOptions): Promise<Report> {
  const { job: id } = await server.json<StartedJob>(path, 'POST', request);
  if (options.server && !options.json && hasLiveProgress())
    printError([`larder: Ctrl-C leaves the job running; to stop it, run larder jobs ${id} --cancel`]);
  const job = await waitForJob(server, id, options);
  const cancelled = job.state === 'cancelled' ? [{ file: `job ${id}`, message: 'it was cancelled' }] : [];
  return { ...reportJob({ ...job, problems: [...job.problems, ...cancelled] }), isChanged: hasStored(job.items) };
}

/** @throws NOT_FOUND */
async function readJob(server: Server, id: string): Promise<Job> {
  if (/^[\w-]+$/.test(id)) return server.json<Job>(`/admin/jobs/${id}`);
  throw new LarderError('NOT_FOUND', `${JSON.stringify(id)} is not the ID of a job`, {
    hint: 'larder jobs lists the IDs',
  });
}

/** Reads a job, and keeps trying while the mirror or its store is away. @throws an error that names the job */
async function readJobWhenBack(server: Server, id: string, isLogged: boolean): Promise<Job> {
  let failingSince: number | undefined;
  for (;;) {
    try {
      return await readJob(server, id);
    } catch (error) {
      if (!(error instanceof LarderError) || error.code === 'NOT_FOUND') throw error;
      const isFirstFailure = failingSince === undefined;
      failingSince ??= performance.now();
      // A load balancer's own error page is UPSTREAM_INVALID.
      const mayPass = hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_INVALID', 'STORAGE');
      if (!mayPass || performance.now() - failingSince > AWAY_MINUTES * 60_000) throw unknownOutcome(id, error);
      if (isFirstFailure && isLogged) {
        showProgress();
        printError([`larder: ${error.message}; still waiting for job ${id}`]);
      }
      await delay(LONGEST_PAUSE_MS);
    }
  }
}

function unknownOutcome(id: string, error: LarderError): LarderError {
  const hint = `the job was not cancelled; to keep waiting, run larder jobs ${id} --wait`;
  return new LarderError(error.code, `the outcome of job ${id} is not known: ${explain(error)}`, { hint });
}

/** Shows the progress of a job, and returns the job when it has ended. @throws UPSTREAM_UNREACHABLE */
async function waitForJob(server: Server, id: string, { json }: ServerOptions): Promise<Job> {
  const progress = new JobProgress(!json);
  let saved = { updatedAt: '', seenAt: 0 };
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    const job = await readJobWhenBack(server, id, !json);
    progress.update(job);
    if (job.state !== 'running') return job;
    if (job.updatedAt !== saved.updatedAt) saved = { updatedAt: job.updatedAt, seenAt: performance.now() };
    if (performance.now() - saved.seenAt > STALLED_AFTER_MINUTES * 60_000) {
      const message = `no server has worked on job ${id} for ${STALLED_AFTER_MINUTES} minutes`;
      throw new LarderError('UPSTREAM_UNREACHABLE', message, { hint: 'check that the mirror runs, and read its log' });
    }
    await delay(pauseMs);
  }
}

async function listJobs(server: Server): Promise<Report> {
  const jobs = await server.json<JobSummary[]>('/admin/jobs');
  const value = jobs.map((job) => ({ ...job, outcome: outcomeOf(job.state, job.failures) }));
  const rows = value.map(({ id, outcome, startedAt, operation, name = '' }) => [
    id,
    outcome,
    formatTime(startedAt),
    `${operation} ${name}`,
  ]);
  return { value, rows, headings: ['ID', 'OUTCOME', 'STARTED', 'JOB'], whenEmpty: 'there are no jobs' };
}

async function cancelJob(server: Server, id: string): Promise<Report> {
  const job = await readJob(server, id);
  if (job.state !== 'running')
    return { ...showJob(job), notes: ['the job had already ended, so nothing was cancelled'], isBad: true };
  await server.json(`/admin/jobs/${id}/cancel`, 'POST');
  const { value } = showJob({ ...job, state: 'cancelled' });
  return { value, rows: [[`job ${id}: cancelled`]], isChanged: true };
}

function showJob(job: Job): Report {
  const outcome = outcomeOf(job.state, countFailures(job));
  const rows = [[`job ${job.id}: ${outcome}`], ...describeJob(job)];
  return { value: { ...job, outcome }, rows, isBad: outcome !== 'succeeded' };
}

function describeJob(job: Job): Report['rows'] {
  if (job.state === 'running') return describeProgress(job).map((line) => [line]);
  const isCancelledEarly = job.state === 'cancelled' && job.items.length === 0 && job.problems.length === 0;
  return isCancelledEarly ? [['nothing done']] : reportJob(job).rows;
}

function reportJob({ operation, state, items, problems, clients, platforms = [], notes = [] }: Job): Report {
  const report = reportItems(items, ITEM_WORDS[operation], problems);
  if (state !== 'done' || !clients) return report;
  const rows = [
    [`for ${describeCoverage({ clients, platforms })}`],
    ...notes.map((note) => [`note: ${note}`]),
    ...describeUnchecked(problems),
    ...report.rows.slice(problems.length),
  ];
  return { ...report, value: { items, problems, clients, platforms, notes }, rows };
}
