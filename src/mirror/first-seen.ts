import { bulkhead } from 'cockatiel';
import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import type { Version } from '../address/version.ts';
import type { Background } from '../common/background.ts';
import { explain, LarderError } from '../common/errors.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Files } from '../storage/files.ts';
import { parseStored } from '../storage/state.ts';
import type { StateStore } from '../storage/state-store.ts';
import type { ListedVersion } from '../upstream/registry/version-list.ts';

/** When the mirror first saw each version, in milliseconds since the epoch. 0 for the versions of the first list. */
export type FirstSeen = Record<Version, number>;

const RECORD = '/first-seen.json';
/** The key under which the time of the first list is stored. Larder before 0.4 does not write it, but preserves it. */
const FIRST_LIST = 'first list';
const COPIES = 'state/first-seen';
const COPY_EVERY_MS = 3_600_000;
const RECHECK_EVERY_MS = 2_000;
/** The maximum number of addresses whose dates are kept in memory while the store cannot be written. */
const MAX_UNWRITTEN = 10_000;

const datesSchema = z
  .record(z.string(), z.number().nonnegative())
  .refine((dates) => Object.keys(dates).length > 0, 'it has no dates');

/** What the store knows about an address. */
interface Reading {
  /** Undefined if the address has never been listed; `lost` if it has, but no intact file has its dates. */
  readonly dates: FirstSeen | 'lost' | undefined;
  /** The condition of the record. A bad or unreachable record is never overwritten. */
  readonly record: 'good' | 'absent' | 'bad' | 'unreachable';
}

/**
 * Records when the mirror first saw each version, for cooldowns. The dates are not part of the cached list, because a
 * process without a cooldown may have written that list.
 *
 * The record is in the directory of its address, where earlier releases of Larder read it. A backup copy in `state/` is
 * used while the record is missing or bad, so a backup of `state/` preserves all cooldowns.
 */
export class FirstSeenRecords {
  /**
   * Dates that could not be written yet. Without them, the next list would count as the first, and have no cooldown.
   */
  private readonly unwritten = new Map<string, FirstSeen>();
  private readonly lastGood = new LRUCache<string, { text: string; dates: FirstSeen }>({
    maxSize: 8 * 1024 * 1024,
    sizeCalculation: ({ text }) => text.length,
  });
  /** The records with a reported problem. They are polled until it is gone. */
  private readonly withProblems = new Set<string>();

  constructor(
    private readonly catalog: Catalog,
    private readonly store: StateStore,
  ) {}

  /** Starts two tasks: copying the records that earlier releases of Larder wrote, and polling bad records. */
  start(background: Background): void {
    background.every('copying first-seen dates to state/', COPY_EVERY_MS, (signal) => this.copyAll(signal), 0);
    background.every('looking at bad first-seen dates', RECHECK_EVERY_MS, () =>
      Promise.allSettled(Array.from(this.withProblems, (record) => this.read(record))),
    );
  }

  /**
   * Returns the first-seen dates of all listed versions, and stores those of new versions.
   * @throws STORAGE if the dates cannot be read, or if those of a first list can be neither stored nor kept in memory
   */
  async note(directory: string, listed: readonly ListedVersion[]): Promise<FirstSeen> {
    const record = directory.toLowerCase() + RECORD; // most registries accept any spelling of a module
    const earlier = this.unwritten.get(record); // the read may miss a write that ends meanwhile
    const reading = await this.read(record);
    const { dates: stored } = reading;
    if (stored === 'lost') return Object.fromEntries(listed.map(({ version }) => [version, Date.now()]));
    const unwritten = this.unwritten.get(record) ?? earlier;
    const seen = { ...unwritten, ...stored };
    const added = listed.filter(({ version }) => seen[version] === undefined);
    const isFromCopy = stored !== undefined && reading.record === 'absent';
    if (added.length === 0 && !unwritten && !isFromCopy) return seen;
    seen[FIRST_LIST] ??= stored ? await this.findFirstList(directory, seen) : Date.now();
    for (const { version } of added) seen[version] = stored || unwritten ? Date.now() : 0;
    await this.write(record, { ...seen }, reading.record);
    const isOverLimit = !unwritten && this.unwritten.size > MAX_UNWRITTEN && this.unwritten.delete(record);
    // Dropping unwritten dates is safe if a record exists, because versions then only look newer. Without a record, the
    // next list would count as the first and all its versions as old, so that is an error.
    if (isOverLimit && !stored) {
      const message = `the dates for the cooldown of ${directory} cannot be stored, and those of ${MAX_UNWRITTEN} other addresses already wait in memory`;
      throw new LarderError('STORAGE', message, { hint: 'see the log for why the store cannot be written' });
    }
    return seen;
  }

  /**
   * Returns when the mirror first saw a list of the address, in milliseconds since the epoch. Records from before
   * Larder 0.4 lack that time, so for them this returns the latest possible time.
   * @param dates from `note`
   */
  async findFirstList(directory: string, dates: FirstSeen): Promise<number> {
    const noted = dates[FIRST_LIST];
    if (noted) return noted;
    const entry = await this.catalog.find(directory.toLowerCase() + RECORD).catch(() => undefined);
    const changedAt = Math.min(entry?.modifiedAt || Date.now(), Date.now());
    return Object.values(dates).reduce((earliest, date) => Math.min(earliest, date || earliest), changedAt);
  }

