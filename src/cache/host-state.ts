/** What the cache and the mirror need to know about a host, to tell a late response from an outage. */
import { LarderError } from '../common/errors.ts';

/** How often a client that waits for a fetch checks whether the host has turned out to be in trouble. */
export const CHECK_EVERY_MS = 50;

export interface Trouble {
  /**
   * - `slow`: the host responds, but late.
   * - `quiet`: a response is late, and it is too early to tell whether the host is slow or down.
   * - `silent`: the host has sent nothing at all for `silentMs`.
   * - `failing`: requests have failed.
   */
  readonly kind: 'slow' | 'quiet' | 'silent' | 'failing';
  readonly error: LarderError;
}

/** Whether the trouble may change what clients get. Any other trouble only makes them get cached values sooner. */
export function isOutage(trouble: Trouble | undefined): boolean {
  return trouble?.kind === 'silent' || trouble?.kind === 'failing';
}

/** The health of the hosts that a value is fetched from. */
export interface HostState {
  findTrouble(): Trouble | undefined;
  /** Whether a background request may be sent now. For a host in trouble, that is true only now and then. */
  mayRefresh(): boolean;
}

/** A response is late, but no request has failed. */
export class LateError extends LarderError {
  constructor(message: string) {
    super('UPSTREAM_UNREACHABLE', message);
  }
}

/** The caller's deadline has passed. The fetch goes on. */
export class DeadlineError extends LateError {
  constructor(
    message: string,
    readonly fetching: Promise<unknown>,
  ) {
    super(message);
  }
}
