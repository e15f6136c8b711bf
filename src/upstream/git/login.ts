/** Chooses the credentials that git sends to a host. */
import { hasCode, type LarderError } from '../../errors.ts';
import { readToken } from '../../settings/schema.ts';
import { GITHUB_HOST } from '../github-credential.ts';
import type { UpstreamClient } from '../http-client.ts';
import { basicLogin } from '../tunnel.ts';
import type { Connection } from './connection.ts';

/** GitHub wants this user with the token of an App, and ignores the user of any other token. */
const GITHUB_USER = 'x-access-token';
/** `/OWNER/NAME`, so that GitHub cannot take git's requests to be about another repository than the one that was checked. */
const GITHUB_REPOSITORY = /^https:\/\/github\.com\/[\w.-]+\/[\w.-]+\/?$/;
const ADVERTISEMENT = 'application/x-git-upload-pack-advertisement';

export type Login = Pick<Connection, 'authorization' | 'renew'>;
type Destination = Pick<Connection, 'target' | 'host' | 'upstream'>;

/** Returns the credentials of a host that also open its private repositories. @throws what reading a token throws */
export async function findPrivateLogin(
  client: UpstreamClient,
  name: string,
  { target, host }: Destination,
): Promise<Login> {
  if (host.private && target.host === GITHUB_HOST) return findGitHubLogin(client);
  const token = await readToken(host, name);
  return { authorization: token && basicLogin(host.username ?? 'git', token) };
}

/** Whether there are credentials that would raise GitHub's limit for a repository, if that is public. */
export function mayRaiseLimit(client: UpstreamClient, { target, host }: Destination): boolean {
  const hasCredentials = Boolean(host.token || host.tokenFile) || client.github.isSet;
  return hasCredentials && !host.url && GITHUB_REPOSITORY.test(target.href);
}

/**
 * Returns credentials for a repository at GitHub, if GitHub lists its refs without them. They then open nothing, and only
 * raise the limit. A redirect does not count, because its target is asked about by itself.
 * @returns undefined unless the repository is public; the error when the credentials cannot be had
 * @throws UPSTREAM_UNREACHABLE, SEALED
 */
export async function findPublicLogin(
  client: UpstreamClient,
  destination: Destination,
  signal: AbortSignal,
): Promise<Login | LarderError | undefined> {
  const { target, host, upstream } = destination;
  const url = new URL(`${target.href.replace(/\/$/, '')}/info/refs?service=git-upload-pack`);
  const headers = { 'git-protocol': 'version=2' }; // its answer is short
  const answer = await client.sendOnce(upstream, url, { headers, authorization: undefined, signal });
  if (answer?.headers['content-type'] !== ADVERTISEMENT) return undefined;
  const finding =
    host.token || host.tokenFile ? findPrivateLogin(client, GITHUB_HOST, destination) : findGitHubLogin(client);
  return finding.catch((error) => {
    if (hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID')) return error;
    throw error;
  });
}

async function findGitHubLogin({ github }: UpstreamClient): Promise<Login> {
  const token = await github.token();
  if (!token) return { authorization: undefined };
  return { authorization: basicLogin(GITHUB_USER, token), renew: () => github.renew(token) };
}
