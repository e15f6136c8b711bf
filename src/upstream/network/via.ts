import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { LarderError } from '../../common/errors.ts';

/** What to do when the name of a registry leads to the mirror itself. */
export const LOOP_HINT =
  'give it an egress proxy (HTTPS_PROXY) or another resolver, so that it reaches the real registry';

/** The hops of other proxies are not passed on, because they name internal hosts. */
const HOP = /1\.1 larder-[0-9a-f]{16}/g;
const MAX_HOPS = 10;

/** The mark of one Larder in the Via header, by which it notices a request that comes back to it. */
export class Via {
  private readonly ownHop = `1.1 larder-${randomBytes(8).toString('hex')}`;
  private readonly earlierHops = new AsyncLocalStorage<readonly string[]>();

  /** Returns the header for a request to an upstream: the mirrors that wait for its response, this one last. */
  header(): string {
    return [...(this.earlierHops.getStore() ?? []), this.ownHop].join(', ');
  }

  /**
   * Handles a request, so that `header` names the mirrors that it came through.
   * @throws LOOP when this mirror is one of them
   */
  handle(header: string | undefined, handle: () => void): void {
    const hops: string[] = header?.match(HOP) ?? [];
    if (hops.includes(this.ownHop) || hops.length > MAX_HOPS)
      throw new LarderError('LOOP', 'this request has already passed this mirror', { hint: LOOP_HINT });
    // The first `run` slows every promise on Node.js 20, so it is called only for requests from other mirrors.
    if (hops.length === 0) handle();
    else this.earlierHops.run(hops, handle);
  }

  /** Disables the async context, which ends its slowdown of promises. */
  close(): void {
    this.earlierHops.disable();
  }
}
