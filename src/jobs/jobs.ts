import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import type { Background } from '../background.ts';
import { explain, ignoreNotFound, LarderError } from '../errors.ts';
import { parseDisposable } from '../json.ts';
import type { Logger } from '../logger.ts';
import type { Files } from '../storage/files.ts';
import { parseStored } from '../storage/state.ts';
import type { Problem } from '../terraform/input.ts';
import type { Coverage, Needs } from '../terraform/needs.ts';

/** How far a job is. One that warms has a coverage once it is planned. */
export interface Progress extends Partial<Coverage> {
  items: readonly ItemProgress[];
  problems: readonly Problem[];
}

export interface ItemProgress {
  readonly item: string;
  readonly state: 'waiting' | 'present' | 'stored' | 'failed';
  readonly reason?: string;
}

export interface Job extends Progress {
  readonly id: string;
  readonly operation: 'warm' | 'verify';
  /** Of verify: false to only report what is damaged. */
  readonly heal?: boolean | undefined;
  /** What it fetches. Jobs of earlier releases have none. */
  name?: string;
  state: 'running' | 'done' | 'cancelled';
  readonly startedAt: string;
  /** When it was written last: each second while somebody works on it. */
  updatedAt: string;
}

/** Updates the progress until everything is done or the signal aborts. */
type Operation = (needs: Needs, progress: Job, signal: AbortSignal) => Promise<void>;

/** Holds each job without its needs, which may be large and are removed when there is nothing to retry. */
const JOBS = 'state/jobs';
const NEEDS = `${JOBS}/needs`;
/** Holds an empty file for each job that has to run. Removing it cancels the job. */
const RUNNING = `${JOBS}/running`;

const SAVE_EVERY_MS = 1_000;
/** Not more often, because lists are what a bucket charges most for. */
const LOOK_EVERY_MS = 5_000;
/** Long enough for a slow disk. */
const ABANDONED_AFTER_MS = 10_000;
/** Older ones are removed. */
const KEPT_JOBS = 50;

/** Loose, so that the fields of other releases stay. */
const jobSchema = z.looseObject({
  id: z.string(),
  operation: z.enum(['warm', 'verify']),
  state: z.enum(['running', 'done', 'cancelled']),
  startedAt: z.string(),
  updatedAt: z.string(),
  items: z.array(z.looseObject({ item: z.string(), state: z.string() })),
  problems: z.array(z.looseObject({ message: z.string() })),
});
/** The operation checks the rest. */
const needsSchema = z.looseObject({});

/**
 * Operations that take long. Jobs are files in the store. Each is run by the process that starts it, and by a replica
 * when that has ended.
 */
export class Jobs {
  /** Those that run here. */
  private readonly own = new Map<string, Job | undefined>();
  /** Is called when a job has run to its end here. */
  onEnd = (_job: Job): void => {};
  /** Aborts when this process is about to end. */
  readonly stopping = new AbortController();

  constructor(
    private readonly files: Files,
    private readonly logger: Logger,
    private readonly operations: Readonly<Record<Job['operation'], Operation>>,
  ) {}

  /** Goes on with the jobs of processes that have ended, from now on. */
  takeOver(background: Background): void {
    background.every('looking for abandoned jobs', LOOK_EVERY_MS, () => this.runAbandoned());
  }

  /** Starts a job and returns its ID. */
  async start(operation: Job['operation'], needs: Needs, heal?: boolean): Promise<string> {
    const startedAt = new Date().toISOString();
    const id = `${startedAt.replace(/\D/g, '')}-${randomBytes(4).toString('hex')}`; // sorted by time
    await this.files.writeText(`${NEEDS}/${id}.json`, JSON.stringify(needs));
    await this.run({ id, operation, heal, state: 'running', startedAt, updatedAt: startedAt, items: [], problems: [] });
    await this.removeOld().catch((error) => this.logger.warn('old jobs cannot be removed', { error }));
    return id;
  }

  /** A job whose file is damaged counts as cancelled, and has that as its problem. @throws NOT_FOUND */
  async get(id: string): Promise<Job> {
    const own = this.own.get(id);
    if (own) return own;
    const text = /^[\w-]+$/.test(id) ? await this.files.readText(`${JOBS}/${id}.json`) : undefined;
    if (text === undefined) throw new LarderError('NOT_FOUND', `there is no job ${JSON.stringify(id.slice(0, 100))}`);
    const job = parseJob(id, text);
    return job.state === 'running' && !(await this.isWanted(id)) ? { ...job, state: 'cancelled' } : job;
  }

  /** Lists the newest first. */
  async list(): Promise<Job[]> {
    const jobs = await Promise.all((await this.listIds()).map((id) => this.get(id).catch(ignoreNotFound)));
    return jobs.filter((job) => job !== undefined); // an old one may have been removed meanwhile
  }

  /** Goes through a job again, unless all went well. What is stored costs nothing. @throws NOT_FOUND */
  async retry(id: string): Promise<void> {
    const job = await this.get(id);
    const isOpen = (await this.files.size(`${NEEDS}/${id}.json`)) !== undefined;
    if (job.state !== 'running' && isOpen) await this.run({ ...job, state: 'running' });
  }

