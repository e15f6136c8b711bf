import { setTimeout as delay } from 'node:timers/promises';
import { unlessLate } from '../common/async.ts';
import type { BulkTransfers } from '../common/bulk-transfers.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import type { Artifact, Incoming } from './artifact.ts';
import type { GrowingFile } from './growing-file.ts';

const MAX_ATTEMPTS = 4;
/** The largest providers have a few hundred MB. Without a limit, an endless response would fill the disk. */
export const MAX_ARTIFACT_BYTES = 4 * 2 ** 30;
/** A host that stays just above the minimum rate could otherwise keep a download slot for weeks. */
const LONGEST_HOURS = 6;
/** A connection that stalls before this many bytes is not retried, because a new one would probably stall too. */
const MIN_BYTES_FOR_RETRY = 30_000;
/** Many hosts limit the speed of each connection. */
const CONNECTIONS = 4;
/** Delays further connections, so that their handshakes do not hold up the first bytes. */
const EXTRA_CONNECTION_DELAY_MS = 10;
const MIN_SPLIT_BYTES = 64 * 1024 * 1024;

interface ReceiveOptions {
  /**
   * Whether a large file may be downloaded in parts over several connections. A connection continues into the next part
   * unless another one has started it, so the download also completes if the host accepts only one connection.
   */
  readonly mayDivide: boolean;
  readonly signal: AbortSignal;
  /** The base of the exponential backoff between attempts. */
  readonly retryMs: number;
  /** After this long without a byte, a second connection tests whether the first one is lost. */
  readonly idleMs: number;
  readonly transfers: BulkTransfers;
  readonly onBytes: (count: number) => void;
}

/**
 * Writes a download to `file`, starting with the response `first`, and resumes it after interruptions.
 * @throws UPSTREAM_INVALID if the download exceeds the limit for size or time
 */
export async function receive(
  file: GrowingFile,
  artifact: Artifact,
  first: Incoming,
  { mayDivide, signal, retryMs, idleMs, transfers, onBytes }: ReceiveOptions,
): Promise<void> {
  const { size, canResume } = first;
  const isSplit = mayDivide && canResume && size !== undefined && size >= MIN_SPLIT_BYTES;
  const starts = isSplit ? [1, 2, 3].map((part) => Math.floor((size * part) / CONNECTIONS)) : [];
  const unclaimed = new Set(starts); // parts that no connection has begun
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
      const isTaken = next !== undefined && !unclaimed.delete(next);
      if (isTaken) chunk = chunk.subarray(0, next - position);
      checkLimits(Math.max(size ?? 0, position + chunk.length));
      onBytes(chunk.length);
      await transfers.yieldToConnections();
      await file.append(chunk, start);
      position += chunk.length;
      if (isTaken) return;
    }
  };
  const readFrom = async (start: number) => {
    await delay(EXTRA_CONNECTION_DELAY_MS);
    const part = await artifact.fetch(start, signal);
    if (part.offset === start) return write(part, start);
    for await (const _ of part.body) return; // the host has ignored the range, so close the connection
  };
  const others = Promise.allSettled(starts.map(readFrom));

  let hasStalled = false;
  for (let attempt = 1; ; attempt += 1) {
    const start = file.length;
    let failure: unknown;
    try {
      const writing = write(attempt === 1 ? first : await artifact.fetch(start, signal), start);
      if (attempt === 1 && canResume)
        void isLost(writing, file, artifact, idleMs).then((lost) => lost && first.disconnect?.());
      await writing;
      if (size === undefined) return file.complete();
    } catch (error) {
      failure = error;
    }
    if (file.length !== size) await others;
    if (file.length === size) return file.complete();
    failure ??= new LarderError(
      'UPSTREAM_UNREACHABLE',
      `the connection to ${first.source?.host ?? 'the sender'} ended after ${file.length} of ${size} bytes`,
    );
    if (attempt === MAX_ATTEMPTS || signal.aborted || !hasCode(failure, 'UPSTREAM_UNREACHABLE')) throw failure;
    if (failure.connection?.isTimeout) {
      if (hasStalled || file.length - start < MIN_BYTES_FOR_RETRY) throw failure;
      hasStalled = true;
    }
    unclaimed.add(file.length); // the connection for this part may have failed before its first byte
    await delay(retryMs * 2 ** attempt, undefined, { signal });
  }
}

/**
 * Whether a connection has stalled in the middle of a file while a new one gets the next bytes. Without that proof, the
 * connection is kept, because a proxy may be scanning the file. Never rejects.
 * @param writing settles when the connection has ended
 */
async function isLost(writing: Promise<void>, file: GrowingFile, artifact: Artifact, idleMs: number): Promise<boolean> {
  const stop = new AbortController();
  const ended = Promise.allSettled([writing]);
  let position: number;
  do {
    position = file.length;
    if (await unlessLate(idleMs, ended)) return false;
  } while (file.length > position || position < MIN_BYTES_FOR_RETRY);
  void ended.then(() => stop.abort());
  try {
    const { body, offset } = await artifact.fetch(position, stop.signal);
    let received = 0;
    for await (const chunk of body) {
      received += chunk.length;
      if (offset !== position || received >= MIN_BYTES_FOR_RETRY) break;
    }
    return offset === position && file.length === position;
  } catch {
    return false;
  }
}
