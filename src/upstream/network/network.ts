import { getFips, hash } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { LRUCache } from 'lru-cache';
import type { Logger } from '../../common/logger.ts';
import { remember } from '../../common/remember.ts';
import type { Certificates } from '../upstream.ts';
import { proxyFor } from './proxy.ts';
import { SecretPaths } from './secret-paths.ts';
import { addSystemDirectory, readCommonAuthorities, splitCertificates } from './trust.ts';
import { UpstreamLog } from './upstream-log.ts';
import { Via } from './via.ts';

/**
 * The key exchanges that are offered. Node.js 24 would add a post-quantum key share, with which the ClientHello takes two
 * packets, and some firewalls reset such a connection. OpenSSL in FIPS mode may lack the first and the last.
 */
const CURVES = getFips() ? 'P-256:P-384:P-521' : 'X25519:P-256:P-384:P-521:X448';

/** Caches TLS contexts by the hash of their certificates, because creating one blocks for about 50 ms. */
const contexts = new LRUCache<string, SecureContext>({ max: 100 });

/**
 * What all outgoing connections of one Larder share: the egress proxy, the trusted CAs, its mark in the Via header, the
 * secrets in its configured URLs, and the log.
 */
export class Network {
  readonly via = new Via();
  readonly log: UpstreamLog;
  private commonAuthorities: string[] | undefined;
  private commonGitAuthorities: string[] | undefined;

  /** @param variables the environment variables, such as HTTPS_PROXY and SSL_CERT_FILE */
  constructor(
    readonly variables: NodeJS.ProcessEnv,
    readonly secrets = new SecretPaths(),
    logger?: Logger,
  ) {
    this.log = new UpstreamLog(secrets, logger);
  }

  /** Returns the egress proxy for a URL. It may hold a password. @throws UPSTREAM_UNREACHABLE for an invalid variable */
  proxyFor(url: URL): URL | undefined {
    return proxyFor(url, this.variables);
  }

  /**
   * Returns the trusted CAs, one PEM certificate each. The files that the variables name are read once.
   * @param ca further CAs, in PEM format
   */
  authorities(ca = ''): string[] {
    this.commonAuthorities ??= readCommonAuthorities(this.variables);
    return [...this.commonAuthorities, ...splitCertificates(ca)];
  }

  /** Returns the CAs for git, which also trusts those in the machine's CA directory, as it does without Larder. */
  gitAuthorities(ca = ''): string[] {
    this.commonGitAuthorities ??= addSystemDirectory(this.authorities());
    return [...this.commonGitAuthorities, ...splitCertificates(ca)];
  }

  /** Returns the TLS settings of a client. */
  trust({ ca, cert, key }: Partial<Certificates> = {}): SecureContext {
    const options = { ...this.tlsOptions(ca), ...(cert && key && { cert, key }) };
    return remember(contexts, hash('sha256', JSON.stringify(options)), () => createSecureContext(options));
  }

  /** Returns the same settings for a library that creates its own TLS context. */
  tlsOptions(ca = ''): SecureContextOptions & { allowPartialTrustChain: boolean } {
    // As for Go and git, a trusted authority need not be a root.
    return { ca: this.authorities(ca), allowPartialTrustChain: true, ecdhCurve: CURVES };
  }
}
