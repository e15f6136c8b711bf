import type { IncomingHttpHeaders } from 'node:http';
import { posix } from 'node:path';
import { LarderError } from '../../common/errors.ts';

/** Where the files of a module are. Holds no credentials except what the query of an archive's URL may hold. */
export type ModuleSource =
  | { readonly git: string; readonly ref?: string | undefined }
  | {
      readonly archive: string;
      /** `md5`, `sha1`, `sha256` or `sha512`, a colon and hexadecimal digits. */
      readonly checksum?: string | undefined;
      /** Leaves out the only top-level directory. */
      readonly stripTop: boolean;
    };

export interface ModulePackage {
  readonly source: ModuleSource;
  /** The module's directory in the package; empty for the package itself. */
  readonly subdir: string;
  /** Whether the archive has to be requested with the registry's token. */
  readonly needsToken?: boolean;
}

/** A package that can be mirrored, or else an address that clients have to use themselves. */
export type ModuleLocation = ModulePackage | { readonly elsewhere: string };

const ELSEWHERE = /^(?:(?:s3|gcs|hg)::|(?:s3|gcs|oci):\/\/|[\w.-]+\.(?:amazonaws|googleapis)\.com\/)/i;
const GIT_HOSTS = /^(?:github\.com|gitlab\.com|bitbucket\.org)\/[^/]+\/[^/]/;
/** The hash algorithms by the number of hexadecimal digits in their digests. */
const HASHES: Record<number, string> = { 32: 'md5', 40: 'sha1', 64: 'sha256', 128: 'sha512' };

/**
 * Reads a module's location as the clients do: https://developer.hashicorp.com/terraform/language/modules/sources.
 * Takes any HTTPS URL for that of an archive, whatever its name.
 * @param base the URL that relative locations refer to
 * @throws UPSTREAM_INVALID; its message does not contain the location, which may hold a token
 */
export function parseLocation(text: string, base: URL): ModuleLocation {
  const refuse = (why: string, hint?: string) =>
    new LarderError('UPSTREAM_INVALID', `${base.host} gives a module location ${why}`, { hint });

  if (!/^[^\p{Cc}\p{Cs}]+$/u.test(text)) throw refuse('that is empty or has characters that cannot be in one');
  if (ELSEWHERE.test(text)) return { elsewhere: text.replace(/[^ -~]+/g, encodeURI) }; // it goes into a header

  const isForced = text.startsWith('git::');
  const [, written = '', query = ''] = /^(?:git::|https?::)?([^?#]*)\??([^#]*)/.exec(text) ?? [];
  const whole = written.replace(/^github\.com\/[^/]+\/[^/]+\/(?!\/)/, '$&/'); // what follows the repository is a directory
  const split = whole.indexOf('//', whole.indexOf('://') + 3);
  const address = split < 0 ? whole : whole.slice(0, split);
  const directory = split < 0 ? '' : whole.slice(split).replace(/^\/+/, '');
  const subdir = posix.normalize(directory).replace(/^\.\/?$|\/$/, '');
  if (subdir.split('/').includes('..')) throw refuse('whose directory is outside the package');

  const isRelative = !isForced && /^\.{0,2}\//.test(address);
  const url = URL.parse(isRelative ? address : absolute(address), isRelative ? base.href : undefined);
  if (!url) throw refuse('that is no URL', 'relative ones begin with /, ./ or ../');
  if (url.password) throw refuse('with a password', 'set it in the configuration instead, under git');

  const parameter = (name: string) => new URLSearchParams(query).get(name) || undefined;
  if (isForced || url.protocol === 'ssh:' || GIT_HOSTS.test(address)) {
    if (!/^(?:https|ssh):$/.test(url.protocol)) throw refuse(`for git over ${url.protocol} instead of https or ssh`);
    const ref = parameter('ref');
    if (ref && !/^(?![-+^])[^\0- :?*[\\\x7f]+$/.test(ref)) throw refuse('with a git reference that cannot be one');
    if (url.protocol === 'https:') url.username = '';
    return { source: { git: url.href, ref }, subdir };
  }
  // Without HTTPS, an attacker could replace the files for all clients. Allow that only if the registry lacks it too.
  if (!['https:', base.protocol].includes(url.protocol)) throw refuse(`with ${url.protocol} instead of https`);
  const digest = parameter('checksum')?.toLowerCase();
  const checksum = digest?.replace(/^[0-9a-f]+$/, `${HASHES[digest.length]}:$&`);
  if (checksum && !/^(?:md5|sha1|sha256|sha512):[0-9a-f]+$/.test(checksum)) throw refuse('with an unknown checksum');
  // The rest stays as it is, because signed URLs must not change.
  const kept = query.replace(/(?:^|&)(?:archive|checksum)=[^&]*/g, '').replace(/^&/, '');
  const stripTop = subdir === '*' || subdir.startsWith('*/');
  return {
    source: { archive: `${url.href}${kept && `?${kept}`}`, checksum, stripTop },
    subdir: stripTop ? subdir.slice(2) : subdir,
  };
}

/** Returns the header `X-Terraform-Get`. Its bytes arrive as Latin-1, but the clients read them as UTF-8. */
export function readLocationHeader(headers: IncomingHttpHeaders): string | undefined {
  const text = headers['x-terraform-get'];
  return typeof text === 'string' ? Buffer.from(text, 'latin1').toString() : undefined;
}

/** Completes the short forms `github.com/ORG/REPOSITORY` and `git@HOST:PATH`. */
function absolute(address: string): string {
  if (GIT_HOSTS.test(address)) return `https://${address.replace(/(?:\.git)?\/?$/, '.git')}`;
  return address.replace(/^([\w.-]+@[\w.-]+):(?!\/\/)\/?/, 'ssh://$1/');
}
