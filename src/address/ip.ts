import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { LarderError } from '../common/errors.ts';

export type Ip = ipaddr.IPv4 | ipaddr.IPv6;
/** A network and the length of its prefix in bits. */
export type AddressRange = readonly [Ip, number];

/** The length of `::ffff:`, behind which a socket that speaks both versions of IP shows an IPv4 address. */
const MAPPED_BITS = 96;

/** Reads an IP address, and `::ffff:10.0.0.1` as 10.0.0.1. Returns undefined for other texts. */
export function parseIp(text: string): Ip | undefined {
  const withoutZone = text.replace(/%.*/, '');
  return isIP(text) && ipaddr.isValid(withoutZone) ? ipaddr.process(withoutZone) : undefined;
}

/** Reads an IP address, or a range in CIDR notation. @throws INVALID_ADDRESS */
export function parseAddressRange(text: string): AddressRange {
  const [, address = '', length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text.trim()) ?? [];
  const network = parseIp(address);
  const longest = network?.kind() === 'ipv4' ? 32 : 128;
  const isMapped = network?.kind() === 'ipv4' && address.includes(':');
  const bits = length === undefined ? longest : Number(length) - (isMapped ? MAPPED_BITS : 0);
  if (network && bits >= 0 && bits <= longest) return [network, bits];
  throw new LarderError('INVALID_ADDRESS', 'write an IP address or a range, such as 10.0.0.7, 10.0.0.0/8 or fd00::/8');
}

export function isInRange(ip: Ip, [network, bits]: AddressRange): boolean {
  return ip.kind() === network.kind() && ip.match(network, bits);
}
