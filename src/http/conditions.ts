/** Conditional and range requests, for all routes. @see https://www.rfc-editor.org/rfc/rfc9110#section-13 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Express, Request } from 'express';
import parseRange, { type Range } from 'range-parser';

export function entityTagOf(body: Buffer): string {
  return `"${hash('sha256', body, 'base64url')}"`;
}

/** Whether the client already has the response with this ETag. Weak and strong tags are compared alike. */
export function isNotModified({ method, headers }: IncomingMessage, etag: string | undefined): boolean {
  const known = headers['if-none-match'];
  if (known === undefined || (method !== 'GET' && method !== 'HEAD')) return false;
  const opaque = (tag: string): string => tag.trim().replace(/^W\//, '');
  return known === '*' || (etag !== undefined && known.split(',').map(opaque).includes(opaque(etag)));
}

/**
 * Gives each response of `res.send` and `res.json` an ETag, and lets `isNotModified` decide about 304. Express would
 * ignore the condition beside `Cache-Control: no-cache`, which `fetch` and many proxies add.
 */
export function answerConditionally(app: Express): Express {
  Object.defineProperty(app.request, 'fresh', {
    get(this: Request): boolean {
      return this.res?.statusCode === 200 && isNotModified(this, this.res.get('ETag'));
    },
  });
  return app.set('etag', entityTagOf);
}

/** Returns the one range of bytes that a request asks for; undefined when it gets the whole file. */
export function findRange(
  { headers }: IncomingMessage,
  size: number,
  etag: string | undefined,
): Range | 'unsatisfiable' | undefined {
  const { range = '', 'if-range': known = etag } = headers;
  if (known !== etag || !/^bytes=/i.test(range)) return undefined;
  // The parser refuses a suffix that is longer than the file, which means all of it.
  const [, suffix] = /^bytes=-(\d+)$/i.exec(range) ?? [];
  const ranges = parseRange(size, Number(suffix) > size ? 'bytes=0-' : range);
  if (ranges === -1) return 'unsatisfiable';
  return ranges !== -2 && ranges.length === 1 ? ranges[0] : undefined;
}
