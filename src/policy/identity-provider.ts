import { readToken } from '../config.ts';
import { readAuthorities } from '../upstream/trust.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** Describes an OIDC issuer for the upstream client. An operator has named it, so it may be at a private address. */
export function identityProvider(
  url: string,
  { ca, tokenFile }: { ca?: string | undefined; tokenFile?: string | undefined },
): Upstream {
  const { host } = new URL(url);
  return {
    hostname: host,
    token: () => readToken({ tokenFile }, host),
    forwardsToken: false,
    certificates: () => ({ ca: ca && readAuthorities(ca).join('\n'), cert: undefined, key: undefined }),
    privateNetwork: true,
    signatures: 'ignore',
  };
}
