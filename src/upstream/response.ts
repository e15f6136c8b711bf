import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import type { Dispatcher } from 'undici';
import { LarderError } from '../errors.ts';
import { unreachable } from './failures.ts';
import type { Network } from './network.ts';

/** Of an answer of an API. The list of a module's versions may describe every submodule of each. */
const MAX_DOCUMENT_BYTES = 128 * 1024 * 1024;
/** Of SHA256SUMS or a signature, which come from any host that a publisher names. */
export const MAX_FILE_BYTES = 16 * 1024 * 1024;
const MIN_BYTES_PER_SECOND = 1_000;
/** How long a host may send nothing, or less than the minimum rate. */
export const STALL_MS = 30_000;
const EXCERPT_CHARACTERS = 64 * 1024;
const EXCERPT_MS = 500;

export interface Response extends Dispatcher.ResponseData {
  readonly network: Network;
  /** Is called for each chunk of the body. */
  readonly onBytes: (count: number) => void;
  /** Of the last redirect. */
  readonly url: URL;
  /** What the request had in this header. */
  readonly authorization: string | undefined;
}

/** Yields a body, decompressed. @throws UPSTREAM_UNREACHABLE when it breaks off or stalls */
export async function* chunksOf(response: Response, stallMs = STALL_MS): AsyncGenerator<Buffer> {
  const { body, url, network } = response;
  try {
    const chunks = atMinimumRate(response, stallMs);
    yield* isPacked(response) ? pipeline(chunks, createGunzip(), () => {}) : chunks;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'Z_DATA_ERROR') throw unreachable(network, url, error);
    const message = `${url.host} sends ${network.secrets.safePath(url)} with "Content-Encoding: gzip", but it is no valid gzip`;
    const hint = 'have that header removed from the file, or from the proxy that adds it';
    throw new LarderError('UPSTREAM_INVALID', message, { hint });
  } finally {
    body.on('error', () => {}).destroy();
  }
}

/** Counts only the time spent waiting for the host, so that a slow disk is not held against it. */
async function* atMinimumRate({ body, onBytes }: Response, stallMs: number): AsyncGenerator<Buffer> {
  let period = { waitedMs: 0, bytes: 0 };
  let askedAt = performance.now();
  for await (const chunk of body) {
    period.waitedMs += performance.now() - askedAt;
    onBytes(chunk.length);
    period.bytes += chunk.length;
    if (period.waitedMs >= stallMs) {
      if (period.bytes < (MIN_BYTES_PER_SECOND * period.waitedMs) / 1_000)
        throw new Error(`it sends less than ${MIN_BYTES_PER_SECOND} bytes a second`);
      period = { waitedMs: 0, bytes: 0 };
    }
    yield chunk;
    askedAt = performance.now();
  }
}

/** Some hosts send a file compressed, whatever the request accepts. */
export function isPacked({ statusCode, headers }: Response): boolean {
  return statusCode !== 304 && /^(?:x-)?gzip$/i.test(`${headers['content-encoding']}`);
}

/** Reads a document. @throws UPSTREAM_INVALID when it is too large for one */
export async function readAll(response: Response, maxBytes: number = MAX_DOCUMENT_BYTES): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of chunksOf(response)) {
    size += chunk.length;
    if (size > maxBytes)
      throw new LarderError('UPSTREAM_INVALID', `${response.url.host} sent more than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Reads as much of an error's body as comes quickly. */
export async function readExcerpt(response: Response): Promise<string> {
  const timer = setTimeout(() => response.body.destroy(), EXCERPT_MS);
  let text = '';
  try {
    for await (const chunk of chunksOf(response)) {
      text += chunk;
      if (text.length >= EXCERPT_CHARACTERS) break;
    }
  } catch {
    // The status still says what happened.
  }
  clearTimeout(timer);
  return text;
}
