import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { SecureContextOptions } from 'node:tls';
import { createClient, createCluster, type RedisClientOptions, type RedisClientType } from '@keyv/redis';
import { parseRedisUrl, type RedisNode, type RedisUrl } from '../address/redis-url.ts';
import { atStep, describeConnectionError } from '../common/connection-errors.ts';
import { decodeText } from '../common/text.ts';
import { toPem } from '../settings/pem.ts';
import type { Config } from '../settings/schema.ts';

export type RedisSettings = Config['redis'] & {
  /** The TLS settings for all outgoing connections. `redis.ca` replaces the CAs in them. */
  readonly tlsOptions?: () => SecureContextOptions;
};
type Login = Config['redis']['sentinel'];

/** Larder polls the Sentinels, because a master that is cut off from them does not know that it was replaced. */
const ASK_SENTINELS_EVERY_MS = 5_000;

/**
 * Connects to a single server, to the master that the Sentinels report, or to a cluster. It does not reconnect. The
 * caller connects again instead, which rereads the password and CA files and finds the current servers.
 * @param life aborted with the reason when the connection fails. Abort it yourself to close the connection
 */
export async function connect(settings: RedisSettings, life: AbortController): Promise<RedisClientType> {
  const url = parseRedisUrl(settings.url ?? '');
  if (!url) throw new TypeError('redis.url cannot be read');
  const options = await readOptions(url, { ...url, passwordFile: settings.passwordFile }, settings);
  if (url.topology === 'cluster') return connectToCluster(url, options, life);
  const node = url.topology === 'sentinel' ? await followMaster(url, settings, life) : url.nodes[0];
  return connectToNode(node, { ...options, database: url.database }, life);
}

async function connectToNode(
  node: RedisNode,
  options: RedisClientOptions,
  life: AbortController,
): Promise<RedisClientType> {
  const client = createClient({ ...options, socket: { ...options.socket, ...withServerName(node) } });
  let isConnected = false;
  client.on('error', (error) => life.abort(isConnected ? error : atStep('connect', error)));
  await client.connect();
  isConnected = true;
  atEnd(life, () => client.isOpen && client.destroy());
  return client as RedisClientType;
}

async function connectToCluster(
  url: RedisUrl,
  options: RedisClientOptions,
  life: AbortController,
): Promise<RedisClientType> {
  const cluster = createCluster({
    rootNodes: url.nodes.map((node) => ({ socket: withServerName(node) })),
    defaults: options,
    nodeAddressMap: (address) => {
      const colon = address.lastIndexOf(':');
      return withServerName({ host: address.slice(0, colon), port: Number(address.slice(colon + 1)) });
    },
  });
  let reason: unknown;
  cluster.on('error', (error) => {
    reason = error; // the next node may still respond
  });
  cluster.on('node-error', (error) => life.abort(error));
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
      const sentinel = await connectToNode(node, options, life);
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
  const socket = { connectTimeout: 1_000, socketTimeout: 3_000, reconnectStrategy: false } as const;
  const ca = hasTls && settings.ca && toPem(await readFile(settings.ca));
  return {
    ...(login.username && { username: login.username }),
    ...(password && { password }),
    disableOfflineQueue: true,
    pingInterval: 1_000,
    socket: hasTls ? { ...socket, tls: true, ...settings.tlsOptions?.(), ...(ca && { ca }) } : socket,
  };
}

/** Adds the TLS server name (SNI). Node.js does not send it by default, and hosted Redis services route by it. */
function withServerName({ host, port }: RedisNode): RedisNode & { servername?: string } {
  return isIP(host) ? { host, port } : { host, port, servername: host };
}

function isSameNode(a: RedisNode, b: RedisNode): boolean {
  return a.host === b.host && a.port === b.port;
}

function atEnd({ signal }: AbortController, release: () => unknown): void {
  // Release on the next tick of the event loop, because a client that reports an error is still handling it.
  if (signal.aborted) release();
  else signal.addEventListener('abort', () => setImmediate(release));
}
