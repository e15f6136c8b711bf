import type { LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { LarderError } from '../../common/errors.ts';
import { lookUpName } from '../../common/lookup.ts';
import { learnPrefixes, translate } from './nat64.ts';
import { hostOf } from './proxy.ts';
import { LOOP_HINT } from './via.ts';

/** Refuses a URL with a private address in it. Names are checked by `requirePublic`, unless a proxy looks them up. */
export function checkAddress(url: URL): void {
  const address = hostOf(url);
  if (isIP(address) && !isPublic(address)) throw refusal(url.hostname, address);
}

/** Returns the current addresses of a URL's host. @throws UPSTREAM_INVALID for a private address, unless `mayBePrivate` */
export async function lookUp(url: URL, mayBePrivate: boolean): Promise<LookupAddress[]> {
  const addresses = await lookUpName(hostOf(url));
  if (!mayBePrivate) await requirePublic(url, addresses);
  return addresses;
}

/** @throws UPSTREAM_INVALID if one of the addresses of a URL's host is private */
export async function requirePublic(url: URL, addresses: readonly LookupAddress[]): Promise<void> {
  if (addresses.some(({ family, address }) => family === 6 && address !== '::1')) await learnPrefixes();
  const hidden = addresses.find(({ address }) => !isPublic(address));
  if (hidden) throw refusal(url.hostname, hidden.address);
}

function isPublic(address: string): boolean {
  // `::/96` holds the deprecated form of IPv4 addresses, which the library takes for public ones.
  const parsed = translate(ipaddr.process(address));
  return parsed.range() === 'unicast' && !(parsed.kind() === 'ipv6' && parsed.match(ipaddr.parse('::'), 96));
}

function refusal(hostname: string, address: string): LarderError {
  return new LarderError('UPSTREAM_INVALID', `${hostname} is at the private address ${address}`, {
    hint: `set privateNetwork: true for its registry if that is meant; if the name leads to this mirror, ${LOOP_HINT}`,
  });
}
