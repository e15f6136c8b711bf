/** Hosts count requests by who sends them, so a rate limit applies to one identity and not to the whole host. */
import { hash } from 'node:crypto';
import type { Upstream } from '../upstream.ts';

/**
 * `ANONYMOUS`, the name of one of the mirror's credentials, or a fingerprint of a client's forwarded token. It holds no
 * secret, and it is the same at all replicas, also when each has its own token of a GitHub App.
 */
export type Identity = string;

export const ANONYMOUS: Identity = 'anonymous';
const CLIENT = 'client ';
/** Long enough to tell clients apart, and too short to recover a token from. */
const FINGERPRINT_DIGITS = 8;

/** Returns who sends a request that has this Authorization header. */
export async function identityOf(upstream: Upstream, authorization: string | undefined): Promise<Identity> {
  if (!authorization) return ANONYMOUS;
  const { hostname, gitHost, forwardsToken, credentialName } = upstream;
  if (forwardsToken && authorization === `Bearer ${await upstream.token()}`)
    return CLIENT + hash('sha256', `${hostname} ${authorization}`).slice(0, FINGERPRINT_DIGITS);
  return credentialName ?? (gitHost ? `the git credentials for ${gitHost}` : `the credentials for ${hostname}`);
}

export function isClient(identity: Identity): boolean {
  return identity.startsWith(CLIENT);
}

/** Describes the requests of an identity, for a message. */
export function describeRequests(identity: Identity): string {
  if (identity === ANONYMOUS) return 'requests without credentials';
  return `requests with ${isClient(identity) ? "a client's token" : identity}`;
}
