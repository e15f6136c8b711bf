import { readToken } from '../settings/schema.ts';
import { readCertificates } from './network/trust.ts';
import type { Upstream } from './upstream.ts';

/** Describes a host that is not a registry, such as an OIDC issuer. It is configured, so its address may be private. */
export function namedHost(
  url: string,
  { ca, tokenFile }: { ca?: string | undefined; tokenFile?: string | undefined },
): Upstream {
  const { host } = new URL(url);
  return {
    hostname: host,
    token: () => readToken({ tokenFile }, host),
    forwardsToken: false,
    certificates: () => readCertificates(host, { ca }),
    privateNetwork: true,
    signatures: 'ignore',
  };
}
