import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, type SecureContextOptions } from 'node:tls';
import { createClient, createCluster, type RedisClientOptions, type RedisClientType } from '@keyv/redis';
import { parseRedisUrl, type RedisNode, type RedisUrl } from '../address/redis-url.ts';
import { atStep, describeConnectionError } from '../common/connection-errors.ts';
import { getAddresses, hasKnownAddress, socketLookup } from '../common/lookup.ts';
import { withinResponsive } from '../common/responsive-time.ts';
import { decodeText } from '../common/text.ts';
import { toPem } from '../settings/pem.ts';
import type { Config } from '../settings/schema.ts';

export type RedisSettings = Config['redis'] & {
  /** The TLS settings for all outgoing connections. `redis.ca` replaces the CAs in them. */
  readonly tlsOptions?: () => SecureContextOptions;
};
type Login = Config['redis']['sentinel'];
/** The socket options that differ between servers. */
type Target = RedisNode &
  Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> & { connectTimeout?: number; socketTimeout?: number };

/** Larder polls the Sentinels, because a master that is cut off from them does not know that it was replaced. */
const ASK_SENTINELS_EVERY_MS = 5_000;
/** The deadline for all steps of `connect` together. */
export const CONNECT_MS = 10_000;
const PING_EVERY_MS = 1_000;
const SILENCE_MS = 3_000;
/** Closes the sockets of a failed attempt. It is long, because a socket's timeout also runs while Larder is too busy to ping. */
const ABANDONED_MS = 60_000;

/** Waits until one of the URL's servers has an address, so that slow DNS does not use up the timeouts of `connect`. */
export async function lookUpServers(settings: RedisSettings): Promise<void> {
  const lookups = readUrl(settings).nodes.map(({ host }) => getAddresses(host));
  await Promise.any(lookups).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
}

/**
 * Connects to a single server, to the master that the Sentinels report, or to a cluster. It does not reconnect. The
 * caller connects again instead, which rereads the password and CA files and finds the current servers.
 * @param life aborted with the reason when the connection fails. Abort it yourself to close the connection
 */
export async function connect(settings: RedisSettings, life: AbortController): Promise<RedisClientType> {
  const url = readUrl(settings);
  const options = await readOptions(url, { ...url, passwordFile: settings.passwordFile }, settings);
  if (url.topology === 'cluster') return connectToCluster(url, options, life);
  const master = url.topology === 'sentinel' && (await followMaster(url, settings, life));
  const target = master ? reportedTarget(master, url) : withServerName(url.nodes[0]);
  const client = await connectToNode(target, { ...options, database: url.database }, life);
  requireResponses(() => [client], life);
  return client;
}

function readUrl(settings: RedisSettings): RedisUrl {
  const url = parseRedisUrl(settings.url ?? '');
  if (!url) throw new TypeError('redis.url cannot be read');
  return url;
}

/**
 * Pings each server, and aborts `life` when one does not respond. The socket's idle timeout misses a connection that a
 * firewall has dropped, because each write resets it.
 */
function requireResponses(
  listClients: () => { readonly isReady: boolean; ping(): Promise<unknown> }[],
  life: AbortController,
): void {
  const timer = setInterval(() => {
    for (const client of listClients()) {
      if (client.isReady) withinResponsive(SILENCE_MS, client.ping(), silent).catch((error) => life.abort(error));
    }
  }, PING_EVERY_MS);
  atEnd(life, () => clearInterval(timer));
}

function silent(): Error {
  return new Error(`no answer within ${SILENCE_MS / 1_000} s`);
}

async function connectToNode(
  target: Target,
  options: RedisClientOptions,
  life: AbortController,
): Promise<RedisClientType> {
  const client = createClient({ ...options, socket: { ...options.socket, ...target } });
  let isConnected = false;
  client.on('error', (error) => life.abort(isConnected ? error : atStep('connect', error)));
  const connecting = client.connect().then(() => {
    isConnected = true;
    atEnd(life, () => client.isOpen && client.destroy());
  });
  await withinResponsive(SILENCE_MS + (target.connectTimeout ?? 0), connecting, silent);
  return client as RedisClientType;
}

async function connectToCluster(
  url: RedisUrl,
  options: RedisClientOptions,
  life: AbortController,
): Promise<RedisClientType> {
  const cluster = createCluster({
    rootNodes: url.nodes.map((node) => ({ socket: forOneQuery(node) })),
    defaults: options,
    nodeAddressMap: (address) => {
      const colon = address.lastIndexOf(':');
      return reportedTarget({ host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }, url);
    },
  });
  let reason: unknown;
  cluster.on('error', (error) => {
    reason = error; // the next node may still respond
  });
  cluster.on('node-error', (error) => life.abort(error));
  requireResponses(() => cluster.masters.flatMap(({ client }) => client ?? []), life);
  try {
    await cluster.connect();
  } catch (error) {
    throw reason ?? error;
  } finally {
    atEnd(life, () => cluster.close().catch(() => {}));
  }
  // Fail now, because the client would never look for the missing slots again.
  if (cluster.slots.findIndex((slot) => !slot) >= 0) throw new Error('the cluster does not cover all slots');
  return cluster as unknown as RedisClientType; // commands with a single key work the same on a cluster
}

