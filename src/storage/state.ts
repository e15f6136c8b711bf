import * as z from 'zod';
import { toDotPath } from 'zod/v4/core'; // `z.core` would put all of zod's translations into the bundle
import { Turns } from '../common/async.ts';
import { explain, LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { updateText } from './file-lock.ts';
import type { Files, TaggedText } from './files.ts';
import { locateSyntaxError } from './json-syntax.ts';

/** How often a file that looks unchanged is read anyway, to find out whether the next start could still read it. */
const CONFIRM_EVERY_MS = 300_000;
const DAMAGED_HINT =
  'correct or restore the file. If you remove it instead, what it held is gone at once: without its seal or blocks, the mirror is open until you set them again';

/** Describes a file that replicas share. */
export interface StateFile<T> {
  /** Put the file directly in `state/` if other replicas must see changes within two seconds. */
  readonly path: string;
  /** Must reject anything that could be misread, such as a misspelled key that was meant to limit access. */
  readonly schema: z.ZodType<T>;
  /** The value while the file does not exist. */
  readonly initial: T;
  /** True for a secret key that the first start creates. The file is plain text, not JSON. */
  readonly isKey?: boolean;
  /** Summarizes a value for the log, without secrets. The default counts the entries of a list. */
  summarize?(value: T): string;
}

/** The methods of `StateStore` that a `State` uses. They are documented there. */
interface StateHome {
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  reload(
    file: StateFile<unknown>,
    seen: TaggedText | undefined,
    good: { readonly text: string | undefined } | undefined,
  ): Promise<TaggedText | undefined>;
  write<T>(work: (files: Files) => Promise<T>, file: Pick<StateFile<T>, 'isKey'>): Promise<T>;
  explainFailure(path: string, cause: unknown): Promise<unknown>;
  report(path: string, problem: { condition: 'damaged'; message: string } | undefined): void;
}

/**
 * A value in the store that replicas share and that survives restarts. While its file is unreachable, unreadable or
 * damaged, the last valid value stays in use. Create it with `StateStore.follow`.
 */
export class State<T> {
  /** The last valid value. It stays the same object until the text changes. `text` is undefined if there is no file. */
  private good: { readonly value: T; readonly text: string | undefined } | undefined;
  /** The text that was read last, even if it is damaged. */
  private seen: TaggedText | undefined;
  private readAt = Number.NEGATIVE_INFINITY;
  private failure: unknown;
  /** Reads and writes get sequence numbers, so that a slow read cannot restore an older value. */
  private begun = 0;
  private accepted = 0;
  private readonly writes = new Turns();

  constructor(
    private readonly store: StateHome,
    readonly file: StateFile<T>,
  ) {}

  /** The last valid value. While the store works, it is at most two seconds old. @throws STORAGE unless `isKnown` */
  get value(): T {
    if (this.good) return this.good.value;
    throw this.failure ?? new LarderError('STORAGE', `${this.file.path} has not been read yet`);
  }

  /** Whether this process has ever read a valid value. */
  get isKnown(): boolean {
    return this.good !== undefined;
  }

  /** Whether the last read or write has succeeded. */
  get isGood(): boolean {
    return this.isKnown && this.failure === undefined;
  }

  /** Returns a function that tells whether `value` is still the same. */
  watch(): () => boolean {
    const { good } = this;
    return () => this.good === good;
  }

  /** Returns the value that is stored now. @throws STORAGE */
  async read(): Promise<T> {
    const number = ++this.begun;
    let found: TaggedText | undefined;
    try {
      found = await this.store.reload(this.file, this.seen, this.good);
    } catch (error) {
      const failure = await this.store.explainFailure(this.file.path, error);
      if (number > this.accepted) this.failure = failure;
      throw failure;
    }
    if (number < this.accepted && this.failure) throw this.failure; // a later read has finished first, and has failed
    const before = this.good;
    const value = this.accept(number, found);
    if (before && found && this.good !== before) this.logChange(before.value, value);
    return value;
  }

  /**
   * Reads the file, unless the listing shows that it is unchanged. Never rejects.
   * @param tags the ETags of the files directly in `state/`, by path, or undefined if the store has no ETags
   */
  async refresh(tags: ReadonlyMap<string, string> | undefined): Promise<void> {
    const { path } = this.file;
    const isInListing = path.lastIndexOf('/') === 'state'.length;
    // A text that this process has just written has no ETag, so comparing ETags would not reveal that the file is gone.
    const isAsListed = tags?.has(path) ? tags.get(path) === this.seen?.tag : this.seen === undefined;
    const looksUnchanged = tags !== undefined && (!isInListing || isAsListed);
    const isDue = this.seen !== undefined && performance.now() - this.readAt > CONFIRM_EVERY_MS;
    if (!looksUnchanged || isDue || !this.isGood) await this.read().catch(() => {}); // `read` has reported the error
  }

  /**
   * Changes the stored value under a lock, so that no replica's update is lost, and returns the new value. A damaged
   * file is not overwritten.
   * @param change called once with the currently stored value
   * @throws STORAGE, and any error of `change`
   */
  update(change: (value: T) => T): Promise<T> {
    return this.write(async (files) => {
      await this.read();
      return updateText(files, this.file.path, (text) => {
        if (text !== undefined || this.good?.text === undefined) return this.format(change(this.parse(text)));
        throw new LarderError('STORAGE', `${this.file.path} vanished while it was changed`, { hint: 'try again' });
      });
    });
  }

  /** Overwrites the stored value, even if the file is damaged. @throws STORAGE */
  replace(value: T): Promise<T> {
    return this.write(async (files) => {
      const text = this.format(value);
      await files.writeText(this.file.path, text);
      return text;
    });
  }

  /**
   * Returns the stored value. If the file does not exist, the first replica that calls this creates it.
   * @throws STORAGE
   */
  async readOrCreate(create: () => NonNullable<T> | Promise<NonNullable<T>>): Promise<NonNullable<T>> {
    const value = await this.read();
    if (this.good?.text !== undefined) return value as NonNullable<T>;
    return (await this.write(async (files) =>
      files.createText(this.file.path, this.format(await create())),
    )) as NonNullable<T>;
  }

  /** Runs writes one at a time. @param write returns the text that the file has afterwards */
  private write(write: (files: Files) => Promise<string>): Promise<T> {
    return this.writes.run(this.file.path, async () => {
      const numbered = async (files: Files) => ({ text: await write(files), number: ++this.begun });
      const { text, number } = await this.store.write(numbered, this.file);
      return this.accept(number, { text });
    });
  }

  private accept(number: number, found: TaggedText | undefined): T {
    if (number < this.accepted) return this.value;
    const { path } = this.file;
    const text = found?.text;
    this.accepted = number;
    this.seen = found;
    this.readAt = performance.now();
    if (!this.good || text !== this.good.text) {
      try {
        const value = this.parse(text);
        if (this.good && text === undefined) this.store.logger.warn(`${path} was removed, and what it held is gone`);
        this.good = { value, text };
      } catch (error) {
        this.failure = error;
        this.store.report(path, { condition: 'damaged', message: explain(error) });
        throw error;
      }
    }
    this.failure = undefined;
    this.store.report(path, undefined);
    return this.good.value;
  }

  /** Logs a change that another process or a person has made. */
  private logChange(before: T, after: T): void {
    const { path, summarize = countEntries } = this.file;
    const [from, to] = [summarize(before), summarize(after)];
    this.store.logger.info(`${path} has changed${from === to ? '' : ` from ${from} to ${to}`}`);
  }

  /** Serializes a value, and throws if the schema would reject it when it is read back. */
  private format(value: T): string {
    const text = this.file.isKey ? `${value}` : JSON.stringify(value);
    const checked = this.file.schema.safeParse(this.file.isKey ? text : JSON.parse(text));
    if (checked.success) return text;
    throw new LarderError('INVALID_REQUEST', `${this.file.path} cannot hold this: ${describeIssue(checked.error)}`);
  }

  private parse(text: string | undefined): T {
    const { path, schema, initial, isKey } = this.file;
    if (text === undefined) return structuredClone(initial);
    return isKey ? check(path, schema, text, DAMAGED_HINT) : parseStored(path, schema, text);
  }
}

/** Parses stored JSON that Larder cannot recreate. @throws STORAGE, which says where the file is damaged */
export function parseStored<T>(path: string, schema: z.ZodType<T>, text: string, hint = DAMAGED_HINT): T {
  const source = text.replace(/^\uFEFF/, '');
  let json: unknown;
  try {
    json = JSON.parse(source);
  } catch {
    // Leave out the parser's message, because it quotes the text, which may contain a secret.
    throw damaged(path, text.trim() === '' ? 'it is empty' : `it is not JSON at ${locateSyntaxError(source)}`, hint);
  }
  return check(path, schema, json, hint);
}

/** Returns a schema that accepts a string if `parse` does not throw for it. */
export function textAcceptedBy(parse: (text: string) => unknown): z.ZodType<string> {
  return z.string().superRefine((text, context) => {
    try {
      parse(text);
    } catch (error) {
      context.addIssue({ code: 'custom', message: (error as Error).message });
    }
  });
}

function countEntries(value: unknown): string {
  return Array.isArray(value) ? `${value.length} ${value.length === 1 ? 'entry' : 'entries'}` : '';
}

function check<T>(path: string, schema: z.ZodType<T>, value: unknown, hint: string): T {
  const checked = schema.safeParse(value);
  if (checked.success) return checked.data;
  throw damaged(path, describeIssue(checked.error), hint);
}

function describeIssue({ issues: [issue] }: z.ZodError): string {
  const place = toDotPath(issue?.path ?? []);
  return `${place && `at ${place}, `}${issue?.message}`.slice(0, 300);
}

function damaged(path: string, reason: string, hint: string): LarderError {
  return new LarderError('STORAGE', `${path} is damaged: ${reason}`, { hint });
}
