/** On an IPv6-only network, DNS64 resolves an IPv4 host to an IPv6 address that embeds the IPv4 address. */
import ipaddr from 'ipaddr.js';
import { type AddressRange, type Ip, isInRange, parseAddressRange, parseIp } from '../../address/ip.ts';
import { unlessLate } from '../../common/async.ts';
import { lookUpName } from '../../common/lookup.ts';

const WELL_KNOWN_PREFIX = parseAddressRange('64:ff9b::/96');
const PREFIX_BITS = [96, 64, 56, 48, 40, 32];
/** This name has only these two IPv4 addresses, so its IPv6 addresses show the prefixes of a network (RFC 7050). */
const PROBE = { name: 'ipv4only.arpa', addresses: ['192.0.0.170', '192.0.0.171'] };
const PROBE_EVERY_MS = 60_000;
const PROBE_MS = 1_000;

let ownPrefixes: readonly AddressRange[] = [];
let probedAt = Number.NEGATIVE_INFINITY;
let firstProbe: Promise<unknown> | undefined;

/** Looks up the NAT64 prefixes of this network, at most once a minute. If that fails, the known ones are kept. */
export async function learnPrefixes(): Promise<void> {
  if (performance.now() - probedAt > PROBE_EVERY_MS) {
    probedAt = performance.now();
    const probing = probe().catch(() => {});
    // Wait only for the first lookup, because in an isolated network every lookup may time out.
    firstProbe ??= unlessLate(PROBE_MS, probing);
  }
  await firstProbe;
}

async function probe(): Promise<void> {
  const answers = await lookUpName(PROBE.name, 6);
  ownPrefixes = answers.flatMap(({ address }) => prefixesIn(address));
}

/** Returns the IPv4 address that a NAT64 gateway would connect to; any other address as it is. */
export function translate(ip: Ip): Ip {
  const prefix = [...ownPrefixes, WELL_KNOWN_PREFIX].find((range) => isInRange(ip, range));
  return prefix ? embeddedIn(ip, prefix[1]) : ip;
}

function prefixesIn(address: string): AddressRange[] {
  const ip = parseIp(address);
  if (ip?.kind() !== 'ipv6') return [];
  const bits = PREFIX_BITS.find((length) => PROBE.addresses.includes(`${embeddedIn(ip, length)}`));
  return bits ? [[ip, bits]] : [];
}

/** The IPv4 address follows the prefix, and skips the ninth byte (RFC 6052, 2.2). */
function embeddedIn(ip: Ip, prefixBits: number): Ip {
  const rest = ip.toByteArray().filter((_, index) => index >= prefixBits / 8 && index !== 8);
  return ipaddr.fromByteArray(rest.slice(0, 4));
}
