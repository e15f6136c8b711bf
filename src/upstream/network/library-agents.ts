import { type AgentOptions, type ClientRequest, Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent, type RequestOptions } from 'node:https';
import { isIPv6, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { socketLookup } from '../../common/lookup.ts';
import { Connections, watchSteps } from './connections.ts';
import type { Network } from './network.ts';
import { hostOf, portOf } from './proxy.ts';
import { loginIn } from './tunnel.ts';

type Done = (error: Error | null, socket?: Duplex) => void;

/** What Node.js calls in an agent. Its types lack these. */
interface AgentHooks {
  addRequest(request: ClientRequest, options: RequestOptions): void;
  createConnection(options: RequestOptions, done: Done): Duplex | undefined;
}

/**
 * Creates the agents for a library that sends its requests with `node:http`, to hosts that an operator has named. They
 * look names up, and follow the egress proxy and the trusted authorities, as the requests to upstreams do.
 * @param timeoutMs for connecting to the proxy, and for its response
 * @param onConnect is called for each new connection, with the name of the host or proxy that is looked up for it
 */
export function createLibraryAgents(
  network: Network,
  pool: AgentOptions,
  timeoutMs: number,
  onConnect: (name: string) => void = () => {},
): { httpAgent: HttpAgent; httpsAgent: HttpsAgent } {
  const connections = new Connections(network, { privateNetwork: true, timeoutMs });
  const httpAgent = new HttpAgent(pool);
  const httpsAgent = new HttpsAgent(pool);
  followProxy(httpAgent, 'http:', connections, onConnect);
  followProxy(httpsAgent, 'https:', connections, onConnect);
  return { httpAgent, httpsAgent };
}

function followProxy(
  agent: HttpAgent,
  protocol: string,
  connections: Connections,
  onConnect: (name: string) => void,
): void {
  const hooks = agent as unknown as AgentHooks;
  const addRequest = hooks.addRequest.bind(agent);
  const createConnection = hooks.createConnection.bind(agent);
  const connectDirectly = (options: RequestOptions, done: Done): Duplex | undefined => {
    const socket = createConnection({ ...options, lookup: socketLookup }, done);
    return socket && watchSteps(socket, 'connect');
  };
  const originOf = ({ host, port }: RequestOptions): URL =>
    new URL(`${protocol}//${isIPv6(`${host}`) ? `[${host}]` : host}:${port}`);
  /** Most proxies open tunnels to port 443 only, so they get plain HTTP requests as they are. */
  const isForwarded = (proxy: URL | undefined): proxy is URL => protocol === 'http:' && proxy?.protocol === 'http:';

  hooks.addRequest = (request, options) => {
    const origin = originOf(options);
    const proxy = connections.network.proxyFor(origin);
    if (isForwarded(proxy)) {
      request.path = origin.origin + request.path;
      const login = loginIn(proxy);
      if (login) request.setHeader('proxy-authorization', login);
    }
    addRequest(request, options);
  };
  hooks.createConnection = (options, done) => {
    const origin = originOf(options);
    const proxy = connections.network.proxyFor(origin);
    onConnect(hostOf(proxy ?? origin));
    if (isForwarded(proxy)) return connectDirectly({ ...options, host: hostOf(proxy), port: portOf(proxy) }, done);
    if (!proxy) return connectDirectly({ ...options, ...(protocol === 'https:' && connections.trust()) }, done);
    // A failure arrives as the error of a socket, as without a proxy. Libraries stop their timers only when they get one.
    const fail = (error: Error): void => {
      const ignore = (): void => {};
      const socket = Object.assign(new Socket().on('error', ignore), { _write: ignore, _writev: ignore });
      done(null, socket);
      setImmediate(() => socket.destroy(error));
    };
    connections.openForAgent(origin, options.servername).then((socket) => done(null, socket), fail);
    return undefined;
  };
}
