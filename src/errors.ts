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
  | 'BLOCKED' // an operator has withdrawn it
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

export interface ErrorDetails {
  /** What the reader can do about it. */
  readonly hint?: string | undefined;
  /** Seconds that an upstream asked to wait. */
  readonly retryAfter?: number | undefined;
  readonly cause?: unknown;
}

export class LarderError extends Error {
  override readonly name = 'LarderError';
  readonly hint: string | undefined;
  readonly retryAfter: number | undefined;

  constructor(
    readonly code: ErrorCode,
    message: string,
    { hint, retryAfter, cause }: ErrorDetails = {},
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.hint = hint;
    this.retryAfter = retryAfter;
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

/** Returns the message of an error, and what the reader can do about it. */
export function explain(error: unknown): string {
  const { message, hint } = error as LarderError;
  return hint ? `${message}; ${hint}` : message;
}
