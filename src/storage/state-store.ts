import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import { unlessLate } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import { explain, LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { remember } from '../common/remember.ts';
import { withinResponsive } from '../common/responsive-time.ts';
import { type FileInfo, type Files, readChanged, type TaggedText } from './files.ts';
import type { Redis } from './redis.ts';
import { State, type StateFile } from './state.ts';
import type { Witness } from './witness.ts';

/**
 * Holds the store's random ID, which never changes. An empty directory, another store or a gateway cannot return it.
 */
export const ID_FILE = 'state/store-id';
const ID_FORMAT = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
/** The Redis key with the ID of the store that this Redis was last used with. */
const ID_KEY = 'larder1:store-id';
/** Holds the time when Larder started and found the store empty. Stores created by older releases lack this file. */
const CREATED_FILE = 'state/store-created';
/** The files that Larder writes to an empty store before it writes the ID. */
const FIRST_FILES = ['format.json', posix.basename(CREATED_FILE)];
/** How long a store is reported as new. */
const NEW_FOR_MS = 24 * 3_600_000;
/** A healthy disk can be this slow while large archives are written. */
const LONGEST_POLL_MS = 30_000;

const CONDITIONS = ['unreachable', 'unreadable', 'damaged'] as const;

export interface StateProblem {
  readonly condition: (typeof CONDITIONS)[number];
  /** Names the file, and says what to do. */
  readonly message: string;
}

/**
 * Polls all state files with a single listing, and tracks their problems. It also "proves" the store: it compares the
 * store's ID with the expected ID, so that the empty mount point of an unmounted volume is not mistaken for the store.
 * Read and write all state through these methods, because they make that check.
 */
export class StateStore {
  /** Why the store is unreachable, or undefined while it is reachable. */
  failure: string | undefined;
  private readonly states = new Map<string, State<unknown>>();
  /** The problems of individual files, by path. */
  private readonly problems = new Map<string, StateProblem>();
  private id: string | undefined;
  private createdAt: number | undefined;
  /** The ID of the store that Redis was used with before this new store. */
  private earlierId: string | undefined;
  private idFile: TaggedText | undefined;
  /** Set if the last check did not find the expected ID. */
  private mismatch: LarderError | undefined;
  private recalling: Promise<void> | undefined;
  /** Whether the store has state, such as a seal or blocks, that would be lost if an empty store replaced it. */
  private hasContent = false;
  private mayLeaveWitness = false;

  /** @param configuredId the setting `storeId`. If it is set, Larder accepts only this ID and ignores the witness */
  constructor(
    readonly files: Files,
    readonly witness: Witness | undefined,
    readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>,
    private readonly metrics: Metrics,
    private readonly configuredId?: string,
  ) {
    this.id = configuredId;
    this.count();
  }

  /** Returns the `State` for a file, the same object on every call. It has no value until its first `read`. */
  follow<T>(file: StateFile<T>): State<T> {
    return remember(this.states, file.path, () => new State<unknown>(this, file)) as State<T>;
  }

  /** Undefined before `start`, and if a new store is too full to write the ID. */
  get storeId(): string | undefined {
    return this.id;
  }

  /** Returns a note that the store was empty at startup. The note ends after a day, or when `storeId` is set. */
  announceIfNew(): string | undefined {
    const { createdAt } = this;
    if (this.configuredId || createdAt === undefined || Date.now() - createdAt > NEW_FOR_MS) return undefined;
    return `this is a new store, created at ${new Date(createdAt).toISOString()}`;
  }

  /** Warns if the store is new although Redis was used with another store. Otherwise records the store's ID in Redis. */
  async compareWith(redis: Redis): Promise<void> {
    await redis.ready;
    const { id } = this;
    const known = await redis.guard.attempt('read', () => redis.client.get(ID_KEY));
    if (id === undefined || known === undefined || known === id) return;
    if (known !== null && ID_FORMAT.test(known) && this.announceIfNew()) this.earlierId = known;
    const loss = this.describeLoss();
    if (loss) this.logger.warn(loss);
    else await redis.guard.attempt('write', () => redis.client.set(ID_KEY, id));
  }

  /** Returns a warning if this new store seems to have replaced another one. */
  describeLoss(): string | undefined {
    const announcement = this.earlierId && this.announceIfNew();
    if (!announcement) return undefined;
    const fact = `${announcement}, but its Redis was used with the store ${this.earlierId}`;
    return `${fact}. To keep that store's seal, blocks and tokens, bring back its mount or bucket. To go on without them, set storeId: ${this.id}`;
  }

  /**
   * Gives a new store its ID, and starts to poll the state files. Call `prove` before you write anything to the store.
   */
  async start(background: Background): Promise<void> {
    try {
      this.id ??= await this.createId();
    } catch (error) {
      this.logger.warn(`${ID_FILE} cannot be written`, { error }); // a full store can still serve
    }
    const created = await this.files.readText(CREATED_FILE).catch((error) => {
      this.logger.warn(`${CREATED_FILE} cannot be read, so it is not known whether the store is new`, { error });
    });
    if (created) this.createdAt = Date.parse(created) || undefined;
    this.count();
    await Promise.allSettled(Array.from(this.states.values(), (state) => state.read()));
    background.every('following the state', background.timing.statePollMs, () => this.pollInTime());
  }

  /**
   * Checks that this is the store that this process, or the previous process on this machine, has used.
   * @returns false if there is nothing to compare, because the store has never had an ID
   * @throws STORAGE
   */
  async prove(): Promise<boolean> {
    this.recalling ??= this.recall();
    await this.recalling;
    try {
      const expected = this.id; // take it before the read, which could miss an ID that is created meanwhile
      this.idFile = await readChanged(this.files, ID_FILE, this.idFile);
      const found = this.idFile?.text.trim();
      this.mismatch = this.findMismatch(expected, found);
      this.requireLastProof();
      this.id ??= found;
      this.setFailure(undefined);
      return found !== undefined;
    } catch (error) {
      this.setFailure(error);
      throw error;
    }
  }

  /** Throws if the last `prove` found the wrong store. It does not throw if the store is only down. @throws STORAGE */
  requireLastProof(): void {
    if (this.mismatch) throw this.mismatch;
  }

  /**
   * Reads a state file that belongs to one address. Before it reports the file as missing, it checks the store's ID.
   * @throws STORAGE
   */
  async readText(path: string, from: Pick<Files, 'readText'> = this.files): Promise<string | undefined> {
    const text = await from.readText(path);
    if (text === undefined) await this.prove();
    else this.hasContent = true;
    return text;
  }

  /** Lists a state directory. Before it reports the directory as empty, it checks the store's ID. @throws STORAGE */
  async list(directory: string): Promise<FileInfo[]> {
    const found: FileInfo[] = [];
    for await (const file of this.files.walk(directory)) found.push(file);
    if (found.length === 0) await this.prove();
    else this.hasContent = true;
    return found;
  }

  /**
   * Reads a polled file again. If the file has changed or is gone, this checks the store's ID before accepting that.
   * @param seen the previous result, which is returned if the file is unchanged
   * @param good the last valid text, if there is one
   * @throws STORAGE
   */
  async reload(
    { path, isKey }: StateFile<unknown>,
    seen: TaggedText | undefined,
    good: { readonly text: string | undefined } | undefined,
  ): Promise<TaggedText | undefined> {
    let found = await readChanged(this.files, path, seen);
    if (good && found?.text === good.text) return found;
    const isProven = await this.prove();
    if (!found && !isProven && good)
      throw new LarderError('STORAGE', 'it is gone, and the store has no ID to prove itself');
    found ??= await this.confirmAbsence(path);
    if (found && !isKey) this.hasContent = true;
    return found;
  }

  /**
   * Runs a function that writes state. The store's ID is checked both before and after, because a volume can be
   * unmounted during the write. Unless only a key was written, the next start then expects this store.
   * @throws STORAGE, and any error of `work`
   */
  async write<T>(work: (files: Files) => Promise<T>, { isKey }: Pick<StateFile<T>, 'isKey'> = {}): Promise<T> {
    await this.prove();
    const result = await work(this.files);
    await this.prove();
    if (!isKey) this.hasContent = true;
    await this.leaveWitness();
    return result;
  }

  /**
   * Finds out whether a failed read is a problem of the whole store or of one file, and reports it. Returns the error
   * to throw.
   */
  async explainFailure(path: string, cause: unknown): Promise<unknown> {
    const isReachable = await this.prove().then(
      () => true,
      () => false,
    );
    if (!isReachable) return cause;
    const { message, hint = 'check its owner and mode: the user who runs Larder has to read it' } =
      cause as LarderError;
    const error = new LarderError('STORAGE', `${path} is unreadable: ${message}`, { hint, cause });
    this.report(path, { condition: 'unreadable', message: explain(error) });
    return error;
  }

  /** Records a file's problem, or clears it if `problem` is undefined. Each change is logged once. */
  report(path: string, problem: StateProblem | undefined): void {
    if (this.problems.get(path)?.message === problem?.message) return;
    if (problem) {
      this.problems.set(path, problem);
      this.logger.error(problem.message, { file: path, condition: problem.condition });
    } else {
      this.problems.delete(path);
      this.logger.info(`${path} is good again`);
    }
    this.count();
  }

  /** Returns one sentence for each known problem, without reading the store. */
  warnings(): string[] {
    const ofStore = `the store is unreachable, so seal, blocks, tokens and pins stay as they were last read: ${this.failure}`;
    const ofFiles = Array.from(this.problems.values(), ({ message }) => message);
    return [this.failure && ofStore, this.describeLoss(), ...ofFiles].filter((warning) => warning !== undefined);
  }

  /** Reads every state file now. @throws STORAGE, naming each file that is unreadable or damaged */
  async check(): Promise<void> {
    await this.prove();
    const reads = await Promise.allSettled(Array.from(this.states.values(), (state) => state.read()));
    const failures = reads.flatMap((read) => (read.status === 'rejected' ? explain(read.reason) : []));
    if (failures.length > 0) throw new LarderError('STORAGE', [...new Set(failures)].join('. '));
  }

  /**
   * Lets this process write the witness file. Commands never do, because any user may run them on any copy of a store.
   */
  async allowWitness(): Promise<void> {
    this.mayLeaveWitness = true;
    await this.leaveWitness();
  }

  /**
   * Once the store has state that could be lost, records its ID outside the store, so that the next start expects it.
   */
  private async leaveWitness(): Promise<void> {
    if (this.mayLeaveWitness && this.hasContent && this.id !== undefined) await this.witness?.write(this.id);
  }

  /**
   * Checks the listing for a file that a read did not find. Returns the file if it exists after all.
   * @throws STORAGE
   */
  private async confirmAbsence(path: string): Promise<TaggedText | undefined> {
    if (!(await this.files.list(posix.dirname(path))).includes(posix.basename(path))) return undefined;
    const found = await readChanged(this.files, path, undefined);
    if (found) return found;
    throw new LarderError('STORAGE', 'the store lists it, but answers that it does not exist');
  }

  /**
   * For an empty store, this writes the creation time before the ID, so that a replica that finds the ID finds both.
   */
  private async createId(): Promise<string> {
    if ((await this.files.list('state')).every((name) => FIRST_FILES.includes(name))) {
      this.createdAt = Date.now();
      await this.files.createText(CREATED_FILE, new Date(this.createdAt).toISOString());
      this.logger.info('created a new store');
    }
    return (await this.files.createText(ID_FILE, randomUUID())).trim();
  }

  private async recall(): Promise<void> {
    const remembered = await this.witness?.read();
    this.id ??= remembered;
  }

  /** Reports a poll that hangs, but keeps waiting for it, because each new poll would block another thread. */
  private async pollInTime(): Promise<void> {
    const polling = this.poll().then(() => true);
    if (await unlessLate(LONGEST_POLL_MS, polling, withinResponsive)) return;
    this.setFailure(new LarderError('STORAGE', 'the store does not answer'));
    await polling;
  }

  private async poll(): Promise<void> {
    this.count(); // a store stops being new as time passes, so update the metric
    let tags: ReadonlyMap<string, string> | undefined;
    try {
      tags = await this.files.listTags?.('state');
      if (!tags || this.failure || tags.get(ID_FILE) !== this.idFile?.tag) await this.prove();
    } catch (error) {
      this.setFailure(error);
      return;
    }
    await Promise.all(Array.from(this.states.values(), (state) => state.refresh(tags)));
    await this.leaveWitness();
  }

  private findMismatch(expected: string | undefined, found: string | undefined): LarderError | undefined {
    if (found === expected) return undefined;
    if (found !== undefined && !ID_FORMAT.test(found)) {
      return new LarderError('STORAGE', `something else answers in place of the store: ${ID_FILE} holds no ID`, {
        hint: 'look for a maintenance page of a gateway or proxy before the bucket. If the file itself is damaged, restore it',
      });
    }
    if (expected === undefined) return undefined;
    const reason = found === undefined ? `${ID_FILE} is missing` : `${ID_FILE} has another ID`;
    if (this.configuredId) {
      return new LarderError('STORAGE', `this is not the store that the setting storeId names: ${reason}`, {
        hint: 'bring back its mount or bucket, or restore state/. To go on without its seal, blocks and tokens, remove storeId and start again',
      });
    }
    const forget = this.witness ? `remove ${this.witness.name} if it exists, and ` : '';
    return new LarderError('STORAGE', `this is not the store that Larder has used here: ${reason}`, {
      hint: `bring back its mount or bucket, or restore state/. To go on without its seal, blocks and tokens, ${forget}start again`,
    });
  }

  private setFailure(error: unknown): void {
    const failure = error === undefined ? undefined : explain(error);
    if (failure && !this.failure) this.logger.error('the store cannot be read', { condition: 'unreachable', error });
    if (!failure && this.failure) this.logger.info('the store can be read again');
    if (failure === this.failure) return;
    this.failure = failure;
    this.count();
  }

  private count(): void {
    this.metrics.storeUp.set(Number(!this.failure));
    this.metrics.storeIsNew.set(Number(this.announceIfNew() !== undefined));
    const conditions = Array.from(this.problems.values(), ({ condition }) => condition);
    if (this.failure) conditions.push('unreachable');
    for (const condition of CONDITIONS) {
      this.metrics.stateProblems.set({ condition }, conditions.filter((each) => each === condition).length);
    }
  }
}
