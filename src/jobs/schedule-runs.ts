import { hash } from 'node:crypto';
import * as z from 'zod';
import { explain, ignoreNotFound } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import { formatTime } from '../common/text.ts';
import type { Config } from '../settings/schema.ts';
import type { Files } from '../storage/files.ts';
import { describeFirstFailure } from './job-log.ts';
import type { Job, Jobs } from './jobs.ts';
import { countFailures } from './outcome.ts';

export type Schedule = Config['warm']['schedules'][number];

/** A run that could not start has no job. */
const runSchema = z.object({ startedAt: z.iso.datetime(), job: z.string().optional(), failure: z.string().optional() });
type Run = z.infer<typeof runSchema>;

export function directoryOf(schedule: Schedule): string {
  return `state/schedules/${hash('sha256', JSON.stringify(schedule))}`;
}

/**
 * Remembers how the last finished run of each schedule ended. The result has its own file in the store, because all
 * replicas report it, also while the next run is under way and after newer jobs have displaced its job.
 */
export class ScheduleRuns {
  constructor(
    private readonly schedules: readonly Schedule[],
    private readonly files: Files,
    private readonly jobs: Jobs,
  ) {}

  /** Returns one sentence for each schedule whose last run has failed. @throws STORAGE */
  async listFailures(): Promise<string[]> {
    const describe = async (schedule: Schedule): Promise<string[]> => {
      const run = await this.findLast(schedule);
      if (run?.failure === undefined) return [];
      const more = run.job ? `; see larder jobs ${run.job}` : '';
      return [`the schedule for ${schedule.file} failed on ${formatTime(run.startedAt)}: ${run.failure}${more}`];
    };
    return (await Promise.all(this.schedules.map(describe))).flat();
  }

  /** Saves the results of finished jobs. Never rejects. @param ended a job that `Jobs.get` still reports as running */
  async update(ended?: Job): Promise<void> {
    await Promise.allSettled(this.schedules.map((schedule) => this.findLast(schedule, ended)));
  }

  /** Never rejects. */
  noteFailedStart(schedule: Schedule, error: unknown): Promise<void> {
    return this.save(schedule, { startedAt: new Date().toISOString(), failure: explain(error) });
  }

  /** Also reads the last job, which an operator may have retried, or a replica of an earlier release may have run. */
  private async findLast(schedule: Schedule, ended?: Job): Promise<Run | undefined> {
    const read = (name: string): Promise<string | undefined> => this.files.readText(`${directoryOf(schedule)}/${name}`);
    const [id, text = ''] = await Promise.all([read('job'), read('last-run')]);
    const saved = parseDisposable(runSchema, text);
    if (!id || (saved?.job === id && saved.failure === undefined)) return saved;
    const job = ended?.id === id ? ended : await this.jobs.get(id).catch(ignoreNotFound);
    // If one replica could not start a run that another one started in the same minute, the job counts.
    if (job?.state !== 'done' || (saved && minuteOf(saved) > minuteOf(job))) return saved;
    const failure = countFailures(job) > 0 ? describeFirstFailure(job) : undefined;
    const run = { startedAt: job.startedAt, job: id, failure };
    if (JSON.stringify(run) !== text) await this.save(schedule, run);
    return run;
  }

  private async save(schedule: Schedule, run: Run): Promise<void> {
    // A store that cannot be written has its own warnings and alerts.
    await this.files.writeText(`${directoryOf(schedule)}/last-run`, JSON.stringify(run)).catch(() => {});
  }
}

function minuteOf({ startedAt }: Pick<Run, 'startedAt'>): number {
  return Math.floor(Date.parse(startedAt) / 60_000);
}
