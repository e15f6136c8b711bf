import { explain, LarderError } from '../errors.ts';
import type { Files } from './files.ts';
import { updateText } from './lock.ts';

const READ_EVERY_MS = 1_000;

/** A JSON value in the store that replicas share and that survives restarts. */
export class State<T> {
  /** At most a second old, once `read` has resolved. Change it with `update`. */
  value: T;
  /** Why the last periodic read has failed, so that `value` is older; undefined when it has not. */
  failure: string | undefined;
  /** What `value` was read from. It stays the same object while this does not change. */
  private text: string | undefined;
  /** Numbers reads and writes, so that a slow read does not bring an older value back. */
  private begun = 0;
  private accepted = 0;
  private lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly files: Files,
    private readonly path: string,
    private readonly initial: T,
  ) {
    this.value = initial;
    const follow = async (): Promise<void> => {
      this.failure = await this.read().then(() => undefined, explain);
    };
    setInterval(follow, READ_EVERY_MS).unref();
  }

  /** Returns a function that tells whether `value` is still the same. */
  watch(): () => boolean {
    const { value } = this;
    return () => this.value === value;
  }

  /** Returns the value that is stored now. @throws STORAGE */
  async read(): Promise<T> {
    const number = ++this.begun;
    return this.accept(number, await this.files.readText(this.path));
  }

  /**
   * Changes the stored value and returns the new one. No update of any replica is lost.
   * @param change is called once, with the value that is stored now
   * @throws STORAGE, and what `change` throws
   */
  update(change: (value: T) => T): Promise<T> {
    const update = this.lastUpdate.then(async () => {
      const text = await updateText(this.files, this.path, (text) => JSON.stringify(change(this.parse(text))));
      return this.accept(++this.begun, text);
    });
    this.lastUpdate = update.catch(() => {});
    return update;
  }

  private accept(number: number, text: string | undefined): T {
    if (number < this.accepted) return this.value;
    if (text !== this.text) this.value = this.parse(text);
    this.text = text;
    this.accepted = number;
    return this.value;
  }

  private parse(text: string | undefined): T {
    try {
      return text === undefined ? structuredClone(this.initial) : JSON.parse(text);
    } catch (cause) {
      throw new LarderError(
        'STORAGE',
        `${this.path} is damaged; correct the file, or remove it and set again what it held`,
        { cause },
      );
    }
  }
}
