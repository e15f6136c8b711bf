import { describeConnectionError } from './connection-errors.ts';

/**
 * All error codes. Not found, unreachable, refused and invalid are kept apart: a stale value may be served while an
 * upstream is in trouble, but not for something that does not exist or is wrong.
 *
 * `http/errors.ts` maps each code to a status. Messages are shown to clients: never put a token, a query string or a
 * local path into one.
 */
export type ErrorCode =
  | 'INVALID_ADDRESS' // a hostname, provider, version or platform that cannot exist
  | 'INVALID_REQUEST' // a command, a setting or a request to the admin API that is not valid
  | 'NOT_FOUND' // the upstream says that the item does not exist
  | 'NOT_ALLOWED' // the registry or the address is not mirrored here
  | 'BLOCKED' // an operator has blocked the item
  | 'NOT_MIRRORED' // a module whose source cannot be mirrored, and clients may not be sent to that source
  | 'UPSTREAM_UNREACHABLE' // DNS, connection, TLS, timeout, 429, 5xx: may be temporary
  | 'UPSTREAM_REFUSED' // 401 or 403: the credentials configured for the upstream are missing or wrong
  | 'UPSTREAM_INVALID' // a response that violates the registry's protocol, such as a login page
  | 'INTEGRITY' // a digest, size or signature does not match; nothing is kept
  | 'LOOP' // a request has come back to a mirror that it had already passed through
  | 'SEALED' // not stored, and the mirror is sealed
  | 'SEALED_BY_CONFIGURATION' // the settings seal the mirror, so it cannot be unsealed while it runs
  | 'UNAUTHENTICATED'
  | 'TOKEN_REFUSED' // a token of this mirror or of a trusted issuer that is not accepted, such as an expired one
  | 'FORBIDDEN'
  | 'STORAGE'; // the disk, the bucket or Redis failed

/** An upstream's error response. */
export interface FailedAnswer {
  readonly status: number;
  /** Set for the errors of another Larder, and of GitHub, that callers treat specially. */
  readonly meaning?:
    | 'sealed'
    | 'registry not mirrored'
    | 'no such API'
    | 'IP allow list'
    | 'anonymous limit'
    | undefined;
}

/** Why a host has not responded. */
export interface FailedConnection {
  /** The code of Node.js, such as `ECONNREFUSED`; for an error without one, its message. */
  readonly reason: string;
  /** What has happened and at which step, for a message. */
  readonly description?: string;
  readonly isTimeout: boolean;
  /** Whether the connection ended at the egress proxy, before it reached the host. */
  readonly isAtProxy: boolean;
}

/**
 * What an error has beside its code and its message. Code decides by these fields, and not by the message or the cause,
 * so those can change. To wrap an error and keep its fields, pass it as the details of the new one.
 */
export interface ErrorDetails {
  /** What the reader can do about it. */
  readonly hint?: string | undefined;
  /** How many seconds the upstream has asked the mirror to wait. */
  readonly retryAfter?: number | undefined;
  readonly answer?: FailedAnswer | undefined;
  readonly connection?: FailedConnection | undefined;
  /** Whose requests a host has rate-limited: those of the mirror, or only those with this client's forwarded token. */
  readonly limited?: 'mirror' | 'client' | undefined;
  /** The host gave no response or says that it is unavailable. Other failures, such as a 500, may concern a single path. */
  readonly isHostDown?: boolean | undefined;
  /** With SEALED: the item itself is stored, and the message names the part that it lacks, such as a git submodule. */
  readonly isPartMissing?: boolean | undefined;
  /** Git cannot fetch this ref alone, or not without its history. A fetch of all branches and tags may succeed. */
  readonly needsFullFetch?: boolean | undefined;
  /** With NOT_FOUND: the error is derived from a cached response that expires soon, so it is not cached itself. */
  readonly isDerived?: boolean | undefined;
  /** Only for the log. */
  readonly cause?: unknown;
}

export class LarderError extends Error {
  override readonly name = 'LarderError';
  readonly hint: string | undefined;
  readonly retryAfter: number | undefined;
  readonly answer: FailedAnswer | undefined;
  readonly connection: FailedConnection | undefined;
  readonly limited: ErrorDetails['limited'];
  readonly isHostDown: boolean | undefined;
  readonly isPartMissing: boolean | undefined;
  readonly needsFullFetch: boolean | undefined;
  readonly isDerived: boolean | undefined;

  constructor(
    readonly code: ErrorCode,
    message: string,
    details: ErrorDetails = {},
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.hint = details.hint;
    this.retryAfter = details.retryAfter;
    this.answer = details.answer;
    this.connection = details.connection;
    this.limited = details.limited;
    this.isHostDown = details.isHostDown;
    this.isPartMissing = details.isPartMissing;
    this.isDerived = details.isDerived;
    this.needsFullFetch = details.needsFullFetch;
  }
}

/** Several faults of one input, each on a line of its own. */
export class ProblemList extends LarderError {
  constructor(
    readonly title: string,
    readonly problems: readonly string[],
  ) {
    super('INVALID_REQUEST', [title, ...problems].join('\n  '));
  }
}

export function hasCode(error: unknown, ...codes: ErrorCode[]): error is LarderError {
  return error instanceof LarderError && codes.includes(error.code);
}

/** Returns a handler for `catch` that rethrows the error unless it has one of the codes. */
export function ignore(...codes: ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasCode(error, ...codes)) throw error;
  };
}

export const ignoreNotFound = ignore('NOT_FOUND');

/** Returns what `compute` returns; undefined when it throws, whatever the error. */
export function unlessThrown<T>(compute: () => T): T | undefined {
  try {
    return compute();
  } catch {
    return undefined;
  }
}

/** Returns the message of an error with its hint. Describes Node.js's connection errors in plain words. */
export function explain(error: unknown): string {
  const { message, hint } = error as LarderError;
  return hint ? `${message}; ${hint}` : (describeConnectionError(error) ?? message);
}
