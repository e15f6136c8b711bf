import type { Place } from './stored-artifacts.ts';

/** A file that never changes, stored or not: a provider's archive or a module's package. */
export interface Artifact extends Place {
  /** Replaces the limit of 4 GiB for what has limits of its own. */
  readonly maxBytes?: number;
  /** The record with the expected SHA-256, and what an operator can do when the upstream sends other bytes. */
  readonly expectedBy?: { readonly record: string; readonly hint: string } | undefined;
  /** Returns the SHA-256 that it must have, in hexadecimal; undefined for what the mirror makes itself. */
  expectedSha256(): Promise<string | undefined>;
  /** Fetches the bytes from `offset` on. An upstream that cannot resume answers from offset 0. */
  fetch(offset: number, signal: AbortSignal): Promise<Incoming>;
  /** Is called before any client has the end of the file. Rejects to refuse it. @param size in bytes */
  accept?(sha256: string, size: number): Promise<void>;
  /**
   * Returns the text of its hash file. Where that has to be computed from the content, returns a function that computes
   * it from the open file.
   */
  hash(sha256: string): string | ((descriptor: number) => Promise<string>);
}

/** Is called for each chunk of a download. @param size of the whole file, if the upstream has told it */
export type OnBytes = (count: number, size?: number) => void;

export interface Incoming {
  readonly body: AsyncIterable<Uint8Array>;
  readonly offset: number;
  readonly size: number | undefined;
  /** Whether the upstream also answers from other offsets. */
  readonly canResume?: boolean;
}
