import { createHash } from 'node:crypto';
import type * as z from 'zod';
import type { ArtifactCache } from '../cache/artifact-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { responsiveNow, withinResponsive } from '../common/responsive-time.ts';
import type { Timing } from '../common/timing.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Files, OpenFile } from '../storage/files.ts';
import type { View } from './view.ts';

export interface StoreParts {
  readonly files: Files;
  readonly catalog: Catalog;
  readonly artifacts: ArtifactCache;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly timing: Timing;
}

/** Access to the store for one request. If the store fails or is slow, the request continues with the origin alone. */
export class RequestStore {
  /**
   * Set once the store has failed. The request must then not report "not found", because the store may have the file.
   */
  outage: LarderError | undefined;
  /** How much longer this request may wait for the store, over all its operations. */
  private remainingMs: number;

  /** @param validity of the request's response, which must not be reused if the store has failed */
  constructor(
    private readonly parts: StoreParts,
    private readonly view: View,
    private readonly validity: Validity,
  ) {
    this.remainingMs = parts.timing.storeMs;
  }

  /**
   * Waits for an operation on the store. If it fails, or the request has used up its time for the store, this sets
   * `outage` and resolves to undefined, so that the caller can use the origin instead. Operators and maintenance wait
   * and get the error, because they report on the store. So does a sealed mirror, which cannot use the origin.
   */
  async withoutOutage<T>(reading: Promise<T>): Promise<T | undefined> {
    const { client, isSealed } = this.view;
    if (isSealed() || !client || client === OPERATOR) return reading;
    const deadline = responsiveNow() + this.remainingMs;
    try {
      return await withinResponsive(
        this.remainingMs,
        reading,
        () => new LarderError('STORAGE', 'the store takes too long'),
      );
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      this.outage = error;
      this.validity.until(0);
    } finally {
      this.remainingMs = Math.max(0, deadline - responsiveNow());
    }
  }

  /**
   * Hashes a stored file and closes it. Returns undefined if it is missing, and in an outage. A large file may take long,
   * so only a stall counts as an outage.
   */
  async hashFile(
    opening: Promise<OpenFile | undefined>,
  ): Promise<{ sha256: string; size: number | undefined } | undefined> {
    const { remainingMs } = this;
    const hash = createHash('sha256');
    try {
      const file = await this.withoutOutage(opening);
      const chunks = file?.read()[Symbol.asyncIterator]();
      while (chunks) {
        const next = await this.withoutOutage(chunks.next());
        if (!next) return undefined;
        if (next.done) return { sha256: hash.digest('hex'), size: file?.size };
        hash.update(next.value);
        this.remainingMs = remainingMs; // the store is not stalled, so the time so far does not count
      }
    } finally {
      opening.then((file) => file?.close()).catch(() => {}); // it may open after the request has stopped waiting
    }
  }

  /** Rethrows an error. During an outage of the store, throws the store's error instead of NOT_FOUND. */
  rethrow(error: unknown): never {
    throw (hasCode(error, 'NOT_FOUND') && this.outage) || error;
  }

  /** Returns undefined when the record is missing or damaged. @throws STORAGE */
  async readRecord<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
    const text = await this.parts.catalog.readText(path);
    const value = parseDisposable(schema, text);
    if (text !== undefined && !value) this.parts.logger.warn('a record is damaged', { record: path });
    return value;
  }

  /** Writes a record as JSON. A failure is only logged, so that clients still get responses while the disk is full. */
  async writeRecord(path: string, value: unknown): Promise<void> {
    if (this.outage) return; // the write might replace a record that could not be read
    const writing = this.parts.catalog.writeText(path, JSON.stringify(value)).catch((error) => {
      this.parts.logger.warn('a record could not be written', { record: path, error });
    });
    await this.withoutOutage(writing);
  }
}
