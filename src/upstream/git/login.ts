import { withTimeout } from '../../common/async.ts';
import { hasCode, ignoreNotFound, type LarderError } from '../../common/errors.ts';
import { readToken } from '../../settings/schema.ts';
import { GITHUB_API, GITHUB_HOST } from '../credentials/github-credential.ts';
import type { UpstreamClient } from '../http-client.ts';
import { basicLogin } from '../network/tunnel.ts';
import type { Connection } from './connection.ts';

/** GitHub wants this user with the token of an App, and ignores the user of any other token. */
const GITHUB_USER = 'x-access-token';
/** `/OWNER/NAME`, so that GitHub cannot take git's requests to be about another repository than the one that was checked. */
const GITHUB_REPOSITORY = /^https:\/\/github\.com\/[\w.-]+\/[\w.-]+\/?$/;
const ADVERTISEMENT = 'application/x-git-upload-pack-advertisement';
/** How long GitHub may take to show that a repository is public. */
const CHECK_MS = 7_000;
/** How long the API's response about a repository's visibility is cached. One fetch needs it several times. */
const VISIBILITY_MS = 5_000;

/** A `Connection` before its credentials are chosen. */
export interface Destination extends Pick<Connection, 'target' | 'host' | 'upstream'> {
  /** The host in the address of the repository. */
  readonly name: string;
  /** Whether the credentials of that host may open a private repository. */
  readonly mayUseCredentials: boolean;
}

interface Login {
  readonly authorization: string | undefined;
  /** Set when the credentials are those of the setting `github`, whose token may be very new or have expired. */
  readonly isGitHubCredential?: true;
  /** Set when the repository is public, and the credentials only raise the host's limit. */
  readonly isPublic?: true;
}

const ANONYMOUS: Login = { authorization: undefined };

/**
 * Chooses the credentials that git sends during one fetch. Where they may not open a private repository, they are sent only
 * to GitHub, and only after GitHub has shown that the repository is public. They then only raise the limit.
 */
export class Logins {
  /** By the URL of a public repository: why it is fetched without the credentials that would raise the rate limit. */
  private readonly failures = new Map<string, LarderError>();

  constructor(private readonly client: UpstreamClient) {}

  /**
   * Calls a function with a connection, and retries a refused token of an App. If the credentials are refused or paused,
   * calls it once more without them, provided that the repository is public or an IP allow list is the reason.
   */
  async use<T>(
    destination: Destination,
    signal: AbortSignal,
    work: (connection: Connection) => Promise<T>,
  ): Promise<T> {
    const { authorization, isGitHubCredential, isPublic } = await this.choose(destination, signal);
    const sendWithCurrentToken = async (): Promise<T> => {
      const login = await this.withGitHubCredential().catch((error) => (isPublic ? ANONYMOUS : Promise.reject(error)));
      return work({ ...destination, authorization: login.authorization });
    };
    try {
      if (isGitHubCredential) return await this.client.github.retryRefusedToken(sendWithCurrentToken, signal);
      return await work({ ...destination, authorization });
    } catch (error) {
      if (!authorization || !(hasCode(error, 'UPSTREAM_REFUSED') || isPause(error))) throw error;
      if (!isPublic && error.answer?.meaning !== 'IP allow list') throw error;
      this.failures.set(destination.target.href, error);
      return work({ ...destination, authorization: undefined }).catch((second) => {
        // A private repository refuses every anonymous request, so the first error has the real reason.
        // After a pause, the first error is also the better one, because it tells the client when to try again.
        throw (!isPublic || error.retryAfter) && hasCode(second, 'UPSTREAM_REFUSED') ? error : second;
      });
    }
  }

  /** Returns the error that made the mirror fetch a repository without its GitHub credentials, if there was one. */
  findFailure(target: URL): LarderError | undefined {
    return this.failures.get(target.href);
  }

  private async choose(destination: Destination, signal: AbortSignal): Promise<Login> {
    const { target, host, mayUseCredentials } = destination;
    const hasToken = Boolean(host.token || host.tokenFile);
    if (mayUseCredentials && hasToken) return this.withHostToken(destination);
    const isAtGitHub = target.host === GITHUB_HOST && !host.url;
    if (!isAtGitHub || !(hasToken || this.client.github.isSet)) return ANONYMOUS;
    if (mayUseCredentials && host.private) return this.withGitHubCredential();
    if (this.failures.has(target.href)) return ANONYMOUS;
    try {
      if (!(await this.isPublic(destination, withTimeout(signal, CHECK_MS)))) return ANONYMOUS;
      return { ...(await (hasToken ? this.withHostToken(destination) : this.withGitHubCredential())), isPublic: true };
    } catch (error) {
      if (!hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID')) throw error;
      this.failures.set(target.href, error);
      return ANONYMOUS;
    }
  }

  /** Requests the refs without credentials. A redirect counts as not public, because its target is checked separately. */
  private async isPublic({ target, upstream }: Destination, signal: AbortSignal): Promise<boolean> {
    if (!GITHUB_REPOSITORY.test(target.href)) return false;
    const url = new URL(`${target.href.replace(/\/$/, '')}/info/refs?service=git-upload-pack`);
    const headers = { 'git-protocol': 'version=2' }; // the response is short in version 2
    try {
      const response = await this.client.sendOnce(upstream, url, { headers, authorization: undefined, signal });
      return response?.headers['content-type'] === ADVERTISEMENT;
    } catch (error) {
      if (isPause(error)) return this.isPublicByApi(target);
      throw error;
    }
  }

  /** Checks with GitHub's API, which has separate rate limits. Sends only the credential of the setting `github`. */
  private async isPublicByApi({ pathname }: URL): Promise<boolean> {
    const { client } = this;
    const url = new URL(`${GITHUB_API}/repos${pathname.replace(/(?:\.git)?\/?$/, '')}`);
    const response = await client.getJson(client.github.upstream, url, VISIBILITY_MS).catch(ignoreNotFound);
    return response?.json['private'] === false;
  }

  private async withHostToken({ name, host }: Destination): Promise<Login> {
    const token = await readToken(host, name);
    return token ? { authorization: basicLogin(host.username ?? 'git', token) } : ANONYMOUS;
  }

  private async withGitHubCredential(): Promise<Login> {
    const token = await this.client.github.token();
    return token ? { authorization: basicLogin(GITHUB_USER, token), isGitHubCredential: true } : ANONYMOUS;
  }
}

function isPause(error: unknown): error is LarderError {
  return hasCode(error, 'UPSTREAM_UNREACHABLE') && error.retryAfter !== undefined;
}
