import { setTimeout as delay } from 'node:timers/promises';
import { hasCode, LarderError } from '../errors.ts';
import type { Artifact, Incoming } from './artifact.ts';
import type { GrowingFile } from './growing-file.ts';

const MAX_ATTEMPTS = 4;
/** The largest providers have a few hundred MB. Without a limit, an endless answer would fill the disk. */
export const MAX_ARTIFACT_BYTES = 4 * 2 ** 30;
/** A host that stays just above the minimum rate could otherwise keep a download slot for weeks. */
const LONGEST_HOURS = 6;
/** A connection that has brought less before it stalled has never worked, and another one would only stall again. */
const WORKING_BYTES = 30_000;
/** Many hosts limit the speed of each connection. */
const CONNECTIONS = 4;
/** Delays further connections, so that their handshakes do not hold up the first bytes. */
const HEAD_START_MS = 10;
const DIVIDED_FROM_BYTES = 64 * 1024 * 1024;

interface ReceiveOptions {
  /**
   * Whether a large file may arrive over several connections. Each writes until it comes to where another one has begun,
   * so nothing is lost when a host accepts only one.
   */
  readonly mayDivide: boolean;
  readonly signal: AbortSignal;
  /** The pause after an interruption grows from this. */
  readonly retryMs: number;
  readonly onBytes: (count: number) => void;
}

/** Writes a file from its first answer on, resuming after interruptions. @throws UPSTREAM_INVALID past a limit */
export async function receive(
  file: GrowingFile,
  artifact: Artifact,
  first: Incoming,
  { mayDivide, signal, retryMs, onBytes }: ReceiveOptions,
): Promise<void> {
  const { size, canResume } = first;
  const divides = mayDivide && canResume && size !== undefined && size >= DIVIDED_FROM_BYTES;
  const starts = divides ? [1, 2, 3].map((part) => Math.floor((size * part) / CONNECTIONS)) : [];
  const free = new Set(starts); // parts that no connection has begun
  const { path, maxBytes = MAX_ARTIFACT_BYTES } = artifact;
  const deadline = performance.now() + LONGEST_HOURS * 3_600_000;
  const checkLimits = (bytes: number): void => {
    if (bytes > maxBytes) throw new LarderError('UPSTREAM_INVALID', `${path} has more than ${maxBytes} bytes`);
    if (performance.now() > deadline)
      throw new LarderError('UPSTREAM_INVALID', `the download of ${path} takes more than ${LONGEST_HOURS} h`);
  };

  const write = async ({ body, offset }: Incoming, start: number) => {
    let position = start;
    let skip = start - offset;
    for await (const bytes of body) {
      let chunk = bytes.subarray(skip);
      skip = Math.max(0, skip - bytes.length);
      const next = starts.find((other) => other >= position && other < position + chunk.length);
      const isTaken = next !== undefined && !free.delete(next);
      if (isTaken) chunk = chunk.subarray(0, next - position);
      checkLimits(Math.max(size ?? 0, position + chunk.length));
      onBytes(chunk.length);
      await file.append(chunk, start);
      position += chunk.length;
      if (isTaken) return;
    }
  };
  const readFrom = async (start: number) => {
    await delay(HEAD_START_MS);
    const part = await artifact.fetch(start, signal);
    if (part.offset === start) return write(part, start);
    for await (const _ of part.body) return; // closes a connection that would bring everything again
  };
  const others = Promise.allSettled(starts.map(readFrom));

  let hasStalled = false;
  for (let attempt = 1; ; attempt += 1) {
    const start = file.length;
    let failure: unknown;
    try {
      await write(attempt === 1 ? first : await artifact.fetch(start, signal), start);
      if (size === undefined) return file.complete();
    } catch (error) {
      failure = error;
    }
    if (file.length !== size) await others;
    if (file.length === size) return file.complete();
    failure ??= new LarderError('UPSTREAM_UNREACHABLE', `the connection ended after ${file.length} of ${size} bytes`);
    if (attempt === MAX_ATTEMPTS || signal.aborted || !hasCode(failure, 'UPSTREAM_UNREACHABLE')) throw failure;
    if (failure.connection?.isTimeout) {
      if (hasStalled || file.length - start < WORKING_BYTES) throw failure;
      hasStalled = true;
    }
    free.add(file.length); // the connection for this part may have failed before its first byte
    await delay(retryMs * 2 ** attempt, undefined, { signal });
  }
}
