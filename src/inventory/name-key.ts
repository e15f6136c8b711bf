import type { Subject } from '../address/pattern.ts';
import { isPublicRegistry } from '../terraform/sources.ts';

/** Returns one key for a name at both public registries. The same name at a private registry gets another key. */
export function nameKey({ kind, address }: Subject): string {
  const [hostname] = address.split('/');
  return `${kind} ${isPublicRegistry(hostname) ? '*' : hostname}/${nameOf(address)}`;
}

/** Returns an address without its hostname, in lower case. */
export function nameOf(address: string): string {
  return address.slice(address.indexOf('/') + 1).toLowerCase();
}
