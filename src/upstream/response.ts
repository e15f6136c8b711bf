import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import { createGunzip, gunzip } from 'node:zlib';
import type { Dispatcher } from 'undici';
import { atStep } from '../common/connection-errors.ts';
import { LarderError } from '../common/errors.ts';
import { responsiveNow, setResponsiveTimeout } from '../common/responsive-time.ts';
import { type ResponseDetails, unreachable } from './failures.ts';

/** The size limit for an API response. The list of a module's versions may describe every submodule of each version. */
const MAX_DOCUMENT_BYTES = 128 * 1024 * 1024;
/** The size limit for SHA256SUMS or a signature, which can come from any host that a publisher names. */
export const MAX_FILE_BYTES = 16 * 1024 * 1024;
/** A gzipped body that inflates to more than this is held compressed until it is known to be within its limit. */
const MAX_UNCHECKED_BYTES = 4 * 1024 * 1024;
export const MIN_BYTES_PER_SECOND = 1_000;
/** How long a document may arrive below the minimum rate. Downloads have `limits.downloadStall`. */
export const STALL_MS = 30_000;
export const STALL_HINT = 'if a proxy scans downloads for longer, raise limits.downloadStall';
const EXCERPT_CHARACTERS = 64 * 1024;
const EXCERPT_MS = 500;

/** Its `url` is the final one, after redirects. Its `text` has been read for an error, and is empty otherwise. */
export interface Response extends Dispatcher.ResponseData, Omit<ResponseDetails, 'statusCode' | 'headers'> {
  /** Is called for each chunk of the body. */
  readonly onBytes: (count: number) => void;
}

/** Yields a body, decompressed. @throws UPSTREAM_UNREACHABLE when it breaks off or stalls */
export function chunksOf(response: Response, stallMs = STALL_MS): AsyncGenerator<Buffer> {
  return decode(response, atMinimumRate(response, stallMs));
}

/** Decompresses the received chunks of a response if necessary, explains their errors, and ends the response. */
async function* decode(response: Response, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { body, url, network } = response;
  try {
    yield* isPacked(response) ? pipeline(chunks, createGunzip(), () => {}) : chunks;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'Z_DATA_ERROR')
      throw unreachable(network, url, atStep('body', error));
    const message = `${url.host} sends ${network.secrets.safePath(url)} with "Content-Encoding: gzip", but it is no valid gzip`;
    const hint = 'have that header removed from the file, or from the proxy that adds it';
    throw new LarderError('UPSTREAM_INVALID', message, { hint });
  } finally {
    body.on('error', () => {}).destroy();
  }
}

/** Counts only the time spent waiting for the host, so that a slow disk is not held against it. */
async function* atMinimumRate({ body, onBytes, url }: Response, stallMs: number): AsyncGenerator<Buffer> {
  const portionBytes = (MIN_BYTES_PER_SECOND * stallMs) / 1_000;
  let portion = { waitedMs: 0, bytes: 0 };
  let askedAt: number | undefined = responsiveNow();
  const check = (): void => {
    if (askedAt === undefined || portion.waitedMs + responsiveNow() - askedAt < stallMs) return;
    const reason = `sends less than ${MIN_BYTES_PER_SECOND} bytes a second for ${stallMs / 1_000} s`;
    const details = { connection: { reason, isTimeout: true, isAtProxy: false }, isHostDown: true, hint: STALL_HINT };
    body.destroy(new LarderError('UPSTREAM_UNREACHABLE', `${url.host} ${reason}`, details));
  };
  // Bytes that arrived while the process was busy are read after the timer and before the immediate.
  const timer = setInterval(() => setImmediate(check), stallMs / 30).unref();
  try {
    for await (const chunk of body) {
      portion = { waitedMs: portion.waitedMs + responsiveNow() - askedAt, bytes: portion.bytes + chunk.length };
      if (portion.bytes >= portionBytes) portion = { waitedMs: 0, bytes: 0 };
      onBytes(chunk.length);
      askedAt = undefined;
      yield chunk;
      askedAt = responsiveNow();
    }
  } finally {
    clearInterval(timer);
  }
}

/** Discards a response's body, to free its connection and download slot. Destroys a body that arrives too slowly. */
export function discard({ body }: Pick<Response, 'body'>): void {
  const timer = setTimeout(() => body.destroy(), EXCERPT_MS).unref();
  body
    .dump()
    .catch(() => {})
    .finally(() => clearTimeout(timer));
}

/** Some hosts send a file compressed, whatever the request accepts. */
export function isPacked({ statusCode, headers }: Response): boolean {
  return statusCode !== 304 && /^(?:x-)?gzip$/i.test(`${headers['content-encoding']}`);
}

/** Reads a whole body. @throws UPSTREAM_INVALID when it is larger than `maxBytes` */
export async function readAll(response: Response, maxBytes: number = MAX_DOCUMENT_BYTES): Promise<Buffer> {
  const received: Buffer[] = [];
  const decoded: Buffer[] = [];
  const bytes = { received: 0, decoded: 0 };
  const tooLarge = (): LarderError =>
    new LarderError('UPSTREAM_INVALID', `${response.url.host} sent more than ${maxBytes} bytes`);
  async function* receive(): AsyncGenerator<Buffer> {
    for await (const chunk of atMinimumRate(response, STALL_MS)) {
      bytes.received += chunk.length;
      if (bytes.received <= maxBytes) received.push(chunk);
      yield chunk;
    }
  }
  for await (const chunk of decode(response, receive())) {
    bytes.decoded += chunk.length;
    if (bytes.decoded > maxBytes) throw tooLarge();
    if (bytes.decoded <= MAX_UNCHECKED_BYTES) decoded.push(chunk);
  }
  if (bytes.decoded <= MAX_UNCHECKED_BYTES) return Buffer.concat(decoded);
  if (bytes.received > maxBytes) throw tooLarge();
  return isPacked(response)
    ? promisify(gunzip)(Buffer.concat(received), { maxOutputLength: maxBytes })
    : Buffer.concat(received);
}

/** Reads as much of an error's body as comes quickly. */
export async function readExcerpt(response: Response): Promise<string> {
  const timer = setResponsiveTimeout(() => response.body.destroy(), EXCERPT_MS);
  let text = '';
  try {
    for await (const chunk of chunksOf(response)) {
      text += chunk;
      if (text.length >= EXCERPT_CHARACTERS) break;
    }
  } catch {
    // The status still says what happened.
  }
  timer.clear();
  return text;
}
