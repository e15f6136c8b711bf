/** Interprets git's error output after a failed request to a host. */
import type { ErrorCode, ErrorDetails } from '../../common/errors.ts';
import { ALLOW_LIST, ALLOW_LIST_HINT } from '../failures.ts';
import type { TracedAnswer } from './trace.ts';

/** What curl, ssh and `streamGit` say about a host that cannot be reached. A status of 502 to 504 comes from its gateway. */
const NO_ANSWER =
  /unable to access(?!.*returned error)|(?:error:|HTTP) (?:429|50[234])|^ssh: |kex_exchange|timed out|too slow|takes too long/im;

const MEANINGS = [
  ['BLOCKED', /^remote: (?=.* is blocked: ).*\n.*error: 410/m, undefined], // by another Larder
  ['UPSTREAM_REFUSED', ALLOW_LIST, ALLOW_LIST_HINT],
  [
    'UPSTREAM_REFUSED',
    /could not read Username|Authentication failed|error: 401/,
    'the host wants a login, or has refused the one it got; check the credentials configured for HOST under git',
  ],
  [
    'UPSTREAM_REFUSED',
    /error: 403|Permission denied|Host key verif/,
    'check the credentials configured for HOST under git',
  ],
  ['NOT_FOUND', /couldn't find remote ref|[Rr]epository .*not found/, undefined],
  ['UPSTREAM_INVALID', /error: 508/, 'the request came back to a mirror that it had passed; check git.HOST.url'],
  ['UPSTREAM_INVALID', /error: 3\d\d|not valid: is this a git repository/, undefined],
  ['UPSTREAM_UNREACHABLE', /certificate/, 'set git.HOST.ca to the CA that the host, or your proxy, uses'],
] as const;

const USELESS_LINE = /^(?:\s*$|fatal: Could not read from|Please make sure|and the repository)/;

interface GitFailure extends ErrorDetails {
  readonly code: ErrorCode;
  /** The lines of git that say why. */
  readonly reason: string;
}

/**
 * @param messages what git has written, without secrets
 * @param status the HTTP status of the host's last response
 * @param ref the ref that was to be fetched
 */
export function readFailure(messages: string, status: number | undefined, host: string, ref: string): GitFailure {
  const [meaning = 'UPSTREAM_UNREACHABLE', , fix] = MEANINGS.find(([, pattern]) => pattern.test(messages)) ?? [];
  // These errors mean "not found" only when the caller named the commit. Otherwise the host advertised it.
  const stated =
    /^[0-9a-f]{40}$/i.test(ref) && /not our ref|unadvertised object/.test(messages) ? 'NOT_FOUND' : meaning;
  // Git repeats the text of an error page. With such a status, its "not found" says nothing about the repository.
  const isTemporary = status !== undefined && (status === 429 || status >= 500);
  const code = stated === 'NOT_FOUND' && isTemporary ? 'UPSTREAM_UNREACHABLE' : stated;
  const lines = messages.split('\n').filter((line) => !USELESS_LINE.test(line));
  const said = new Set([lines.find((line) => line.startsWith('remote: ')), lines.at(-1) ?? 'git does not say why']);
  const reason = [...said]
    .join(' ')
    .trim()
    .replace(/\/\/[^/@\s]*@/g, '//'); // without the password of a proxy
  return {
    code,
    reason: reason.slice(0, 400),
    hint: fix?.replace('HOST', host),
    answer:
      status && status >= 400
        ? { status, meaning: ALLOW_LIST.test(messages) ? 'IP allow list' : undefined }
        : undefined,
    isHostDown: code === 'UPSTREAM_UNREACHABLE' && NO_ANSWER.test(messages),
    needsFullFetch: /support shallow|invalid refspec/.test(messages),
  };
}

/**
 * Whether a host has refused a public repository because git had no credentials. Under this limit GitHub lists the refs,
 * and then responds to the request for objects with 401 or with an error in git's protocol.
 */
export function isAnonymousLimit(messages: string, answers: readonly TracedAnswer[]): boolean {
  const isListed = answers.some(({ method, statusCode }) => method === 'GET' && statusCode === 200);
  const isRefused = answers.some(({ method, statusCode }) => method === 'POST' && statusCode === 401);
  return (isListed && isRefused) || /limiting some unauthenticated downloads/.test(messages);
}