  /** Ends a job within a second. Downloads under way are still stored. @throws NOT_FOUND */
  async cancel(id: string): Promise<void> {
    await this.get(id);
    await this.files.remove(`${RUNNING}/${id}`);
  }

  /** Leaves the jobs to other replicas, or to the next start. */
  close(): void {
    this.stopping.abort();
  }

  private async run(job: Job): Promise<void> {
    await this.write(job);
    await this.files.writeText(`${RUNNING}/${job.id}`, '');
    void this.begin(job.id);
  }

  /** Begins the jobs that nobody works on any more. */
  private async runAbandoned(): Promise<void> {
    for (const id of await this.files.list(RUNNING)) {
      const job = await this.get(id).catch(() => undefined);
      if (job && Date.now() - Date.parse(job.updatedAt) > ABANDONED_AFTER_MS) void this.begin(id);
    }
  }

  /** Works on a job until it has ended, also when the disk is full for a while. */
  private async begin(id: string): Promise<void> {
    if (this.own.has(id)) return;
    this.own.set(id, undefined);
    for (let isOver = false; !isOver && !this.stopping.signal.aborted; ) {
      isOver = await this.work(id).then(
        () => true,
        (error) => {
          this.logger.warn('a job was interrupted and is tried again', { id, error });
          return delay(LOOK_EVERY_MS, false, { ref: false });
        },
      );
    }
    this.own.delete(id);
  }

  private async work(id: string): Promise<void> {
    const job = await this.get(id).catch(ignoreNotFound);
    if (job?.state !== 'running') return this.files.remove(`${RUNNING}/${id}`); // it has ended or been removed
    const needs = parseDisposable(needsSchema, await this.files.readText(`${NEEDS}/${id}.json`));
    this.own.set(id, job);
    const cancelling = new AbortController();
    const signal = AbortSignal.any([this.stopping.signal, cancelling.signal]);
    const running = needs
      ? this.operations[job.operation](needs, job, signal)
      : Promise.reject(new Error(`${NEEDS}/${id}.json is missing or damaged; start the job again`));
    const working = running
      .catch((error: Error) => {
        job.problems = [...job.problems, { file: id, message: error.message }];
      })
      .then(() => true);
    try {
      for (let isOver = false; !isOver; ) {
        isOver = await Promise.race([working, delay(SAVE_EVERY_MS, false, { ref: false })]);
        // Whoever has cancelled or finished the job has the last word.
        if (this.stopping.signal.aborted || !(await this.isWanted(id))) return;
        await this.write(isOver ? { ...job, state: 'done' } : job);
      }
    } finally {
      cancelling.abort();
    }
    this.onEnd({ ...job, name: nameOf({ ...job, state: 'done' }) });
    const isComplete = job.items.every(({ state }) => state === 'present' || state === 'stored');
    if (isComplete && job.problems.length === 0) await this.files.remove(`${NEEDS}/${id}.json`);
    await this.files.remove(`${RUNNING}/${id}`);
  }

  /** Returns whether a job has neither ended nor been cancelled. */
  private async isWanted(id: string): Promise<boolean> {
    return (await this.files.size(`${RUNNING}/${id}`)) !== undefined;
  }

  private write(job: Job): Promise<void> {
    job.name = nameOf(job);
    job.updatedAt = new Date().toISOString();
    return this.files.writeText(`${JOBS}/${job.id}.json`, JSON.stringify(job));
  }

  /** Lists the newest first. */
  private async listIds(): Promise<string[]> {
    return (await this.files.list(JOBS))
      .map((name) => name.replace('.json', ''))
      .sort()
      .reverse();
  }

  private async removeOld(): Promise<void> {
    for (const id of (await this.listIds()).slice(KEPT_JOBS)) {
      if (await this.isWanted(id)) continue;
      await this.files.remove(`${JOBS}/${id}.json`);
      await this.files.remove(`${NEEDS}/${id}.json`);
    }
  }
}

function parseJob(id: string, text: string): Job {
  const path = `${JOBS}/${id}.json`;
  try {
    return parseStored(path, jobSchema, text, 'start the job again') as unknown as Job;
  } catch (error) {
    const never = new Date(0).toISOString();
    const problems = [{ file: id, message: explain(error) }];
    const times = { startedAt: never, updatedAt: never };
    return { id, operation: 'warm', name: 'a damaged job', state: 'cancelled', ...times, items: [], problems };
  }
}

/** Returns a name such as `hashicorp/aws 5.1.0, acme/net/aws 1.2.0 and 3 more`. */
function nameOf({ operation, state, items }: Job): string {
  if (operation === 'verify') return 'all that is stored';
  const shorten = ({ item }: ItemProgress): string => item.replace(/^[^/]+\/| [a-z\d]+_[a-z\d.]+$/g, '');
  const names = [...new Set(items.map(shorten))];
  if (names.length === 0) return state === 'running' ? 'nothing yet' : 'nothing';
  return names.length <= 3 ? names.join(', ') : `${names.slice(0, 2).join(', ')} and ${names.length - 2} more`;
}
