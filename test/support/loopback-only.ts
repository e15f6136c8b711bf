/**
 * Keeps the tests' process on loopback, where all stand-ins are. Any other connection or name lookup is refused before
 * it begins. Child processes and worker threads are not covered: tests give programs a stand-in as their proxy.
 */
import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import { BlockList, isIP, Socket } from 'node:net';

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8);
LOOPBACK.addAddress('::1', 'ipv6');
// A connection to an unspecified address goes to loopback.
LOOPBACK.addAddress('0.0.0.0');
LOOPBACK.addAddress('::', 'ipv6');

/** Names that never exist (RFC 2606). Tests use them for a host that DNS does not know. */
const RESERVED_NAME = /\.(?:test|example|invalid)\.?$/i;

type Method = (...args: never[]) => unknown;

export class LoopbackGuard {
  private readonly refused = new Set<string>();

  /** Guards the sockets and lookups of this process. */
  install(): void {
    Socket.prototype.connect = this.guardConnect(Socket.prototype.connect);
    dns.lookup = this.guardLookup(dns.lookup);
    dns.promises.lookup = this.guardPromisedLookup(dns.promises.lookup);
    syncBuiltinESMExports();
  }

  /** Throws if anything was refused since the last call. Larder survives a refusal, so its test might otherwise pass. */
  requireNoneRefused(): void {
    const hosts = [...this.refused].join(', ');
    this.refused.clear();
    if (hosts)
      throw new Error(`a test has tried to reach ${hosts}; use a stand-in, such as the proxy of startRegistry`);
  }

  guardConnect<T extends Method>(connect: T): T {
    const refuse = (host?: string) => this.refuse(host);
    return function (this: Socket, ...args: never[]) {
      const error = refuse(hostOf(args));
      if (!error) return connect.apply(this, args);
      // As in a real attempt, writes wait and the error comes later, when the caller listens for it.
      Object.assign(this, { connecting: true });
      setImmediate(() => this.destroy(error));
      return this;
    } as T;
  }

  guardLookup<T extends Method>(lookup: T): T {
    const guarded = (...args: never[]) => {
      const error = this.refuseLookup(args[0]);
      return error ? process.nextTick(args[args.length - 1], error) : lookup(...args);
    };
    // `promisify` finds the names of the results in a hidden property.
    return Object.setPrototypeOf(guarded, lookup);
  }

  guardPromisedLookup<T extends Method>(lookup: T): T {
    return ((...args: never[]) => {
      const error = this.refuseLookup(args[0]);
      return error ? Promise.reject(error) : lookup(...args);
    }) as T;
  }

  /** The lookup of an IP address sends nothing. */
  private refuseLookup(name: string): Error | undefined {
    return isIP(name) ? undefined : this.refuse(name);
  }

  /** Returns the error for a host outside loopback. Without a host, Node.js uses localhost or a Unix socket. */
  private refuse(host: string | undefined): Error | undefined {
    if (!host || host.toLowerCase() === 'localhost') return undefined;
    const family = isIP(host);
    if (family && LOOPBACK.check(host, family === 6 ? 'ipv6' : 'ipv4')) return undefined;
    if (!RESERVED_NAME.test(host)) this.refused.add(host);
    const [syscall, code] = family ? ['connect', 'ENETUNREACH'] : ['getaddrinfo', 'ENOTFOUND'];
    return Object.assign(new Error(`${syscall} ${code} ${host}`), { syscall, code });
  }
}

/** Reads the arguments of `socket.connect`, which `net.connect` passes as one array. */
function hostOf(args: unknown[]): string | undefined {
  const [first, second] = Array.isArray(args[0]) ? args[0] : args;
  if (typeof first === 'object') return first?.path ? undefined : first?.host;
  return typeof second === 'string' ? second : undefined;
}

export const loopbackGuard = new LoopbackGuard();
loopbackGuard.install();
