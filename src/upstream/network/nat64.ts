/** On an IPv6-only network, DNS64 answers for an IPv4 host with an IPv6 address that has the IPv4 address in it. */
import ipaddr from 'ipaddr.js';
import { type AddressRange, type Ip, isInRange, parseAddressRange, parseIp } from '../../address/ip.ts';
import { unlessLate } from '../../common/async.ts';
import { lookUpName } from './lookup.ts';

const WELL_KNOWN_PREFIX = parseAddressRange('64:ff9b::/96');
const PREFIX_BITS = [96, 64, 56, 48, 40, 32];
/** This name has only these two IPv4 addresses, so its IPv6 addresses show the prefixes of a network (RFC 7050). */
const PROBE = { name: 'ipv4only.arpa', addresses: ['192.0.0.170', '192.0.0.171'] };
const PROBE_EVERY_MS = 60_000;
const PROBE_MS = 1_000;

let ownPrefixes: readonly AddressRange[] = [];
let probedAt = Number.NEGATIVE_INFINITY;
let firstProbe: Promise<unknown> | undefined;

/** Asks DNS for the NAT64 prefixes of this network, once a minute at most. Without an answer, the known ones stay. */
export async function learnPrefixes(): Promise<void> {
  if (performance.now() - probedAt > PROBE_EVERY_MS) {
    probedAt = performance.now();
    const probing = probe().catch(() => {});
    // Only the first answer is waited for: a closed network may leave the question unanswered each time.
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
