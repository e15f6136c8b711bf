import type { OnBytes } from '../cache/artifact.ts';
import type { OpenFile } from '../storage/files.ts';

/** A file for clients: an artifact, or the files of a commit. */
export interface Download {
  /** In bytes; undefined when it is not stored. */
  readonly size: number | undefined;
  /** Hexadecimal; undefined when it is not known yet. */
  readonly sha256: string | undefined;
  /** Fetches the file unless it is stored. */
  open(): Promise<OpenFile>;
  /** Like `open`, but does not read the file. It also counts as a use. Resolves when the file is stored. */
  store(onBytes?: OnBytes): Promise<void>;
  /** Asks the upstream for the file, in case the client comes for it within seconds. */
  beginEarly?(): void;
  /** Returns a URL of the bucket for a stored file, with `s3.redirect`. */
  link?(): Promise<string | undefined>;
}
