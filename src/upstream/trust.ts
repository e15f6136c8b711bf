import { getFips } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createSecureContext, rootCertificates, type SecureContext, type SecureContextOptions } from 'node:tls';
import type { Certificates } from './upstream.ts';

/** Where Debian, Red Hat, SUSE and Alpine keep the authorities of the machine. */
const SYSTEM_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]*CERTIFICATE-----/g;

/**
 * The key exchanges that are offered. Node.js 24 would add a post-quantum key share, with which the ClientHello takes two
 * packets, and some firewalls reset such a connection. OpenSSL in FIPS mode may lack the first and the last.
 */
const CURVES = getFips() ? 'P-256:P-384:P-521' : 'X25519:P-256:P-384:P-521:X448';

let common: string[] | undefined;

/**
 * Returns the trusted authorities, one PEM certificate each: the public ones, the machine's or else those in
 * SSL_CERT_FILE, and those in SSL_CERT_DIR and NODE_EXTRA_CA_CERTS. These files are read once.
 * @param ca more of them, in PEM format
 */
export function authorities(ca = ''): string[] {
  common ??= readCommon();
  return [...common, ...(ca.match(CERTIFICATE) ?? [])];
}

/** Creates the TLS settings of a client. Blocks for about 50 ms, so keep the result. */
export function createTrust({ ca, cert, key }: Partial<Certificates> = {}): SecureContext {
  return createSecureContext({ ...tlsOptions(ca), ...(cert && key && { cert, key }) });
}

/** Returns the same settings for a library that creates its own TLS context. */
export function tlsOptions(ca?: string): SecureContextOptions & { allowPartialTrustChain: boolean } {
  // As for Go and git, a trusted authority need not be a root.
  return { ca: authorities(ca), allowPartialTrustChain: true, ecdhCurve: CURVES };
}

function readCommon(): string[] {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: directories = '', NODE_EXTRA_CA_CERTS: extra } = process.env;
  const paths = [bundle || SYSTEM_BUNDLES.find(existsSync), extra, ...directories.split(delimiter).flatMap(listFiles)];
  const all = [...rootCertificates, ...paths.flatMap((path) => (path ? readAuthorities(path) : []))];
  return [...new Map(all.map((pem) => [pem.replace(/\s/g, ''), pem])).values()];
}

/** Returns the certificates in a file; none when it cannot be read, as in Go. */
export function readAuthorities(file: string): string[] {
  try {
    return readFileSync(file, 'utf8').match(CERTIFICATE) ?? [];
  } catch {
    return [];
  }
}

function listFiles(directory: string): string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}
