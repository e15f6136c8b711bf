import { createHash } from 'node:crypto';
import type * as z from 'zod';
import { within } from '../async.ts';
import type { Artifact } from '../cache/artifact.ts';
import type { ArtifactCache } from '../cache/artifact-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { hasCode, LarderError } from '../errors.ts';
import { parseDisposable } from '../json.ts';
import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import { OPERATOR } from '../policy/client.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { OpenFile } from '../storage/files.ts';
import type { Timing } from '../timing.ts';
import type { Download } from './download.ts';
import type { View } from './view.ts';

export interface StoreParts {
  readonly catalog: Catalog;
  readonly artifacts: ArtifactCache;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly timing: Timing;
}

/** The store, as one request uses it. While the store fails, the request goes on with the origin alone. */
export class RequestStore {
  /** Why the store could not be asked. Nothing is "not found" then, because the store may have it. */
  outage: LarderError | undefined;
  private patienceMs: number;

  /** @param validity of the request's answer, which must not be reused after an outage */
  constructor(
    private readonly parts: StoreParts,
    private readonly view: View,
    private readonly validity: Validity,
  ) {
    this.patienceMs = parts.timing.storeMs;
  }

  /**
   * Resolves to undefined when the store fails or is slow, and the origin can be asked instead. Operators wait and get
   * the error, because their commands report on the store.
   */
  async withoutOutage<T>(reading: Promise<T>): Promise<T | undefined> {
    const { client, isSealed } = this.view;
    if (isSealed() || !client || client === OPERATOR) return reading;
    const deadline = performance.now() + this.patienceMs;
    try {
      return await within(this.patienceMs, reading, () => new LarderError('STORAGE', 'the store takes too long'));
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      this.outage = error;
      this.validity.until(0);
    } finally {
      this.patienceMs = Math.max(0, deadline - performance.now());
    }
  }

  /**
   * Hashes a stored file and closes it. Returns undefined if it is missing, and in an outage. A large file may take long,
   * so only a stall counts as an outage.
   */
  async hashFile(
    opening: Promise<OpenFile | undefined>,
  ): Promise<{ sha256: string; size: number | undefined } | undefined> {
    const { patienceMs } = this;
    const hash = createHash('sha256');
    try {
      const file = await this.withoutOutage(opening);
      const chunks = file?.read()[Symbol.asyncIterator]();
      while (chunks) {
        const next = await this.withoutOutage(chunks.next());
        if (!next) return undefined;
        if (next.done) return { sha256: hash.digest('hex'), size: file?.size };
        hash.update(next.value);
        this.patienceMs = patienceMs; // the store is not stalled, so the time so far does not count
      }
    } finally {
      opening.then((file) => file?.close()).catch(() => {}); // it may open after the request has stopped waiting
    }
  }

  /** Throws the error, or the failure of the store in place of "not found". */
  rethrow(error: unknown): never {
    throw (hasCode(error, 'NOT_FOUND') && this.outage) || error;
  }

  /** Describes an artifact without fetching it. */
  async downloadOf(artifact: Artifact): Promise<Download> {
    const { artifacts } = this.parts;
    const stored = await this.withoutOutage(artifacts.stored.find(artifact));
    return {
      size: stored?.size,
      sha256: stored?.sha256,
      open: () => artifacts.open(artifact),
      store: (onBytes) => artifacts.store(artifact, onBytes),
      beginEarly: () => {
        if (!stored && !this.outage && !this.view.isSealed()) artifacts.beginEarly(artifact);
      },
      link: () => artifacts.link(artifact),
    };
  }

  /** Returns undefined when the record is missing or damaged. @throws STORAGE */
  async readRecord<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
    const text = await this.parts.catalog.readText(path);
    const value = parseDisposable(schema, text);
    if (text !== undefined && !value) this.parts.logger.warn('a record is damaged', { record: path });
    return value;
  }

  /** Writes a record as JSON. Only logs an error, so that clients get their answers while the disk is full. */
  async writeRecord(path: string, value: unknown): Promise<void> {
    if (this.outage) return; // the write might replace a record that could not be read
    const writing = this.parts.catalog.writeText(path, JSON.stringify(value)).catch((error) => {
      this.parts.logger.warn('a record could not be written', { record: path, error });
    });
    await this.withoutOutage(writing);
  }
}
