import { readFileSync } from 'node:fs';
import { TOOL_HOST } from '../../address/tool.ts';
import { hasCode, LarderError } from '../../errors.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import type { Upstream } from '../../upstream/upstream.ts';

export const API_HOST = 'api.github.com';
/** GitHub counts requests by the hour. */
const LONGEST_PAUSE_S = 3_600;
/** `UpstreamClient` and `HostHealth` handle a shorter `Retry-After` themselves. */
const SHORTEST_PAUSE_S = 10;

type Answer = Awaited<ReturnType<UpstreamClient['call']>>;

/** GitHub, or the Larder that is asked in its place. One object serves all tools, because they share a rate limit. */
export class GitHub {
  /** Without a slash at the end. */
  readonly apiUrl: string;
  /** Stands for `https://github.com`. */
  readonly filesUrl: string;
  readonly isLarder: boolean;
  readonly hasToken: boolean;
  /** For the documents of the API. */
  readonly api: Upstream;
  /** For release files, whether they come from the API or not. */
  readonly files: Upstream;
  /** In milliseconds since the epoch. */
  private pausedUntil = 0;

  constructor(
    readonly client: UpstreamClient,
    settings: Config['tools']['github'],
  ) {
    const { url, token, tokenFile } = settings;
    this.isLarder = url !== undefined;
    this.hasToken = Boolean(token || tokenFile);
    this.apiUrl = url ? `${url}/tools/${API_HOST}` : `https://${API_HOST}`;
    this.filesUrl = url ? `${url}/tools/${TOOL_HOST}` : `https://${TOOL_HOST}`;
    const common = githubUpstream(settings);
    const probeUrl = url ? undefined : new URL(`${this.apiUrl}/rate_limit`);
    this.api = { ...common, accept: 'application/vnd.github+json', probeUrl };
    this.files = { ...common, accept: 'application/octet-stream' };
  }

  /** Whether only 60 requests an hour are answered. Without a token, "not modified" counts as a request too. */
  get isRationed(): boolean {
    return !this.isLarder && !this.hasToken;
  }

  /** Calls the API. @param conditions the headers of a conditional request @throws what `UpstreamClient` throws */
  call(url: URL, conditions?: Record<string, string>): Promise<Answer> {
    return this.withinLimit(() => this.client.call(this.api, url, conditions));
  }

  /** Sends a request to the API, unless GitHub has said that it will refuse it. @throws UPSTREAM_UNREACHABLE then */
  async withinLimit<T>(send: () => Promise<T>): Promise<T> {
    const pause = this.findPause();
    if (pause) throw pause;
    try {
      return await send();
    } catch (error) {
      const seconds = hasCode(error, 'UPSTREAM_UNREACHABLE') && !this.isLarder ? (error.retryAfter ?? 0) : 0;
      if (seconds >= SHORTEST_PAUSE_S) this.pausedUntil = Date.now() + Math.min(seconds, LONGEST_PAUSE_S) * 1_000;
      throw this.findPause() ?? error;
    }
  }

  /** Says why the API is not asked at the moment. */
  findPause(): LarderError | undefined {
    const retryAfter = (this.pausedUntil - Date.now()) / 1_000;
    if (retryAfter <= 0) return undefined;
    const message = `the rate limit of ${API_HOST} is used up until ${new Date(this.pausedUntil).toISOString()}`;
    const hint = this.hasToken ? undefined : 'set tools.github.token; without one, it is 60 requests an hour';
    return new LarderError('UPSTREAM_UNREACHABLE', message, { hint, retryAfter });
  }
}

/** Returns GitHub as the upstream of tools, or the Larder that is asked in its place. */
export function githubUpstream(settings: Config['tools']['github']): Upstream {
  const { url, ca } = settings;
  return {
    hostname: TOOL_HOST,
    token: () => readToken(settings, TOOL_HOST),
    loginSetting: 'tools.github.token',
    forwardsToken: false,
    certificates: () => ({ ca: ca && readAuthority(ca), cert: undefined, key: undefined }),
    privateNetwork: url !== undefined, // an operator has named it
    signatures: 'verify',
    url,
  };
}

function readAuthority(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (cause) {
    throw new LarderError('UPSTREAM_UNREACHABLE', 'tools.github.ca cannot be read', { cause });
  }
}
