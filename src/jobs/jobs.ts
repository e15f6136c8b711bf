import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { unlessLate } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import { explain, ignoreNotFound, LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { type Infer, time } from '../schemas.ts';
import type { Files } from '../storage/files.ts';
import { parseStored } from '../storage/state.ts';
import { coverageSchema, itemSchema, type Needs } from '../terraform/needs.ts';
import { withoutToolSecrets } from '../terraform/request.ts';
import { isRequest, KeptNeeds, needsPath, type RecordNeeds } from './kept-needs.ts';
import { OUTCOMES } from './outcome.ts';

/** An operation replaces the fields of its job while it runs. */
type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

/** Only the items of warm jobs since 0.4 have a subject. The items of a verify job are the paths of stored files. */
export const itemProgressSchema = itemSchema.partial({ subject: true }).extend({
  state: z.enum(['waiting', 'present', 'stored', 'failed']),
  reason: z.string().optional(),
});
export type ItemProgress = Infer<typeof itemProgressSchema>;

const runningDownloadSchema = z.object({
  item: z.string(),
  bytes: z.number().describe('How many bytes have arrived'),
  size: z.number().optional().describe('How many bytes are expected, if that is known'),
});
export type RunningDownload = Writable<Infer<typeof runningDownloadSchema>>;

/** How far a job has come. A warm job gets its clients, platforms and notes when its plan is complete. */
const progressSchema = coverageSchema.partial().extend({
  items: z.array(itemProgressSchema),
  problems: coverageSchema.shape.problems,
  downloadedBytes: z.number().optional().describe('How many bytes a warm job has downloaded, without git repositories'),
  downloads: z.array(runningDownloadSchema).optional().describe('What a running warm job is downloading now'),
});
export type Progress = Writable<Infer<typeof progressSchema>>;

/** A client with the role warm. Its job fetches only what it may read, and no other such client sees the job. */
const starterSchema = z.object({ name: z.string(), addresses: z.array(z.string()) });
export type Starter = Infer<typeof starterSchema>;

export const jobSchema = progressSchema.extend({
  id: z.string(),
  operation: z.enum(['warm', 'verify']),
  heal: z.boolean().optional().describe('Of verify: false when damaged files are only reported'),
  name: z.string().optional().describe('What the job fetches. Jobs of earlier releases have no name'),
  startedBy: starterSchema.optional().describe('Missing for operators and for the mirror itself'),
  state: z.enum(['running', 'done', 'cancelled']).describe('A job is done also when it has failed; see outcome'),
  startedAt: time,
  updatedAt: time.describe('When the job was last saved: each second while a replica works on it'),
});
export type Job = Writable<Infer<typeof jobSchema>>;

/** A job as the API returns it. */
export const jobResponseSchema = jobSchema.extend({
  outcome: z.enum(OUTCOMES).describe('A job has failed if any item has failed or any file could not be checked'),
});
export type JobResponse = Infer<typeof jobResponseSchema>;

export const jobSummarySchema = jobResponseSchema.omit({ items: true, problems: true, downloads: true }).extend({
  size: z.number().describe('How many items the job has'),
  failures: z.number().describe('How many items have failed or were not checked'),
});
export type JobSummary = Infer<typeof jobSummarySchema>;

/** Updates the progress until everything is done or the signal aborts. */
type Operation = (needs: Needs, progress: Job, signal: AbortSignal) => Promise<void>;

/** Holds a file for each job. */
const JOBS = 'state/jobs';
/** Holds an empty file for each job that has to run. Removing it cancels the job. */
const RUNNING = `${JOBS}/running`;

const SAVE_EVERY_MS = 1_000;
/** How often abandoned jobs are looked for. Listing is the most expensive request to a bucket. */
const LOOK_EVERY_MS = 5_000;
/** A running job that has not been saved for this long is taken over. A slow disk must not cause that. */
const ABANDONED_AFTER_MS = 10_000;
/** How long the start of a job waits until its needs are stored. Reading a large repository goes on as part of the job. */
const KEEP_WAIT_MS = 10_000;
const REMOVE_FILES_EVERY_MS = 600_000;
/** Older jobs are removed. */
const KEPT_JOBS = 50;
/** How many jobs of clients without the role admin one replica runs at once. Each job holds its request in memory. */
const MAX_JOBS_OF_CLIENTS = 16;

/** Checks only what this class reads, and keeps unknown fields, because other releases write job files too. */
const storedJobSchema = z.looseObject({
  ...jobSchema.pick({ id: true, operation: true, state: true, startedBy: true }).shape,
  startedAt: z.string(),
  updatedAt: z.string(),
  items: z.array(z.looseObject({ item: z.string(), state: z.string() })),
  problems: z.array(z.looseObject({ message: z.string() })),
});

/**
 * Runs long operations. Jobs are files in the store. The process that starts a job runs it; if that process ends, another
 * replica takes the job over.
 */
export class Jobs {
  /** The jobs that this process runs, by ID. The value is undefined until the job's file has been read. */
  private readonly own = new Map<string, Job | undefined>();
  /** The requests of this process's unfinished jobs, with their files. Each resolves when its needs are in the store. */
  private readonly requests = new Map<string, Promise<Needs>>();
  private readonly needs: KeptNeeds;
  /** The IDs of the jobs in `requests` that clients have started. */
  private readonly ofClients = new Set<string>();
  /** Aborts when this process is about to end. */
  readonly stopping = new AbortController();

  constructor(
    private readonly files: Files,
    private readonly logger: Logger,
    private readonly operations: Readonly<Record<Job['operation'], Operation>>,
    recordNeeds: RecordNeeds,
    /** Is called when a job has run to its end in this process, or was cancelled through it. */
    private readonly onEnd: (job: Job) => void = () => {},
  ) {
    this.needs = new KeptNeeds(files, recordNeeds);
  }

  /** Starts to look for jobs whose process has ended, and continues them. */
  takeOver(background: Background): void {
    background.every('looking for abandoned jobs', LOOK_EVERY_MS, () => this.runAbandoned(), 0);
    const reduce = (signal: AbortSignal) => this.needs.reduceRequests((id) => this.isWanted(id), signal);
    background.every('removing the files that earlier jobs have kept', REMOVE_FILES_EVERY_MS, reduce, 0);
  }

  /** Starts a job and returns its ID. @throws INVALID_REQUEST when clients have too many */
  async start(
    operation: Job['operation'],
    needs: Needs,
    options: Pick<Job, 'heal' | 'startedBy'> = {},
  ): Promise<string> {
    if (options.startedBy && this.ofClients.size >= MAX_JOBS_OF_CLIENTS) {
      const message = `the jobs of clients are at the limit of ${MAX_JOBS_OF_CLIENTS}`;
      throw new LarderError('INVALID_REQUEST', message, { hint: 'try again in a moment', retryAfter: 5 });
    }
    const startedAt = new Date().toISOString();
    const id = `${startedAt.replace(/\D/g, '')}-${randomBytes(4).toString('hex')}`; // IDs sort by time
    // Schedules and scripts pass files as they are, and the job's problems must not quote their secrets.
    const request = this.keep(id, { ...needs, files: needs.files?.map(withoutToolSecrets) }, options.startedBy);
    this.requests.set(id, request);
    if (options.startedBy) this.ofClients.add(id);
    try {
      await unlessLate(KEEP_WAIT_MS, request);
      const times = { startedAt, updatedAt: startedAt };
      await this.run({ id, operation, ...options, state: 'running', ...times, items: [], problems: [] });
    } catch (error) {
      this.forget(id);
      throw error;
    }
    await this.removeOld().catch((error) => this.logger.warn('old jobs cannot be removed', { error }));
    return id;
  }

  /** Returns a job. If its file is damaged, the job counts as cancelled and names the damage as its problem. @throws NOT_FOUND */
  async get(id: string): Promise<Job> {
    const own = this.own.get(id);
    if (own) return own;
    const text = /^[\w-]+$/.test(id) ? await this.files.readText(`${JOBS}/${id}.json`) : undefined;
    if (text === undefined)
      throw new LarderError('NOT_FOUND', `there is no job ${JSON.stringify(id.slice(0, 100))}`, {
        hint: `larder jobs lists the jobs; the mirror keeps the last ${KEPT_JOBS}`,
      });
    const job = parseJob(id, text);
    return job.state === 'running' && !(await this.isWanted(id)) ? { ...job, state: 'cancelled' } : job;
  }

  /** Lists the jobs, the newest first. */
  async list(): Promise<Job[]> {
    const jobs = await Promise.all((await this.listIds()).map((id) => this.get(id).catch(ignoreNotFound)));
    return jobs.filter((job) => job !== undefined); // an old job may have been removed meanwhile
  }

  /** Runs a job again, unless it has succeeded completely. Stored items are not fetched again. @throws NOT_FOUND */
  async retry(id: string): Promise<void> {
    const job = await this.get(id);
    if (job.state !== 'running' && (await this.needs.has(id))) await this.run({ ...job, state: 'running' });
  }

  /** Ends a job within a second. Downloads under way are still stored. @throws NOT_FOUND */
  async cancel(id: string): Promise<void> {
    const job = await this.get(id);
    const wasRunning = await this.isWanted(id);
    await this.files.remove(`${RUNNING}/${id}`);
    if (wasRunning) this.onEnd({ ...job, state: 'cancelled' });
  }

  /** Stops working on jobs. Another replica, or the next start of this one, continues them. */
  close(): void {
    this.stopping.abort();
  }

  /** Stores what a request needs, and returns the request. */
  private async keep(id: string, request: Needs, startedBy?: Starter): Promise<Needs> {
    await this.needs.write(id, request, this.stopping.signal, startedBy?.addresses);
    return request;
  }

  private async run(job: Job): Promise<void> {
    await this.write(job);
    await this.files.writeText(`${RUNNING}/${job.id}`, '');
    void this.begin(job.id);
  }

  /** Begins the running jobs that no replica works on any more. */
  private async runAbandoned(): Promise<void> {
    for (const id of await this.files.list(RUNNING)) {
      const job = await this.get(id).catch(() => undefined);
      if (job && Date.now() - Date.parse(job.updatedAt) > ABANDONED_AFTER_MS) void this.begin(id);
    }
  }

  /** Works on a job until it has ended. Tries again when the job cannot be saved, as on a full disk. */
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
    this.forget(id);
  }

  private forget(id: string): void {
    for (const held of [this.own, this.requests, this.ofClients]) held.delete(id);
  }

  private async work(id: string): Promise<void> {
    const job = await this.get(id).catch(ignoreNotFound);
    if (job?.state !== 'running') return this.files.remove(`${RUNNING}/${id}`); // ended or removed
    const stored = this.requests.has(id) ? undefined : await this.needs.read(id);
    if (stored) this.requests.set(id, isRequest(stored) ? this.keep(id, stored) : Promise.resolve(stored));
    const request = this.requests.get(id);
    this.own.set(id, job);
    const cancelling = new AbortController();
    const signal = AbortSignal.any([this.stopping.signal, cancelling.signal]);
    const running = request
      ? request.then((needs) => this.operations[job.operation](needs, job, signal))
      : Promise.reject(new Error(`${needsPath(id)} is missing or damaged; start the job again`));
    const working = running
      .catch((error: Error) => {
        job.problems = [...job.problems, { file: id, message: error.message }];
      })
      .then(() => true);
    try {
      for (let isOver = false; !isOver; ) {
        isOver = await Promise.race([working, delay(SAVE_EVERY_MS, false, { ref: false })]);
        // Do not overwrite a job that was cancelled meanwhile, or that another replica has finished.
        if (this.stopping.signal.aborted || !(await this.isWanted(id))) return;
        await this.write(isOver ? { ...job, state: 'done' } : job);
      }
    } finally {
      cancelling.abort();
    }
    this.onEnd({ ...job, state: 'done', name: nameOf({ ...job, state: 'done' }) });
    const isComplete = job.items.every(({ state }) => state === 'present' || state === 'stored');
    if (isComplete && job.problems.length === 0) await this.needs.remove(id);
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

  /** Lists the IDs of the jobs, the newest first. */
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
      await this.needs.remove(id);
    }
  }
}

function parseJob(id: string, text: string): Job {
  const path = `${JOBS}/${id}.json`;
  try {
    return parseStored(path, storedJobSchema, text, 'start the job again') as unknown as Job;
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
  const names = [...new Set(items.map(shortNameOf))];
  if (names.length === 0) return state === 'running' ? 'nothing yet' : 'nothing';
  return names.length <= 3 ? names.join(', ') : `${names.slice(0, 2).join(', ')} and ${names.length - 2} more`;
}

/** Leaves out the hostname and the platform. An item that 0.3 has stored has no subject, and keeps its whole name. */
function shortNameOf({ item, subject }: ItemProgress): string {
  if (!subject) return item;
  const { address, version, constraints = [], ref } = subject;
  return [address.slice(address.indexOf('/') + 1), version, ...constraints, ref].filter(Boolean).join(' ');
}
