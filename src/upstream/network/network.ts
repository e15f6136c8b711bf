import type { SecureContext, SecureContextOptions } from 'node:tls';
import type { Certificates } from '../upstream.ts';
import { proxyFor } from './proxy.ts';
import { SecretPaths } from './secret-paths.ts';
import { addSystemDirectory, createTrust, readCommonAuthorities, splitCertificates, tlsOptions } from './trust.ts';
import { Via } from './via.ts';

/**
 * What all outgoing connections of one Larder share: the egress proxy, the trusted CAs, its mark in the Via header, and
 * the secrets in its configured URLs.
 */
export class Network {
  readonly via = new Via();
  private commonAuthorities: string[] | undefined;
  private commonGitAuthorities: string[] | undefined;

  /** @param variables the environment variables, such as HTTPS_PROXY and SSL_CERT_FILE */
  constructor(
    readonly variables: NodeJS.ProcessEnv,
    readonly secrets = new SecretPaths(),
  ) {}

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
    return createTrust(this.authorities(ca), cert && key ? { cert, key } : undefined);
  }

  /** Returns the same settings for a library that creates its own TLS context. */
  tlsOptions(): SecureContextOptions {
    return tlsOptions(this.authorities());
  }
}
