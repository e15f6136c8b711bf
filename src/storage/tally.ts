import * as z from 'zod';
import { nextRunOf, unlessLate } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import type { Logger } from '../common/logger.ts';
import { updateText } from './file-lock.ts';
import type { Files } from './files.ts';

/** How long `read`, or a process that is stopping, waits for the counts to be written. */
const FLUSH_WAIT_MS = 2_000;

/** Times are in milliseconds since the epoch. */
export interface Counts<Key> {
  /** The counts are complete from this time on. Older rows may have been dropped. */
  readonly since: number;
  /** The most recently counted row comes first. */
  readonly rows: readonly Row<Key>[];
}
type Row<Key> = readonly [key: Key, count: number, lastAt: number];

const NONE: Counts<never> = { since: 0, rows: [] };
const isRow = (row: unknown): boolean =>
  Array.isArray(row) && Array.isArray(row[0]) && Number.isFinite(row[1]) && Number.isFinite(row[2]);
const fileSchema = z.object({ since: z.number(), rows: z.array(z.custom(isRow)) });

interface TallyOptions<Key> {
  /** If there are more rows, the least recently counted rows are dropped. */
  readonly maxRows: number;
  readonly maxAgeMs?: number;
  /** Called before each write. Returns counts that were kept elsewhere, to be added. */
  readonly collect?: () => Iterable<[key: Key, count: number]>;
}

/** Counts in memory, and adds the counts in batches to one file that replicas share. A crash loses the last batch. */
export class Tally<Key extends readonly (string | number)[]> {
  private readonly pending = new Map<string, Row<Key>>();
  /** When `pending` is full, its rows are merged into this, so that memory stays bounded between writes. */
  private overflow: Counts<Key> = NONE;
  /** The counts that are being written, or that the last write failed to store. */
  private batch: Counts<Key> = NONE;
  private readonly writeAgain = nextRunOf(() => this.write());
  /** The start time to report if the file is missing or damaged. */
  private emptySince = Date.now();

  constructor(
    private readonly files: Files,
    private readonly path: string,
    private readonly logger: Logger,
    private readonly options: TallyOptions<Key>,
  ) {}

  /** Writes the counts from time to time. */
  start(background: Background): void {
    background.every(`writing ${this.path}`, background.timing.countsMs, () => this.writeInTurn());
  }

  add(key: Key, count = 1): void {
    addRow(this.pending, [key, count, Date.now()]);
    if (this.pending.size > this.options.maxRows) this.overflow = this.takePending();
  }

  /** Returns the counts of all replicas. The counts of other replicas are up to 30 s old. @throws STORAGE */
  async read(): Promise<Counts<Key>> {
    await this.flush();
    const unwritten = [this.batch, this.overflow, { since: 0, rows: [...this.pending.values()] }];
    return this.merge(this.parse(await this.files.readText(this.path)), ...unwritten);
  }

  /** Writes the pending counts. If the write fails, they are kept for the next attempt. */
  async flush(): Promise<void> {
    await unlessLate(FLUSH_WAIT_MS, this.writeInTurn()).catch((error) => {
      this.logger.warn('counts could not be written', { path: this.path, error });
    });
  }

  /** @throws STORAGE */
  private async writeInTurn(): Promise<void> {
    for (const [key, count] of this.options.collect?.() ?? []) this.add(key, count);
    await this.writeAgain();
  }

  private async write(): Promise<void> {
    this.batch = this.merge(this.batch, this.takePending());
    if (this.batch.rows.length === 0) return;
    await updateText(this.files, this.path, (text) => JSON.stringify(this.merge(this.parse(text), this.batch)));
    this.batch = NONE;
    this.emptySince = Date.now();
  }

  private takePending(): Counts<Key> {
    const counts = this.merge(this.overflow, { since: 0, rows: [...this.pending.values()] });
    this.pending.clear();
    this.overflow = NONE;
    return counts;
  }

  private merge(...all: Counts<Key>[]): Counts<Key> {
    const { maxRows, maxAgeMs = Number.POSITIVE_INFINITY } = this.options;
    const oldest = Date.now() - maxAgeMs;
    const merged = new Map<string, Row<Key>>();
    for (const row of all.flatMap(({ rows }) => rows)) {
      if (lastAtOf(row) >= oldest) addRow(merged, row);
    }
    const rows = [...merged.values()].sort((a, b) => lastAtOf(b) - lastAtOf(a));
    const [dropped] = rows.splice(maxRows);
    return { since: Math.max(oldest, dropped ? lastAtOf(dropped) : 0, ...all.map(({ since }) => since)), rows };
  }

  private parse(text: string | undefined): Counts<Key> {
    try {
      if (text !== undefined) return fileSchema.parse(JSON.parse(text)) as Counts<Key>;
    } catch (error) {
      this.logger.warn('counts are damaged and begin again', { path: this.path, error });
    }
    return { since: this.emptySince, rows: [] };
  }
}

function addRow<Key>(rows: Map<string, Row<Key>>, [key, count, lastAt]: Row<Key>): void {
  const id = JSON.stringify(key);
  const [, knownCount = 0, knownAt = 0] = rows.get(id) ?? [];
  rows.set(id, [key, knownCount + count, Math.max(knownAt, lastAt)]);
}

function lastAtOf([, , lastAt]: Row<unknown>): number {
  return lastAt;
}