  private async write(record: string, dates: FirstSeen, found: Reading['record']): Promise<void> {
    this.unwritten.set(record, dates);
    if (found === 'unreachable') return;
    const text = JSON.stringify(dates);
    try {
      await this.store.write(async (files) => {
        if (found !== 'bad') await this.catalog.writeText(record, text);
        this.remember(record, text, dates);
        await files.writeText(copyOf(record), text);
      });
      if (this.unwritten.get(record) === dates) this.unwritten.delete(record);
    } catch (error) {
      this.store.logger.warn('a record could not be written', { record, error });
    }
  }

  /** @throws STORAGE when the dates are unreachable or unreadable, and no earlier ones are known */
  private async read(record: string): Promise<Reading> {
    const copy = copyOf(record);
    const inRecord = await this.readFile(record, record);
    if (inRecord.found === 'good') {
      if (this.withProblems.delete(record)) this.store.report(copy, undefined);
      return { dates: inRecord.dates, record: 'good' };
    }
    const known = this.lastGood.get(record)?.dates;
    const inCopy = inRecord.found === 'unreachable' ? inRecord : await this.readFile(record, copy);
    const isBad = inRecord.found === 'bad' || inCopy.found === 'bad';
    if (!isBad && inCopy.found !== 'unreachable') this.withProblems.delete(record);
    if (inCopy.found === 'absent' && inRecord.found === 'absent') return { dates: undefined, record: 'absent' };
    const found = inCopy.found === 'unreachable' ? inCopy.found : inRecord.found;
    if (known || inCopy.dates) return { dates: { ...inCopy.dates, ...known }, record: found };
    const error = inRecord.error ?? inCopy.error;
    if (error) throw error;
    return { dates: 'lost', record: 'bad' };
  }

  /** Reads a record or its copy, and reports what is wrong with it. `error` says why it cannot be read. */
  private async readFile(
    record: string,
    path: string,
  ): Promise<{ found: Reading['record']; dates?: FirstSeen; error?: unknown }> {
    let text: string | undefined;
    try {
      text = await this.store.readText(path, path === record ? this.catalog : undefined);
    } catch (cause) {
      const error = await this.store.explainFailure(path, cause);
      this.withProblems.add(record);
      return { found: this.store.failure ? 'unreachable' : 'bad', error };
    }
    try {
      const known = this.lastGood.get(record);
      const dates = text === undefined ? undefined : text === known?.text ? known.dates : parseDates(path, text);
      this.store.report(path, undefined);
      if (text === undefined || !dates) return { found: 'absent' };
      if (path === record) this.remember(record, text, dates);
      return { found: 'good', dates };
    } catch (error) {
      this.store.report(path, { condition: 'damaged', message: explain(error) });
      this.withProblems.add(record);
      return { found: 'bad' };
    }
  }

  private remember(record: string, text: string, dates: FirstSeen): void {
    if (this.lastGood.get(record)?.text !== text) this.lastGood.set(record, { text, dates });
  }

  /** Copies each record that is newer than its copy. */
  private async copyAll(signal: AbortSignal): Promise<void> {
    const copiedAt = new Map((await this.store.list(COPIES)).map(({ path, modifiedAt }) => [path, modifiedAt]));
    for (const directory of [...(await this.catalog.survey()).directories.keys()]) {
      signal.throwIfAborted();
      const record = directory + RECORD;
      const entry = (await this.catalog.recall(directory)).get(RECORD.slice(1));
      if (!entry || entry.modifiedAt <= (copiedAt.get(copyOf(record)) ?? 0)) continue;
      const { dates } = await this.readFile(record, record);
      if (dates) await this.store.write((files) => files.writeText(copyOf(record), JSON.stringify(dates)));
    }
  }
}

/**
 * Checks all records and their copies, and returns the number of records.
 * @throws STORAGE, which names the unreadable and damaged files
 */
export async function checkFirstSeen(files: Files, roots: readonly string[]): Promise<number> {
  const records = new Set<string>();
  for (const root of roots) {
    for await (const { path } of files.walk(root)) if (path.endsWith(RECORD)) records.add(path);
  }
  for await (const { path } of files.walk(COPIES)) records.add(path.slice(COPIES.length + 1, -'.json'.length) + RECORD);
  const paths = [...records].flatMap((record) => [record, copyOf(record)]);
  const limit = bulkhead(16, Number.POSITIVE_INFINITY);
  const check = async (path: string): Promise<void> => {
    const text = await files.readText(path).catch(({ message }) => {
      throw new LarderError('STORAGE', `${path} is unreadable: ${message}`);
    });
    if (text !== undefined) parseDates(path, text);
  };
  const checks = await Promise.allSettled(paths.map((path) => limit.execute(() => check(path))));
  const failures = checks.flatMap((check) => (check.status === 'rejected' ? explain(check.reason) : []));
  if (failures.length === 0) return records.size;
  const more = failures.length > 3 ? [`${failures.length - 3} more files are not good`] : [];
  throw new LarderError('STORAGE', [...failures.slice(0, 3), ...more].join('. '));
}

function parseDates(path: string, text: string): FirstSeen {
  const hint =
    'restore it, or remove it: the dates then come from its copy, and without a copy all versions count as old';
  return parseStored(path, datesSchema, text, hint);
}

function copyOf(record: string): string {
  return `${COPIES}/${record.slice(0, -RECORD.length)}.json`;
}
