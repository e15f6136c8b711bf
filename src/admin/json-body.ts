import express, { type RequestHandler } from 'express';
import { LarderError } from '../common/errors.ts';
import { clientOf } from '../http/access.ts';

const MAX_BYTES = 32 * 2 ** 20;
/** The most bytes that the bodies of all unanswered requests may hold together. Administrators are exempt. */
const MAX_BYTES_TOGETHER = 4 * MAX_BYTES;
/** Each request counts as at least this many bytes, which also limits the number of small requests. */
const MIN_BYTES = 256 * 1024;

/** Reads the JSON of requests, or their bytes. @throws INVALID_REQUEST past a limit */
export function jsonBody(): (asBytes: boolean) => RequestHandler {
  const json = express.json({ limit: MAX_BYTES });
  const raw = express.raw({ limit: MAX_BYTES, type: () => true });
  let held = 0;
  return (asBytes) => (req, res, next) => {
    const { 'content-length': length = MAX_BYTES, 'content-encoding': encoding } = req.headers;
    const expected = encoding ? MAX_BYTES : Math.min(Math.max(Number(length), MIN_BYTES), MAX_BYTES);
    const bytes = clientOf(res).isAdmin || res.closed ? 0 : expected;
    if (held + bytes > MAX_BYTES_TOGETHER) {
      const message = 'the requests under way are at the limit of 128 MB';
      throw new LarderError('INVALID_REQUEST', message, { hint: 'try again in a moment', retryAfter: 5 });
    }
    held += bytes;
    res.once('close', () => {
      held -= bytes;
    });
    const parse = asBytes ? raw : json;
    parse(req, res, (error) => {
      if (error?.type !== 'entity.too.large') return next(error);
      const hint = 'name fewer directories at a time, or leave some out with --exclude';
      next(new LarderError('INVALID_REQUEST', 'the request is over the limit of 32 MB', { hint }));
    });
  };
}
