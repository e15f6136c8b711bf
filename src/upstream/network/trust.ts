import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { LarderError, unlessThrown } from '../../common/errors.ts';
import { toPem } from '../../settings/pem.ts';
import type { Certificates } from '../upstream.ts';

/** Where Debian, Red Hat, SUSE and Alpine keep the authorities of the machine. */
const SYSTEM_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const SYSTEM_DIRECTORY = '/etc/ssl/certs';
const CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]*CERTIFICATE-----/g;

/**
 * Returns the CAs that every connection trusts: the public ones, the machine's or else those in SSL_CERT_FILE, and
 * those in SSL_CERT_DIR and NODE_EXTRA_CA_CERTS.
 */
export function readCommonAuthorities(variables: NodeJS.ProcessEnv): string[] {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: directories = '', NODE_EXTRA_CA_CERTS: extra } = variables;
  const paths = [bundle || SYSTEM_BUNDLES.find(existsSync), extra, ...directories.split(delimiter).flatMap(listFiles)];
  return withoutDuplicates([...rootCertificates, ...paths.flatMap((path) => (path ? readAuthorities(path) : []))]);
}

/** Adds the CAs in the machine's CA directory. Most of them are in its bundle too. */
export function addSystemDirectory(authorities: readonly string[]): string[] {
  return withoutDuplicates([...authorities, ...listFiles(SYSTEM_DIRECTORY).flatMap(readAuthorities)]);
}

function withoutDuplicates(certificates: readonly string[]): string[] {
  return [...new Map(certificates.map((pem) => [pem.replace(/\s/g, ''), pem])).values()];
}

interface CertificateFiles {
  readonly ca?: string | undefined;
  readonly clientCertificate?: { readonly cert: string; readonly key: string } | undefined;
}

/**
 * Reads the CA and the client certificate that the settings name for a host.
 * @param owner the host or its settings, for the error
 * @throws UPSTREAM_UNREACHABLE
 */
export function readCertificates(owner: string, { ca, clientCertificate: own }: CertificateFiles): Certificates {
  const read = (setting: string, file: string | undefined): string | undefined => {
    try {
      return file && toPem(readFileSync(file));
    } catch (cause) {
      throw new LarderError('UPSTREAM_UNREACHABLE', `the ${setting} configured for ${owner} cannot be read`, { cause });
    }
  };
  return { ca: read('ca', ca), cert: read('clientCertificate', own?.cert), key: read('clientCertificate', own?.key) };
}

/** Returns the certificates in a file that an environment variable names; none when it cannot be read, as in Go. */
export function readAuthorities(file: string): string[] {
  return unlessThrown(() => splitCertificates(toPem(readFileSync(file)))) ?? [];
}

export function splitCertificates(pem: string): string[] {
  return pem.match(CERTIFICATE) ?? [];
}

function listFiles(directory: string): string[] {
  return unlessThrown(() => readdirSync(directory))?.map((name) => join(directory, name)) ?? [];
}
