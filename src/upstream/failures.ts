import { describeConnectionError } from '../common/connection-errors.ts';
import { type ErrorCode, type ErrorDetails, type FailedAnswer, LarderError } from '../common/errors.ts';
import { isClient } from './health/identity.ts';
import { isPassedOn, type Pause, pauseError, type Refusal } from './health/pause.ts';
import { parseObject } from './json.ts';
import type { Network } from './network/network.ts';
import { LOOP_HINT } from './network/via.ts';

/** The status with which a mirror responds to a request that has already passed through it. */
const LOOP_DETECTED = 508;
const MAX_QUOTE_CHARACTERS = 300;
/** The error codes of an upstream Larder that are passed on unchanged, each with the status that it comes with. */
const PASSED_ON = { BLOCKED: 410, INTEGRITY: 502, UPSTREAM_INVALID: 502 };

/** What GitHub says, in its API and to git, when an owner accepts tokens only from certain IP addresses. */
export const ALLOW_LIST = /has an IP allow list enabled/;
export const ALLOW_LIST_HINT = "have the owner of the repository add this mirror's IP address to its allow list";

/**
 * The messages of another Larder that callers treat specially. Its `code` does not tell them from other errors, and released
 * versions cannot be changed, so these messages must stay as they are.
 */
const SAID_BY_LARDER = [
  [/^the mirror is sealed/, 'sealed'],
  [/^[^\s/]+ is not mirrored here$/, 'registry not mirrored'],
  [/ has no registry API at this path/, 'no such API'], // how 0.3 and older respond to a request for release dates
] as const;

const NEEDS_PROXY = 'if this machine needs an egress proxy, set HTTPS_PROXY';
const HOST_HINTS = [
  [/ALTNAME/, 'check the name, and what DNS or the proxy makes of it'],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, 'have its certificate renewed, or check the clock of this machine'],
  [/ALERT_(?:CERTIFICATE|BAD_CERTIFICATE|UNKNOWN_CA)/, 'set clientCertificate for its registry to one that it accepts'],
  [/CERT|SIGNATURE/, 'set ca for its registry, git host or issuer to the CA that it, or your proxy, uses'],
  [/ENOTFOUND|EAI_AGAIN|TIMEOUT|UNREACH/i, NEEDS_PROXY],
  [/ECONNREFUSED/, 'check the port, and that the server runs'],
] as const;

const PROXY_HINTS = [
  [/answered 407|authentication/i, 'check the user and password in HTTPS_PROXY'],
  [/answered|rejected/, 'have the proxy allow this host, or name the host in NO_PROXY'],
  [/CERT|SIGNATURE/, 'name the CA of the proxy in SSL_CERT_FILE'],
  [/./, 'check the address in HTTPS_PROXY'],
] as const;

/** The parts of a response that its error is made from. */
export interface ResponseDetails extends Refusal {
  /** Knows the secrets that the response may echo, so that messages can hide them. */
  readonly network: Network;
  /** The Authorization header of the request. */
  readonly authorization: string | undefined;
  /** The pause that the response asks for. */
  readonly pause: Pause | undefined;
}

/** The parts of a response that are needed to quote it. */
export type Quotable = Omit<ResponseDetails, 'identity' | 'pause'>;

/**
 * Returns the error for a request that got no response.
 * @param proxy the egress proxy, if the connection ended there
 */
export function unreachable(network: Network, url: URL, error: unknown, proxy?: URL): LarderError {
  const thrown = error as NodeJS.ErrnoException;
  const source = (thrown.code === 'ABORT_ERR' && thrown.cause) || error; // the reason of the signal
  if (source instanceof LarderError) return source;
  const { code, message } = source as NodeJS.ErrnoException;
  const reason = typeof code === 'string' ? code : message; // a timeout has the code 23
  const description = describeConnectionError(error) ?? reason;
  const [, hint] = (proxy ? PROXY_HINTS : HOST_HINTS).find(([pattern]) => pattern.test(reason)) ?? [];
  const said = `${url.host} cannot be reached${proxy ? ` through the proxy ${proxy.host}` : ''}: ${description}`;
  const hasProxy = hint === NEEDS_PROXY && network.proxyFor(url) !== undefined;
  const connection = { reason, description, isTimeout: /timed?out/i.test(reason), isAtProxy: proxy !== undefined };
  const details = { cause: error, connection, isHostDown: true, hint: hasProxy ? undefined : hint };
  return new LarderError('UPSTREAM_UNREACHABLE', said, details);
}

/**
 * Returns the error for a response with a failure status.
 * @param setting the setting that would give the host credentials, for the hint
 */
