import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent, type RequestOptions } from 'node:https';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type ConnectionOptions, connect as connectTls, type SecureContext, type TLSSocket } from 'node:tls';
import { setFlagsFromString } from 'node:v8';
import { Agent, buildConnector, type Dispatcher, Pool, ProxyAgent } from 'undici';
import { atStep, type ConnectionStep } from '../../common/connection-errors.ts';
import { connectByName, socketLookup } from '../../common/lookup.ts';
import { remember } from '../../common/remember.ts';
import { responsiveTimeoutSignal } from '../../common/responsive-time.ts';
import { unreachable } from '../failures.ts';
import type { Certificates } from '../upstream.ts';
import { requirePublic } from './address-guard.ts';
import { dial, KEEP_ALIVE_MS } from './dial.ts';
import type { Network } from './network.ts';
import { hostOf, portOf } from './proxy.ts';
import { openTunnel } from './tunnel.ts';

/** Node.js stops at 16 KiB, which the cookies and policies of a gateway can exceed. The CLIs read megabytes. */
const MAX_HEADER_BYTES = 1024 * 1024;
/** Shorter than the 5 s after which many servers close an idle connection. */
const IDLE_MS = 4_000;

interface ConnectionsOptions {
  readonly certificates?: Partial<Certificates>;
  /** Whether hosts may have private addresses. A proxy is always allowed to. */
  readonly privateNetwork: boolean;
  /** The timeout for each step: connecting, the proxy's response, the TLS handshake. DNS has its own. */
  readonly timeoutMs: number;
}

/** Makes and keeps outgoing connections, directly or through the egress proxy, for undici and for `node:http`. */
export class Connections {
  readonly dispatcher: Dispatcher;
  private secureContext: SecureContext | undefined;
  private handshake: buildConnector.connector | undefined;
  private readonly agents = new Map<string, HttpAgent>();

  constructor(
    readonly network: Network,
    private readonly options: ConnectionsOptions,
  ) {
    this.dispatcher = new Agent({ factory: (origin) => this.createPool(new URL(origin)) });
  }

  /** Returns the TLS settings. They are created at their first use, because that takes about 50 ms. */
  trust(): { secureContext: SecureContext } {
    this.secureContext ??= this.network.trust(this.options.certificates);
    return { secureContext: this.secureContext };
  }

  /** Returns an agent of `node:http` for the origin of a URL. */
  agentFor(url: URL): HttpAgent {
    return remember(this.agents, url.origin, () => this.createAgent(url));
  }

  /** Opens a TCP connection to the host of a URL. @throws UPSTREAM_UNREACHABLE, UPSTREAM_INVALID */
  async open(url: URL): Promise<Socket> {
    const { privateNetwork, timeoutMs } = this.options;
    const proxy = this.network.proxyFor(url);
    let socket: Socket | undefined;
    let step: ConnectionStep = 'connect';
    try {
      if (!proxy) return await this.connect(url, privateNetwork);
      socket = await this.connect(proxy, true);
      if (proxy.protocol === 'https:') socket = await this.secure(proxy, socket);
      step = 'tunnel';
      await openTunnel(socket, proxy, url, timeoutMs);
      return socket;
    } catch (error) {
      socket?.destroy();
      throw unreachable(this.network, url, atStep(step, error), proxy);
    }
  }

  /** Begins TLS on a connection to the host of a URL, and verifies its certificate. */
  secure(url: URL, socket: Socket): Promise<TLSSocket> {
    const target = { protocol: 'https:', host: url.host, hostname: hostOf(url), port: url.port, httpSocket: socket };
    return new Promise((resolve, reject) => {
      this.handshake ??= buildConnector({
        ...this.trust(),
        keepAliveInitialDelay: KEEP_ALIVE_MS,
        timeout: this.options.timeoutMs,
      });
      this.handshake(target, (error, secured) =>
        error ? reject(atStep('handshake', error)) : resolve(secured as TLSSocket),
      );
    });
  }

  /** Opens a connection for an agent of `node:http`, with TLS if the URL asks for it. @throws as `open` */
  async openForAgent(url: URL, servername = ''): Promise<Duplex> {
    const raw = await this.open(url);
    if (url.protocol !== 'https:') return watchSteps(raw, 'request');
    // Node.js 26 drops a new socket that has unread bytes, even those of the handshake. A stream hides them.
    const socket = Duplex.from({ readable: raw, writable: raw });
    const options: ConnectionOptions = { socket, host: hostOf(url), servername, ...this.trust() };
    const secured = watchSteps(connectTls(options), 'handshake').once('close', () => raw.destroy());
    // An agent calls these, so that an idle connection does not keep the process running.
    return Object.assign(secured, { ref: () => raw.ref(), unref: () => raw.unref() });
  }

  async close(): Promise<void> {
    for (const agent of this.agents.values()) agent.destroy();
    await this.dispatcher.destroy();
  }

  private connect(url: URL, mayBePrivate: boolean): Promise<Socket> {
    return connectByName(hostOf(url), async (addresses) => {
      if (!mayBePrivate) await requirePublic(url, addresses);
      return dial(addresses, portOf(url), responsiveTimeoutSignal(this.options.timeoutMs));
    });
  }

  private createPool(url: URL): Dispatcher {
    // Otherwise the first request makes V8 optimize all of undici's HTTP parser, which takes 0.2 s of CPU time. It is
    // set this late because V8 rejects the cached bytecode of Node.js's own modules once a flag has changed.
    setFlagsFromString('--wasm-tiering-budget=1000000000');
    const proxy = this.network.proxyFor(url);
    // Most proxies open tunnels to port 443 only. Go sends them plain HTTP requests as they are.
    if (url.protocol === 'http:' && proxy?.protocol === 'http:')
      return new ProxyAgent({ uri: proxy.href, proxyTunnel: false, proxyTls: { lookup: socketLookup } });
    const connect: buildConnector.connector = (_options, done) => {
      this.open(url)
        .then<Socket>((socket) => (url.protocol === 'https:' ? this.secure(url, socket) : socket))
        .then(
          (socket) => done(null, socket),
          (error) => done(unreachable(this.network, url, error), null),
        );
    };
    return new Pool(url.origin, { connect, maxHeaderSize: MAX_HEADER_BYTES });
  }

  private createAgent(url: URL): HttpAgent {
    const isSecure = url.protocol === 'https:';
    const agent = new (isSecure ? HttpsAgent : HttpAgent)({ keepAlive: true, timeout: IDLE_MS });
    const createConnection = (options: RequestOptions, done: (error: Error | null, socket?: Duplex) => void): void => {
      this.openForAgent(url, options.servername).then((socket) => done(null, socket), done);
    };
    return Object.assign(agent, { createConnection });
  }
}

/** Records the current step on each error of a socket, because Node.js reports the same reset at all steps. */
export function watchSteps<S extends Duplex>(socket: S, first: ConnectionStep): S {
  let step = first;
  socket.once('connect', () => {
    step = 'encrypted' in socket ? 'handshake' : 'request';
  });
  socket.once('secureConnect', () => {
    step = 'request';
  });
  return socket.prependListener('error', (error) => atStep(step, error));
}
