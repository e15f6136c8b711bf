import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import { unlessLate } from '../async.ts';
import type { Background } from '../background.ts';
import { explain, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import { remember } from '../remember.ts';
import { type FileInfo, type Files, readChanged, type TaggedText } from './files.ts';
import { State, type StateFile } from './state.ts';
import type { Witness } from './witness.ts';

/** Holds a random text that never changes. An empty directory, another store or a gateway cannot show it. */
const ID_FILE = 'state/store-id';
const ID_FORMAT = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
/** Holds the time at which a start has found the store empty. Stores that an earlier release has begun have none. */
const CREATED_FILE = 'state/store-created';
/** What a start writes to an empty store before it gives it an ID. */
const FIRST_FILES = ['format.json', posix.basename(CREATED_FILE)];
/** For this long, a store counts as new. */
const NEW_FOR_MS = 24 * 3_600_000;
/** A disk may be this slow while large archives are written. */
const LONGEST_POLL_MS = 30_000;

const CONDITIONS = ['unreachable', 'unreadable', 'damaged'] as const;

export interface StateProblem {
  readonly condition: (typeof CONDITIONS)[number];
  /** Names the file, and says what to do. */
  readonly message: string;
}

/**
 * Follows the files that hold state, all with one listing, and knows what is wrong with them. It also tells the store
 * from what may stand in its place, such as the empty directory below a mount that has vanished. All state is read and
 * written through its methods, which make that proof.
 */
export class StateStore {
  /** Why the store is unreachable; undefined while it is not. */
  failure: string | undefined;
  private readonly states = new Map<string, State<unknown>>();
  /** Of single files, by path. */
  private readonly problems = new Map<string, StateProblem>();
  private id: string | undefined;
  private createdAt: number | undefined;
  private idFile: TaggedText | undefined;
  /** Why the last answer about the ID was not that of the store. */
  private mismatch: LarderError | undefined;
  private recalling: Promise<void> | undefined;
  /** Whether an empty store in its place would allow what this one forbids. */
  private hasContent = false;
  private mayLeaveWitness = false;

  /** @param configuredId the setting `storeId`. With it, no other store is used, whatever the witness says */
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

  /** Returns the state in a file, the same one for each call. It is not known before its first `read`. */
  follow<T>(file: StateFile<T>): State<T> {
    return remember(this.states, file.path, () => new State<unknown>(this, file)) as State<T>;
  }

  /** Undefined before `start`, and for a new store that is full. */
  get storeId(): string | undefined {
    return this.id;
  }

  /** Says that the store has been begun empty, for a day or until the configuration names its ID. */
  announceIfNew(): string | undefined {
    const { createdAt, id = 'ID' } = this;
    if (this.configuredId || createdAt === undefined || Date.now() - createdAt > NEW_FOR_MS) return undefined;
    const fact = `this is a new store: it was empty at ${new Date(createdAt).toISOString()}, without seal, blocks or tokens`;
    return `${fact}. If you expected an earlier store, bring back its mount or bucket. If not, set storeId: ${id}`;
  }

  /** Gives a new store its ID, and begins to follow the files. Call `prove` before anything is written to the store. */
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
   * Checks that the store is the one that this process, or the last one on this machine, has used.
   * @returns false when there is nothing to compare, because the store has never had an ID
   * @throws STORAGE
   */
  async prove(): Promise<boolean> {
    this.recalling ??= this.recall();
    await this.recalling;
    try {
      const expected = this.id; // one that is created during the read proves nothing about it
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

  /** Like `prove`, but from memory. A store that only fails passes. @throws STORAGE */
  requireLastProof(): void {
    if (this.mismatch) throw this.mismatch;
  }

  /**
   * Reads a file of state that is kept for each address. A file counts as absent only if the store proves itself.
   * @throws STORAGE
   */
  async readText(path: string, from: Pick<Files, 'readText'> = this.files): Promise<string | undefined> {
    const text = await from.readText(path);
    if (text === undefined) await this.prove();
    else this.hasContent = true;
    return text;
  }

  /** Lists a directory of state. It counts as empty only if the store proves itself. @throws STORAGE */
  async list(directory: string): Promise<FileInfo[]> {
    const found: FileInfo[] = [];
    for await (const file of this.files.walk(directory)) found.push(file);
    if (found.length === 0) await this.prove();
    else this.hasContent = true;
    return found;
  }

  /**
   * Reads a followed file again. Believes a change, and above all that the file is gone, only if the store proves itself.
   * @param seen the last result, which is returned if the file is unchanged
   * @param good the last good text, if there is one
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
   * Runs a function that writes state. The store is proven before and also afterwards, because a mount may vanish during
   * the write. From then on the next start expects this store, unless only a key was written.
   * @throws STORAGE, and what `work` throws
   */
  async write<T>(work: (files: Files) => Promise<T>, { isKey }: Pick<StateFile<T>, 'isKey'> = {}): Promise<T> {
    await this.prove();
    const result = await work(this.files);
    await this.prove();
    if (!isKey) this.hasContent = true;
    await this.leaveWitness();
    return result;
  }

  /** Finds out whether a read has failed because of the store or of the file, and reports it. Returns what to throw. */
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

  /** Notes what is wrong with a file, or that nothing is. Logs each change once. */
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

  /** Returns one sentence for each problem, from memory. */
  warnings(): string[] {
    const ofStore = `the store is unreachable, so seal, blocks, tokens and pins stay as they were last read: ${this.failure}`;
    return [...(this.failure ? [ofStore] : []), ...Array.from(this.problems.values(), ({ message }) => message)];
  }

  /** Reads every file now. @throws STORAGE, which names all that are not good */
  async check(): Promise<void> {
    await this.prove();
    const reads = await Promise.allSettled(Array.from(this.states.values(), (state) => state.read()));
    const failures = reads.flatMap((read) => (read.status === 'rejected' ? explain(read.reason) : []));
    if (failures.length > 0) throw new LarderError('STORAGE', [...new Set(failures)].join('. '));
  }

  /** Lets this process leave a witness. Commands do not, because they may run as any user on any copy of a store. */
  async allowWitness(): Promise<void> {
    this.mayLeaveWitness = true;
    await this.leaveWitness();
  }

  /** Makes sure that the next start expects this store, once it has something to lose. */
  private async leaveWitness(): Promise<void> {
    if (this.mayLeaveWitness && this.hasContent && this.id !== undefined) await this.witness?.write(this.id);
  }

  /** Looks again for a file that a read has not found. Returns it if it is there after all. @throws STORAGE */
  private async confirmAbsence(path: string): Promise<TaggedText | undefined> {
    if (!(await this.files.list(posix.dirname(path))).includes(posix.basename(path))) return undefined;
    const found = await readChanged(this.files, path, undefined);
    if (found) return found;
    throw new LarderError('STORAGE', 'the store lists it, but answers that it does not exist');
  }

  /** Notes the time first if the store is empty, so that every replica that finds the ID also finds the time. */
  private async createId(): Promise<string> {
    if ((await this.files.list('state')).every((name) => FIRST_FILES.includes(name))) {
      this.createdAt = Date.now();
      await this.files.createText(CREATED_FILE, new Date(this.createdAt).toISOString());
    }
    return (await this.files.createText(ID_FILE, randomUUID())).trim();
  }

  private async recall(): Promise<void> {
    const remembered = await this.witness?.read();
    this.id ??= remembered;
  }

  /** Goes on waiting for a poll that hangs, because each further one would block another thread. */
  private async pollInTime(): Promise<void> {
    const polling = this.poll().then(() => true);
    if (await unlessLate(LONGEST_POLL_MS, polling)) return;
    this.setFailure(new LarderError('STORAGE', 'the store does not answer'));
    await polling;
  }

  private async poll(): Promise<void> {
    this.count(); // a store ceases to be new without any event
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
