import type { IncomingMessage } from 'node:http';
import { LRUCache } from 'lru-cache';
import { type AddressRange, isInRange, parseAddressRange, parseIp } from '../address/ip.ts';
import { upTo } from '../common/remember.ts';

interface Hop {
  readonly address: string;
  readonly isTrusted: boolean;
}

/** An IPv6 address with brackets, a zone and a port is shorter. */
const LONGEST_HOP = 80;

/** Tells the IP address of a client, also behind the reverse proxies and load balancers of `trustedProxies`. */
export class ClientAddresses {
  private readonly ranges: readonly AddressRange[];
  /** Caches parsed addresses, because parsing one takes longer than sending a cached response. */
  private readonly hops = new LRUCache<string, Hop>(upTo(10_000));

  constructor(trustedProxies: readonly string[]) {
    this.ranges = trustedProxies.map(parseAddressRange);
  }

  /**
   * Returns the nearest address on the way of a request that is not a trusted proxy. Each proxy appends its peer to
   * X-Forwarded-For, so the header is read from its end: the client may have forged the entries before that address.
   */
  of({ socket, headers }: Pick<IncomingMessage, 'socket' | 'headers'>): string | undefined {
    const peer = socket.remoteAddress;
    const header = headers['x-forwarded-for'];
    if (header === undefined || !this.isTrusted(peer)) return peer;
    let address = peer;
    for (const text of `${header}`.split(',').reverse()) {
      const hop = this.read(text.trim());
      if (!hop) break;
      address = hop.address;
      if (!hop.isTrusted) break;
    }
    return address;
  }

  isTrusted(address: string | undefined): boolean {
    return this.ranges.length > 0 && address !== undefined && this.read(address)?.isTrusted === true;
  }

  /** Returns undefined for text that is no IP address, such as `unknown`. Azure's and Amazon's proxies may add a port. */
  private read(text: string): Hop | undefined {
    const known = this.hops.get(text);
    if (known || text.length > LONGEST_HOP) return known;
    const [, bare = text] = /^\[(.+)\](?::\d+)?$/.exec(text) ?? /^([^:]+):\d+$/.exec(text) ?? [];
    const ip = parseIp(bare);
    if (!ip) return undefined;
    const hop = { address: `${ip}`, isTrusted: this.ranges.some((range) => isInRange(ip, range)) };
    this.hops.set(text, hop);
    return hop;
  }
}
