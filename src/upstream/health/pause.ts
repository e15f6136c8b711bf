import type { IncomingHttpHeaders } from 'node:http';
import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import type { Infer } from '../../schemas.ts';
import { parseObject } from '../json.ts';
import { ANONYMOUS, describeRequests, type Identity, isClient } from './identity.ts';

/** A longer pause is cut to this. GitHub counts requests by the hour. */
export const LONGEST_PAUSE_MS = 3_600_000;
/** How long GitHub wants clients to wait when it refuses them for a limit and names no time. */
const GITHUB_PAUSE_MS = 60_000;
/** The tolerance for the `Date` header, which has whole seconds and takes a moment to arrive. */
const DATE_PRECISION_MS = 2_000;
const GITHUB_HOSTS = /(?:^|\.)(?:github|githubusercontent)\.com$/;

/** Is sent with `Retry-After`. It tells an inner Larder that an upstream has asked for the pause, not this mirror (RFC 9209). */
export const PASSED_ON_PAUSE = { 'proxy-status': 'larder' };

export const pauseSchema = z.object({
  /** In milliseconds since the epoch. */
  until: z.number(),
  /** Whose requests have to wait. */
  identity: z.string(),
  /** The status of the response that asked for it. */
  status: z.number(),
  limit: z.enum(['rate limit', 'secondary rate limit']).optional(),
  /** Set when only the limit for requests without credentials is used up. Names the setting for credentials. */
  loginSetting: z.string().optional(),
});
/** A period during which a host wants no requests from one identity. */
export type Pause = Infer<typeof pauseSchema>;

/** The parts of a response that can ask for a pause. */
export interface Refusal {
  readonly url: URL;
  readonly statusCode: number;
  readonly headers: IncomingHttpHeaders;
  /** Its body, or the start of it. */
  readonly text: string;
  /** Who has sent the request. */
  readonly identity: Identity;
}

/**
 * Returns the pause that a response asks for.
 * @param unavailableMs the longest pause after a status of 500 or more
 * @param loginSetting the setting that would give the host credentials
 * @see https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api#exceeding-the-rate-limit
 */
export function readPause(response: Refusal, unavailableMs: number, loginSetting?: string): Pause | undefined {
  const { url, statusCode: status, headers, text, identity } = response;
  if (status !== 403 && status !== 429 && status < 500) return undefined;
  const now = Date.now();
  // A rate limit has a known end. The end of an outage is a guess, and the host is often back much sooner.
  const longestMs = status < 500 ? LONGEST_PAUSE_MS : unavailableMs;
  const lasting = (ms: number): Pause => ({ until: now + Math.min(ms, longestMs), identity, status });
  // Times in the headers are by the host's clock, which may differ from ours.
  const sentAt = Date.parse(`${headers.date}`);
  const hostNow = Math.abs(sentAt - now) > DATE_PRECISION_MS ? sentAt : now;
  const asked = `${headers['retry-after']}`; // seconds or a date
  const askedMs = /^[\d.]+$/.test(asked) ? Number(asked) * 1_000 : Date.parse(asked) - hostNow;
  const resetMs = Number(headers['x-ratelimit-reset']) * 1_000 - hostNow;
  if (status < 500 && headers['x-ratelimit-remaining'] === '0' && resetMs > 0) {
    const pause = lasting(Math.max(resetMs, askedMs || 0));
    return { ...pause, limit: 'rate limit', loginSetting: identity === ANONYMOUS ? loginSetting : undefined };
  }
  if (status < 500 && /secondary rate limit|abuse detection/i.test(text))
    return { ...lasting(askedMs > 0 ? askedMs : GITHUB_PAUSE_MS), limit: 'secondary rate limit' };
  if (askedMs > 0) return lasting(askedMs);
  return status === 429 && GITHUB_HOSTS.test(url.hostname) ? lasting(GITHUB_PAUSE_MS) : undefined;
}

/**
 * Whether another Larder passes on the pause of one of its upstreams. It still serves everything else.
 * Release 0.4 does not send the header, so its error code counts too.
 */
export function isPassedOn({ headers, text }: Refusal): boolean {
  return /^larder\b/.test(`${headers['proxy-status']}`) || parseObject(text)?.['code'] === 'UPSTREAM_UNREACHABLE';
}

/** Returns the error for a request that is not sent. It names no path, because all clients of the host get it. */
export function pauseError(host: string, { until, identity, status, limit, loginSetting }: Pause): LarderError {
  const end = `until ${new Date(until).toISOString()}, for ${describeRequests(identity)}`;
  const message = limit
    ? `the ${limit} of ${host} is used up ${end}`
    : `${host} answered ${status} and asked for a pause ${end}`;
  return new LarderError('UPSTREAM_UNREACHABLE', message, {
    hint: loginSetting && `set ${loginSetting}; the limit is much lower without credentials`,
    retryAfter: Math.max(until - Date.now(), 1) / 1_000,
    answer: { status },
    isHostDown: status >= 500,
    limited: status >= 500 ? undefined : isClient(identity) ? 'client' : 'mirror',
  });
}
