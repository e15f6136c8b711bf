import type { Place } from './stored-artifacts.ts';

/** An immutable file, such as a provider's archive or a module's package. It may or may not be stored yet. */
export interface Artifact extends Place {
  /** What the file is, for the log, if its path does not always tell. */
  readonly name?: string;
  /** Overrides the default size limit of 4 GiB. */
  readonly maxBytes?: number;
  /** The record with the expected SHA-256, and what an operator can do when the upstream sends other bytes. */
  readonly expectedBy?: { readonly record: string; readonly hint: string } | undefined;
  /** Returns the SHA-256 that the download must have, in hexadecimal; undefined for a file that the mirror builds. */
  expectedSha256(): Promise<string | undefined>;
  /** Fetches the bytes from `offset` on. An upstream that cannot resume responds from offset 0. */
  fetch(offset: number, signal: AbortSignal): Promise<Incoming>;
  /** A last check before any client gets the end of the file. Rejects to refuse the file. @param size in bytes */
  accept?(sha256: string, size: number): Promise<void>;
  /**
   * Returns the text of the artifact's hash file. If the SHA-256 is not enough to make that text, returns a function
   * that computes it from the open file.
   */
  hash(sha256: string): string | ((descriptor: number) => Promise<string>);
}

/** Is called for each chunk of a download. @param size of the whole file, if the upstream has sent it */
export type OnBytes = (count: number, size?: number) => void;

/** An upstream's response to a download. Its body starts at `offset`, and `size` is that of the whole file. */
export interface Incoming {
  readonly body: AsyncIterable<Uint8Array>;
  readonly offset: number;
  readonly size: number | undefined;
  /** Whether the upstream supports range requests. */
  readonly canResume?: boolean;
  /** Closes the connection, so that reading the body fails with UPSTREAM_UNREACHABLE. */
  readonly disconnect?: () => void;
  /** Which host sends the file, and when it was requested, by `performance.now()`. An upload has no source. */
  readonly source?: { readonly host: string; readonly requestedAt: number };
}