export function errorOf(answer: ResponseDetails, setting: string): LarderError {
  const { statusCode: status, url, text, authorization, identity, pause } = answer;
  const fail = (code: ErrorCode, message: string, details?: ErrorDetails): LarderError =>
    new LarderError(code, message, { ...details, answer: { status, meaning: meaningOf(text) } });
  const { code, hint: advice } = parseObject(text) ?? {};
  const passedOn = code as keyof typeof PASSED_ON;
  if (typeof code === 'string' && PASSED_ON[passedOn] === status) {
    const there = typeof advice === 'string' ? `at ${url.host}: ${withoutSecrets(answer, advice)}` : undefined;
    return fail(passedOn, `the mirror ${url.host} says${quote(answer)}`, { hint: there });
  }
  const said = `${url.host} answered ${status} for ${answer.network.secrets.safePath(url)}${quote(answer)}`;
  if (status === 404 || status === 410) {
    // Registries on static hosts send HTML error pages, too, but unlike a firewall's, theirs say "not found".
    const isMissing = /\b(?:404|410|not (?:be )?found|no such|not exist|gone|cannot get)\b/i.test(text);
    if (isMissing || !titleOf(text)) return fail('NOT_FOUND', said);
    return fail('UPSTREAM_INVALID', said, { hint: `a firewall may answer in place of ${url.host}` });
  }
  if (pause) {
    const error = pauseError(url.host, pause);
    if (pause.limit) return error;
    const message = isPassedOn(answer)
      ? said
      : `${said}, and asked for a pause until ${new Date(pause.until).toISOString()}`;
    return fail('UPSTREAM_UNREACHABLE', message, error);
  }
  if (status === 429 && isClient(identity)) return fail('UPSTREAM_UNREACHABLE', said, { limited: 'client' });
  if (status === 401 || status === 403) {
    if (meaningOf(text) === 'IP allow list') return fail('UPSTREAM_REFUSED', said, { hint: ALLOW_LIST_HINT });
    const hint = authorization
      ? `check the credentials configured for ${url.host}`
      : `no credentials were sent: set ${setting} if it needs a login, else a firewall or CDN blocks this machine`;
    return fail('UPSTREAM_REFUSED', said, { hint });
  }
  if (status === LOOP_DETECTED) {
    const hint = `check the url of the upstream, or ${LOOP_HINT}`;
    return fail('UPSTREAM_INVALID', `${url.host} leads to this mirror instead of the registry`, { hint });
  }
  return fail(status === 429 || status >= 500 ? 'UPSTREAM_UNREACHABLE' : 'UPSTREAM_INVALID', said);
}

function meaningOf(text: string): FailedAnswer['meaning'] {
  const reason = reasonIn(text) ?? '';
  if (ALLOW_LIST.test(reason)) return 'IP allow list';
  return SAID_BY_LARDER.find(([pattern]) => pattern.test(reason))?.[1];
}

/** Formats the reason in a response and its `Server` header for the end of a message. Empty if it has neither. */
export function quote(answer: Quotable): string {
  const reason = reasonIn(answer.text);
  const { server } = answer.headers;
  const clean = (raw: string): string => withoutSecrets(answer, raw);
  return `${reason ? `: "${clean(reason)}"` : ''}${server ? ` (server: ${clean(`${server}`)})` : ''}`;
}

/** Shortens text from a response to one line without secrets. Servers echo parts of a request in their errors. */
function withoutSecrets({ network, url, authorization = '' }: Quotable, raw: string): string {
  const [scheme, credentials = ''] = authorization.split(' ');
  const password = scheme === 'Basic' ? `${Buffer.from(credentials, 'base64')}`.replace(/^[^:]*:/, '') : '';
  const parameters = [...url.searchParams.values()].filter((value) => value.length >= 8);
  return [credentials, password, url.search, ...parameters]
    .filter(Boolean)
    .reduce((rest, secret) => rest.replaceAll(secret, '...'), network.secrets.hide(raw, url.host))
    .replace(/\?\S+|[^\s/]{100,}/g, '...')
    .replace(/[\s\p{C}]+/gu, ' ')
    .trim()
    .slice(0, MAX_QUOTE_CHARACTERS);
}

/** Finds the reason in the JSON of a registry, the XML of a bucket, a web page, or a line of text. */
function reasonIn(text: string): string | undefined {
  const { errors, message, error } = parseObject(text) ?? {};
  const [first] = Array.isArray(errors) ? errors : [];
  const inJson = [first, first?.detail, first?.title, first?.message, message, error];
  const inText = [/<Code>(\w+)</.exec(text)?.[1], titleOf(text), /^\w.{0,200}$/.exec(text.trim())?.[0]];
  return [...inJson, ...inText].find((reason) => typeof reason === 'string');
}

function titleOf(page: string): string | undefined {
  return /<(?:title|h1|h2|body|html)\b[^<>]*>\s*([^<\s][^<]{0,500})</i.exec(page)?.[1];
}
