import { percentDecode } from '../../common/text.ts';
import type { Config } from '../../settings/schema.ts';
import { settingsOf } from '../../upstream/git/remote.ts';

const MAX_PATH_LENGTH = 200;
/** The limit for the file name of a clone or a bundle, without its extension. File systems allow 255 bytes. */
const MAX_NAME_BYTES = 240;
/**
 * A host may read these as separators or decode them once more, and so serve a repository that the policy forbids. No
 * pattern could name a star.
 */
const REFUSED = /[\p{C}/\\%;?#*]/u;

/** Whether a repository can have this path. Azure DevOps allows spaces, parentheses and letters of any script. */
export function isRepositoryPath(url: URL): boolean {
  const parts = url.pathname.replace(/\/$/, '').split('/').slice(1).map(percentDecode);
  if (parts.length === 0 || parts.some((part) => part === '' || REFUSED.test(part.normalize('NFKC')))) return false;
  const path = addressOf(url).slice(url.host.length + 1);
  const names = [cloneNameOf(path), ...path.split('/')];
  return (
    percentDecode(path).length <= MAX_PATH_LENGTH && names.every((name) => Buffer.byteLength(name) <= MAX_NAME_BYTES)
  );
}

/**
 * Returns `github.com/acme/net` for `https://github.com/acme/net.git`. All ways to encode a URL give the same address,
 * in which everything but letters, digits and `_.~+@-` of ASCII is percent-encoded.
 */
export function addressOf({ host, pathname }: URL): string {
  const path = pathname.split('/').map((part) => percentEncode(percentDecode(part)));
  return host + path.join('/').replace(/(?:\.git)?\/?$/, '');
}

/** Returns one file name for the path of an address. Letters beyond ASCII are decoded, or few of them would fit. */
export function cloneNameOf(path: string): string {
  return encodeURIComponent(path).replace(/(?:%25[89A-F][\dA-F])+/g, (twice) => percentDecode(percentDecode(twice)));
}

/** The inverse of `cloneNameOf`. */
export function pathOfClone(name: string): string {
  return percentDecode(name).replace(/\P{ASCII}+/gu, encodeURIComponent);
}

/** Returns the URL at which a repository is fetched: with ssh if its host has a key, and otherwise with HTTPS. */
export function repositoryUrl(hosts: Config['git'], { host, pathname }: URL): URL {
  const { sshKey, username = 'git' } = settingsOf(hosts, { host });
  return new URL(`${sshKey ? `ssh://${username}@` : 'https://'}${host}${pathname}`);
}

function percentEncode(part: string): string {
  const encode = (text: string): string => Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&');
  return part.replace(/[^\w.~+@-]+/g, encode);
}
