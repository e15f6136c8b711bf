import { describeConnectionError } from './connection-errors.ts';

/**
 * Everything that can go wrong, by code. Absent, unreachable, refused and invalid are four different things: old
 * answers may stand in while an upstream is in trouble, but not for what does not exist or is wrong.
 *
 * `http/errors.ts` maps each code to a status. Messages are shown to clients: never put a token, a query string or a
 * local path into one.
 */
export type ErrorCode =
  | 'INVALID_ADDRESS' // a hostname, provider, version or platform that cannot exist
  | 'INVALID_REQUEST' // a command, a setting or a request to the admin API that cannot be followed
  | 'NOT_FOUND' // its registry says that it does not exist
  | 'NOT_ALLOWED' // the registry or the address is not mirrored here
  | 'BLOCKED' // an operator has blocked it
  | 'NOT_MIRRORED' // a module that no mirror can hold, and clients may not be sent to it
  | 'UPSTREAM_UNREACHABLE' // DNS, connection, TLS, timeout, 429, 5xx: may pass by itself
  | 'UPSTREAM_REFUSED' // 401 or 403: the credentials configured for the upstream are missing or wrong
  | 'UPSTREAM_INVALID' // an answer that is not in the registry's protocol, such as a login page
  | 'INTEGRITY' // a digest, size or signature does not match; nothing is kept
  | 'LOOP' // the mirror asked itself
  | 'SEALED' // not stored, and the mirror is sealed
  | 'SEALED_BY_CONFIGURATION' // it cannot be unsealed while it runs
  | 'UNAUTHENTICATED'
  | 'TOKEN_REFUSED' // a token of this mirror or of a trusted issuer that does not count
  | 'FORBIDDEN'
  | 'STORAGE'; // the disk, the bucket or Redis failed

/** The answer with which an upstream has failed a request. */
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

/** Why a host has given no answer. */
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
 * so both can change. To wrap an error and keep its fields, pass it as the details of the new one.
 */
export interface ErrorDetails {
  /** What the reader can do about it. */
  readonly hint?: string | undefined;
  /** Seconds that an upstream asked to wait. */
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
  /** With NOT_FOUND: it follows from a cached answer, which is soon asked for again, so it is not cached itself. */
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

/** Rethrows the error unless it is NOT_FOUND. */
export function ignoreNotFound(error: unknown): undefined {
  if (!hasCode(error, 'NOT_FOUND')) throw error;
}

/** Returns the message of an error, and what the reader can do about it. Puts Node's errors of connections into words. */
export function explain(error: unknown): string {
  const { message, hint } = error as LarderError;
  return hint ? `${message}; ${hint}` : (describeConnectionError(error) ?? message);
}
