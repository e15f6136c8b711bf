import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { LarderError } from '../errors.ts';

/** What to do when the name of a registry leads to the mirror itself. */
export const LOOP_HINT =
  'give it an egress proxy (HTTPS_PROXY) or another resolver, so that it reaches the real registry';

const OWN_HOP = `1.1 larder-${randomBytes(8).toString('hex')}`;
/** The hops of other proxies are not passed on, because they name internal hosts. */
const HOP = /1\.1 larder-[0-9a-f]{16}/g;
const MAX_HOPS = 10;

const earlierHops = new AsyncLocalStorage<readonly string[]>();

/** Returns the Via header for a request to an upstream: the mirrors that wait for its answer, this process last. */
export function viaHeader(): string {
  return [...(earlierHops.getStore() ?? []), OWN_HOP].join(', ');
}

/**
 * Handles a request, so that `viaHeader` names the mirrors that it came through.
 * @throws LOOP when this process is one of them
 */
export function handleVia(header: string | undefined, handle: () => void): void {
  const hops: string[] = header?.match(HOP) ?? [];
  if (hops.includes(OWN_HOP) || hops.length > MAX_HOPS)
    throw new LarderError('LOOP', 'this request has already passed this mirror', { hint: LOOP_HINT });
  // The first `run` makes every promise slower on Node.js 20, so only mirrors of mirrors pay for it.
  if (hops.length === 0) handle();
  else earlierHops.run(hops, handle);
}
