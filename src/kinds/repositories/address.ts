import type { Config } from '../../settings/schema.ts';
import { settingsOf } from '../../upstream/git/remote.ts';

/**
 * What the path of a repository may consist of. An encoded slash is refused, because it could lead to a repository that
 * the policy forbids.
 */
export const REPOSITORY_PATH = /^(?:\/(?:[\w.~+@-]|%20)+)+\/?$/;

/** Returns `github.com/acme/net` for `https://github.com/acme/net.git`. */
export function addressOf({ host, pathname }: URL): string {
  return host + pathname.replace(/(?:\.git)?\/?$/, '');
}

/** Returns the URL at which a repository is fetched: with ssh if its host has a key, and otherwise with HTTPS. */
export function repositoryUrl(hosts: Config['git'], { host, pathname }: URL): URL {
  const { sshKey, username = 'git' } = settingsOf(hosts, { host });
  return new URL(`${sshKey ? `ssh://${username}@` : 'https://'}${host}${pathname}`);
}
