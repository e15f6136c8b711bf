/** Finds the settings that name a host, and gives all spellings of a host the same meaning. */
import { ifValid, parseHostname, withoutDefaultPort } from '../address/address.ts';
import { isTree, type Tree } from '../terraform/syntax/yaml.ts';
import { shapesAt } from './shapes.ts';

export const NO_WILDCARDS =
  'a hostname cannot have a wildcard, so this matches no host; write each host by its full name';

/** Whether the user chooses the keys of a map, and they are hostnames. */
export function hasHostKeys(path: readonly PropertyKey[]): boolean {
  if (path.join('.') === 'git') return true;
  return shapesAt(path).some(({ propertyNames }) => isTree(propertyNames) && propertyNames.format === 'hostname');
}

/** Whether a text at this path is a hostname, or the short form of `{ host: HOSTNAME }`. */
export function isHostSetting(path: readonly PropertyKey[]): boolean {
  return [...shapesAt(path), ...shapesAt([...path, 'host'])].some(({ format }) => format === 'hostname');
}

/** Returns a key of the map at a path, with any host in it spelled as requests spell it. */
export function canonicalKey(
  path: readonly PropertyKey[],
  key: string,
  map: Tree,
  warn: (message: string) => void,
): string {
  const section = path.join('.');
  if (section === 'git') return canonicalGitHost(key, map, warn);
  if (section === 'providers.namespaces') return withoutDefaultPort(key);
  return section === 'clis' || hasHostKeys(path) ? canonicalHostname(key) : key;
}

/** For ssh, 443 is not the default port, so an entry such as `ssh.github.com:443` keeps it. */
function canonicalGitHost(key: string, hosts: Tree, warn: (message: string) => void): string {
  const name = canonicalHostname(key);
  const { sshKey, token, tokenFile }: Tree = isTree(hosts[key]) ? hosts[key] : {};
  if (key.endsWith(':443') && sshKey && !token && !tokenFile) return key;
  if (name === key || !Object.hasOwn(hosts, name)) return name;
  warn(`git.${name} is set too, and HTTPS uses only that entry; keep one`);
  return key;
}

/** Returns a text that is no hostname as it is. */
export function canonicalHostname(text: string): string {
  return ifValid(() => parseHostname(text)) ?? text;
}
