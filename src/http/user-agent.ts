import type { IncomingMessage } from 'node:http';

/**
 * Whether a request is from OpenTofu before 1.12. This is the only fact about a `User-Agent` that a response may depend
 * on, because the cache of rendered responses tells clients apart by nothing else.
 */
export function isOpenTofuBefore112({ headers }: IncomingMessage): boolean {
  return /^OpenTofu\/1\.(?:\d|1[01])\./.test(headers['user-agent'] ?? '');
}
