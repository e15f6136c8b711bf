/** Translates the connection error codes of Node.js, OpenSSL and undici into plain words. */

const STEPS = {
  connect: 'while connecting',
  tunnel: 'while the proxy connected to the host',
  handshake: 'during the TLS handshake',
  request: 'while waiting for the answer',
  body: 'in the middle of the answer',
};
export type ConnectionStep = keyof typeof STEPS;

const UNKNOWN_AUTHORITY = /^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|^CERT_UNTRUSTED/;
const TIMEOUT = /^(?:ETIMEDOUT|UND_ERR_\w+_TIMEOUT|ERR_\w+_TIMEOUT)$/;

/** Errors that may happen at any step of a connection. */
const EVENTS = [
  [/^ECONNRESET$/, 'the connection was reset'],
  [
    /^(?:EPIPE|ECONNABORTED|UND_ERR_SOCKET|UND_ERR_RES_CONTENT_LENGTH_MISMATCH|ERR_STREAM_PREMATURE_CLOSE)$/,
    'the connection was closed',
  ],
  [TIMEOUT, 'timeout'],
] as const;

/** Errors that imply their step, so the message need not name it. The first match wins. */
const CONDITIONS = [
  [/^(?:ENOTFOUND|EAI_NODATA|EAI_NONAME)$/, 'DNS does not know the name'],
  [/^EAI_/, 'DNS has failed to look the name up'],
  [/^ECONNREFUSED$/, 'the connection was refused'],
  [/^E(?:HOST|NET)(?:UNREACH|DOWN)$/, 'there is no route to the address'],
  [UNKNOWN_AUTHORITY, 'its certificate is not signed by a trusted CA'],
  [/^ERR_TLS_CERT_ALTNAME|^HOSTNAME_MISMATCH$/, 'its certificate is for other names'],
  [/^CERT_HAS_EXPIRED$/, 'its certificate has expired'],
  [/^CERT_NOT_YET_VALID$/, 'its certificate is not valid yet'],
  [/ALERT_(?:CERTIFICATE|BAD_CERTIFICATE|UNKNOWN_CA)/, 'it wants a client certificate, or has refused the one it got'],
  [/^ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/, 'it does not speak TLS on this port'],
  [/^(?:ERR_SSL_|ERR_TLS_|EPROTO$)/, 'it and this machine cannot agree on TLS'],
  [/^(?:CERT_|CRL_|UNABLE_TO_|INVALID_(?:CA|PURPOSE)$|PATH_LENGTH_EXCEEDED$)/, 'its certificate is not valid'],
  [/^(?:UND_ERR_HEADERS|HPE_HEADER)_OVERFLOW$/, 'the headers of its answer are too large'],
  [/^HPE_/, 'its answer is not valid HTTP'],
] as const;

/** File operations use these codes too, so they count only for the system call `connect`. */
const REFUSALS_OF_THIS_MACHINE = [
  [/^(?:EACCES|EPERM)$/, 'this machine does not allow the connection'],
  [/^(?:EMFILE|ENFILE|EADDRNOTAVAIL|ENOBUFS)$/, 'this machine cannot open another connection to the address'],
] as const;

const steps = new WeakMap<object, ConnectionStep>();

/** Records at which step a connection has failed, unless the error already has a step. Returns the error. */
export function atStep<E>(step: ConnectionStep, error: E): E {
  if (error instanceof Object && !steps.has(error)) steps.set(error, step);
  return error;
}

/** Describes what failed and at which step, followed by the code. Returns undefined if it is no connection error. */
export function describeConnectionError(error: unknown): string | undefined {
  if (!(error instanceof Object) || 'path' in error) return undefined; // a file on a network mount has the same codes
  const { code, name, syscall, cause } = error as NodeJS.ErrnoException;
  if (name === 'LarderError') return undefined; // its own message says more, such as the host
  const step = steps.get(error) ?? (syscall === 'connect' ? 'connect' : undefined);
  if (code === 'ABORT_ERR' && cause) return describeConnectionError(step ? atStep(step, cause) : cause);
  const when = step ? ` ${STEPS[step]}` : '';
  if (typeof code !== 'string') return name === 'TimeoutError' ? `timeout${when}` : undefined;
  const find = (table: readonly (readonly [RegExp, string])[]): string | undefined =>
    table.find(([pattern]) => pattern.test(code))?.[1];
  const event = find(EVENTS);
  if (event) return `${event}${when} (${code})`;
  const condition = find(CONDITIONS) ?? (syscall === 'connect' ? find(REFUSALS_OF_THIS_MACHINE) : undefined);
  if (condition) return `${condition} (${code})`;
  return step ? `the connection failed${when} (${code})` : undefined;
}

/** Whether the code of an error says that no trusted CA has signed the host's certificate. */
export function isUnknownAuthority(code: string): boolean {
  return UNKNOWN_AUTHORITY.test(code);
}
