import type { OnBytes } from '../cache/artifact.ts';
import type { OpenFile } from '../storage/files.ts';

/** A file that clients download: an artifact, or an archive of a commit. */
export interface Download {
  /** In bytes; undefined when it is not stored. */
  readonly size: number | undefined;
  /** Hexadecimal; undefined when it is not known yet. */
  readonly sha256: string | undefined;
  /** Fetches the file unless it is stored. */
  open(): Promise<OpenFile>;
  /** Fetches the file unless it is stored, and marks it as used. Resolves when the file is in the store. */
  store(onBytes?: OnBytes): Promise<void>;
  /** Prefetches the file, in case the client requests it within seconds. */
  beginEarly?(): void;
  /** Returns a direct URL to the stored file in the bucket, if `s3.redirect` is set. */
  link?(): Promise<string | undefined>;
}
