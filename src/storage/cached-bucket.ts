import { randomUUID } from 'node:crypto';
import { copyFile, link, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LRUCache } from 'lru-cache';
import { SingleFlight } from '../common/async.ts';
import { hasCode } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { BucketFiles } from './bucket.ts';
import type { BucketSettings } from './bucket-client.ts';
import { computeSha256, DiskFiles, type FileInfo, hashFile, type OpenFile } from './files.ts';

/**
 * A bucket with a local cache of the most recently used archives. Each local copy is named by its SHA-256, so it is
 * never out of date, and serving it needs no request to the bucket. If the local disk fails, files are served from the
 * bucket.
 */
export class CachedBucket extends BucketFiles {
  private readonly local: DiskFiles;
  /** The local copies, by SHA-256. A copy that an earlier process left is verified when it is first used. */
  private readonly copies: LRUCache<string, { readonly size: number; isIntact?: Promise<boolean> }>;
  /** The downloads from the bucket that are in progress, by SHA-256. */
  private readonly fetching = new SingleFlight<boolean>();
  private readonly loaded: Promise<void>;

  /** @param scratch a directory for temporary files, on the same file system as `directory` */
  constructor(
    bucket: string,
    settings: BucketSettings,
    directory: string,
    private readonly scratch: string,
    private readonly logger: Logger,
    metrics: Metrics,
  ) {
    super(bucket, settings, metrics);
    this.local = new DiskFiles(directory, scratch);
    this.copies = new LRUCache({
      maxSize: Math.max(1, Math.floor(settings.cache)),
      sizeCalculation: ({ size }) => Math.max(1, size),
      noDisposeOnSet: true,
      dispose: (_copy, sha256) => void this.local.remove(sha256).catch((error) => this.warn(error)),
    });
    this.loaded = this.load().catch((error) => this.warn(error));
  }

  override async open(path: string, sha256?: string): Promise<OpenFile | undefined> {
    if (!sha256) return super.open(path);
    const copy = await this.openLocal(sha256);
    if (copy) return copy;
    let direct: OpenFile | undefined;
    const exists = await this.fetching.run(sha256, async () => {
      const file = await super.open(path);
      if (file && (file.size ?? 0) <= this.copies.maxSize) return this.copy(file, path, sha256);
      direct = file;
      return file !== undefined;
    });
    if (!exists) return undefined;
    return direct ?? (await this.openLocal(sha256)) ?? super.open(path);
  }

  /** Keeps a local copy even if the upload fails, so that the file is not fetched again while the bucket is down. */
  override async add(localFile: string, path: string): Promise<void> {
    const write = (file: string): Promise<void> => link(localFile, file).catch(() => copyFile(localFile, file));
    await this.keep(write).catch((error) => this.warn(error));
    await super.add(localFile, path);
  }

  /**
   * Copies a file from the bucket to the local disk, and closes it. Returns false if its SHA-256 does not match.
   * @throws STORAGE
   */
  private async copy(file: OpenFile, path: string, sha256: string): Promise<boolean> {
    try {
      const actual = await this.keep((temporary) => writeFile(temporary, file.read()));
      if (actual !== sha256) this.logger.warn('a file in the bucket is damaged', { path, expected: sha256, actual });
      return actual === sha256;
    } catch (error) {
      if (hasCode(error, 'STORAGE')) throw error;
      this.warn(error);
      return true;
    } finally {
      await file.close();
    }
  }

  /** Caches the file that `write` creates. Returns its SHA-256, or undefined if it is too large for the cache. */
  private async keep(write: (file: string) => Promise<void>): Promise<string | undefined> {
    await this.loaded;
    const temporary = join(this.scratch, randomUUID());
    try {
      await write(temporary);
      const { size } = await stat(temporary);
      if (size > this.copies.maxSize) return undefined;
      const sha256 = await hashFile(temporary);
      await this.local.add(temporary, sha256).catch((error) => this.warn(error));
      this.copies.set(sha256, { size, isIntact: Promise.resolve(true) });
      this.metrics.localCopyBytes.set(this.copies.calculatedSize);
      return sha256;
    } finally {
      await rm(temporary, { force: true });
    }
  }

  /** Returns undefined if the local copy is missing or damaged. The next download replaces a damaged copy. */
  async openLocal(sha256: string): Promise<OpenFile | undefined> {
    await this.loaded;
    const copy = this.copies.get(sha256);
    const file = copy && (await this.local.open(sha256).catch(() => undefined));
    if (!file) return undefined;
    copy.isIntact ??= computeSha256(file).then(
      (actual) => actual === sha256,
      () => false,
    );
    if ((await copy.isIntact) && file.size === copy.size) return file;
    await file.close();
  }

  private async load(): Promise<void> {
    const files: FileInfo[] = [];
    for await (const file of this.local.walk('.')) files.push(file);
    for (const { path, size } of files.sort((a, b) => a.modifiedAt - b.modifiedAt)) {
      if (size > this.copies.maxSize) await this.local.remove(path);
      else this.copies.set(path, { size });
    }
    this.metrics.localCopyBytes.set(this.copies.calculatedSize);
  }

  private warn(error: unknown): void {
    this.logger.warn('local copies of the bucket cannot be kept', { error, hint: 'check the disk, or lower s3.cache' });
  }
}
