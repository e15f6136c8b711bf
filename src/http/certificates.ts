import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Server } from 'node:https';
import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import type { Background } from '../common/background.ts';
import { LarderError } from '../common/errors.ts';
import { DAY_MS } from '../common/timing.ts';
import { toPem } from '../settings/pem.ts';
import type { Config } from '../settings/schema.ts';
import type { Files } from '../storage/files.ts';
import { type StateFile, textAcceptedBy } from '../storage/state.ts';
import type { StateStore } from '../storage/state-store.ts';

interface Certificate {
  /** PEM. */
  readonly cert: string;
  readonly key: string;
}

/** The key and the certificate of the authority that all replicas use, one after the other. */
export const AUTHORITY_FILE: StateFile<string | undefined> = {
  path: 'state/authority.pem',
  schema: textAcceptedBy((pair) => {
    const { cert, key } = splitAuthority(pair);
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) throw new Error('its key does not fit');
  }),
  initial: undefined,
  isKey: true,
};

const LOOK_AGAIN_MS = 10_000;

/**
 * Reads the configured certificate, or creates one.
 * @param store holds the certificate authority of all replicas
 * @param local gets a copy of the authority's certificate, for users to install
 */
export async function certificateFor(
  { tls, publicUrl, upstreams }: Config,
  store: StateStore,
  local: Files,
): Promise<Certificate> {
  if (tls.mode === 'files') return readCertificate(tls);
  // Internal DNS may lead the names of registries here.
  const names = [...Object.keys(upstreams.hosts).map((host) => `https://${host}`), ...(publicUrl ? [publicUrl] : [])];
  const authority = splitAuthority(await store.follow(AUTHORITY_FILE).readOrCreate(createAuthority));
  try {
    if ((await local.readText('tls/ca.pem')) !== authority.cert) await local.writeText('tls/ca.pem', authority.cert);
  } catch (error) {
    store.logger.warn('tls/ca.pem cannot be written', { error }); // a full disk can still serve
  }
  return createCertificate(
    authority,
    names.map((url) => new URL(url).hostname),
  );
}

/** Reads a certificate and its key from PEM files. @throws INVALID_REQUEST when clients could not connect with them */
export async function readCertificate(files: Certificate): Promise<Certificate> {
  const unusable = (name: keyof Certificate, problem: string): LarderError =>
    new LarderError('INVALID_REQUEST', `tls.${name}: ${files[name]} ${problem}`);
  const read = (name: keyof Certificate): Promise<string> =>
    readFile(files[name]).then(toPem, ({ code }) => Promise.reject(unusable(name, `cannot be read: ${code}`)));
  const attempt = <T>(name: keyof Certificate, problem: string, parse: () => T): T => {
    try {
      return parse();
    } catch {
      throw unusable(name, problem);
    }
  };

  const [cert, key] = await Promise.all([read('cert'), read('key')]);
  const leaf = attempt('cert', 'holds no certificate in PEM format', () => new X509Certificate(cert));
  const privateKey = attempt('key', 'holds no key in PEM format without a passphrase', () => createPrivateKey(key));
  if (!leaf.checkPrivateKey(privateKey))
    throw unusable('key', `is not the key of the first certificate in ${files.cert}`);
  if (Date.parse(leaf.validTo) < Date.now()) throw unusable('cert', `expired on ${leaf.validTo}; renew it`);
  attempt('cert', 'has a damaged or too weak certificate', () => createSecureContext(serverTls({ cert, key })));
  return { cert, key };
}

/** Returns the TLS settings of the server. It verifies no client certificates, so it need not load Node.js's CAs. */
export function serverTls(certificate: Certificate): SecureContextOptions {
  return { ...certificate, ca: [] };
}

/** Uses renewed certificate files for new connections. Keeps the old ones while key and certificate do not match. */
export function followCertificate(server: Server, files: Certificate, background: Background): void {
  let current = '';
  const look = async () => {
    const pair = await readCertificate(files);
    if (pair.cert + pair.key === current) return;
    server.setSecureContext(serverTls(pair));
    current = pair.cert + pair.key;
  };
  background.every('looking for a renewed certificate', LOOK_AGAIN_MS, look);
}

/** Creates a certificate for this start. Clients that trust the authority trust the mirror under every name. */
async function createCertificate(ca: Certificate, names: readonly string[]): Promise<Certificate> {
  const addresses = Object.values(networkInterfaces()).flatMap((infos = []) => infos.map(({ address }) => address));
  const all = new Set(['localhost', hostname(), ...addresses, ...names]);
  const altNames = [...all].map((name) =>
    isIP(name) ? { type: 7 as const, ip: name } : { type: 2 as const, value: name },
  );
  const { generate } = (await import('selfsigned')).default;
  const leaf = await generate([{ name: 'commonName', value: 'Larder' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    ca,
    notBeforeDate: new Date(Date.now() - DAY_MS),
    notAfterDate: new Date(Date.now() + 800 * DAY_MS), // macOS accepts 825 days
    extensions: [
      { name: 'extKeyUsage', serverAuth: true },
      { name: 'subjectAltName', altNames },
    ],
  });
  return { cert: leaf.cert, key: leaf.private };
}

function splitAuthority(pair: string): Certificate {
  const [key = '', cert = ''] = pair.split(/(?=-----BEGIN CERTIFICATE)/);
  return { cert, key };
}

/** Returns the key and the certificate of a new authority, one after the other. */
async function createAuthority(): Promise<string> {
  const { generate } = (await import('selfsigned')).default;
  const authority = await generate([{ name: 'commonName', value: 'Larder certificate authority' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    notBeforeDate: new Date(Date.now() - DAY_MS),
    notAfterDate: new Date(Date.now() + 3_650 * DAY_MS),
    extensions: [
      { name: 'basicConstraints', cA: true, critical: true },
      { name: 'keyUsage', keyCertSign: true, critical: true },
    ],
  });
  // Without a last line break, the next certificate in a bundle would begin on the same line and spoil both.
  return `${authority.private}${authority.cert.trimEnd()}\n`;
}