/**
 * Returns the current master, and aborts `life` when the Sentinels report a different master. This avoids the library's
 * Sentinel client, which queues commands without limit during a failover and prints errors outside Larder's log.
 */
async function followMaster(url: RedisUrl, settings: RedisSettings, life: AbortController): Promise<RedisNode> {
  const master = await getMaster(url, settings);
  const timer = setInterval(async () => {
    const now = await getMaster(url, settings).catch(() => master);
    if (!isSameNode(now, master)) life.abort(new Error(`the master is now ${now.host}:${now.port}`));
  }, ASK_SENTINELS_EVERY_MS);
  atEnd(life, () => clearInterval(timer));
  return master;
}

/** Returns the master that most Sentinels report. */
async function getMaster(url: RedisUrl, settings: RedisSettings): Promise<RedisNode> {
  const options = await readOptions(url, settings.sentinel, settings);
  const problems: string[] = [];
  const named: RedisNode[] = [];
  const ask = async (node: RedisNode): Promise<void> => {
    const life = new AbortController();
    try {
      const sentinel = await connectToNode(forOneQuery(node), options, life);
      const address = await sentinel.sendCommand<[string, string] | null>([
        'SENTINEL',
        'GET-MASTER-ADDR-BY-NAME',
        url.master,
      ]);
      if (!address) throw new Error(`it knows no master ${url.master}`);
      named.push({ host: address[0], port: Number(address[1]) });
    } catch (error) {
      problems.push(`Sentinel ${node.host}:${node.port}: ${reasonOf(error)}`);
    } finally {
      life.abort();
    }
  };
  await Promise.all(url.nodes.map(ask));
  const votes = (node: RedisNode): number => named.filter((other) => isSameNode(node, other)).length;
  const [master] = [...named].sort((a, b) => votes(b) - votes(a));
  if (!master) throw new Error(problems.join('; '));
  return master;
}

/** Describes why a connection failed, with the server's address if Node.js provides it. */
export function reasonOf(error: unknown): string {
  const { message, address, port } = error as Error & { address?: string; port?: number };
  const description = describeConnectionError(error);
  return description ? `${description}${address ? ` at ${address}:${port}` : ''}` : message;
}

async function readOptions({ hasTls }: RedisUrl, login: Login, settings: RedisSettings): Promise<RedisClientOptions> {
  const password = login.passwordFile ? decodeText(await readFile(login.passwordFile)).trim() : login.password;
  const socket = {
    connectTimeout: 1_000,
    socketTimeout: ABANDONED_MS,
    reconnectStrategy: false,
    lookup: socketLookup,
  } as const;
  const ca = hasTls && settings.ca && toPem(await readFile(settings.ca));
  return {
    ...(login.username && { username: login.username }),
    ...(password && { password }),
    disableOfflineQueue: true,
    socket: hasTls ? { ...socket, tls: true, ...settings.tlsOptions?.(), ...(ca && { ca }) } : socket,
  };
}

/** Returns how to connect to a server that is only asked for the other servers. If it is silent, another one may respond. */
function forOneQuery(node: RedisNode): Target {
  return { ...withServerName(node), socketTimeout: SILENCE_MS };
}

/** Adds the TLS server name (SNI). Node.js does not send it by default, and hosted Redis services route by it. */
function withServerName({ host, port }: RedisNode): Target {
  return isIP(host) ? { host, port } : { host, port, servername: host };
}

/**
 * Returns how to connect to a server that the cluster or the Sentinels have reported. Hosted services report IP
 * addresses, but have certificates only for their hostnames, so a hostname of the URL is accepted too.
 */
function reportedTarget(node: RedisNode, url: RedisUrl): Target {
  // The library's timeout includes the first lookup of a name.
  if (!hasKnownAddress(node.host)) return { ...withServerName(node), connectTimeout: CONNECT_MS };
  const names = url.nodes.map(({ host }) => host).filter((host) => !isIP(host));
  const [servername] = names;
  if (!isIP(node.host) || !servername) return withServerName(node);
  return {
    ...node,
    servername,
    checkServerIdentity: (_name, certificate) => {
      const errors = [node.host, ...names].map((name) => checkServerIdentity(name, certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
  };
}

function isSameNode(a: RedisNode, b: RedisNode): boolean {
  return a.host === b.host && a.port === b.port;
}

function atEnd({ signal }: AbortController, release: () => unknown): void {
  // Release on the next tick of the event loop, because a client that reports an error is still handling it.
  if (signal.aborted) release();
  else signal.addEventListener('abort', () => setImmediate(release));
}
