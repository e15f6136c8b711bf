export interface RedisNode {
  readonly host: string;
  readonly port: number;
}

export interface RedisUrl {
  readonly topology: 'server' | 'sentinel' | 'cluster';
  readonly hasTls: boolean;
  /** The server, the Sentinels, or some nodes of the cluster. */
  readonly nodes: readonly [RedisNode, ...RedisNode[]];
  /** These three are empty when the URL has none. */
  readonly username: string;
  readonly password: string;
  readonly master: string;
  readonly database: number;
}

const PARTS = /^redis(s?)(?:\+(sentinel|cluster))?:\/\/([^/?#]*@)?([^/?#]+)([^?#]*)/i;
const PATHS = {
  server: /^\/?(?<database>\d*)$/,
  sentinel: /^\/(?<master>[^/]+)\/?(?<database>\d*)$/,
  cluster: /^\/?0?$/,
};

/** Reads `redis[s][+sentinel|+cluster]://[USER:PASSWORD@]HOSTS[/MASTER][/DATABASE]`. Returns undefined for other texts. */
export function parseRedisUrl(text: string): RedisUrl | undefined {
  const [, tls, kind = 'server', login = '', hosts = '', path = ''] = PARTS.exec(text.trim()) ?? [];
  const topology = kind.toLowerCase() as RedisUrl['topology'];
  const names = PATHS[topology].exec(path);
  try {
    const [first, ...others] = hosts
      .split(',')
      .map((host) => parseNode(host, topology === 'sentinel' ? 26_379 : 6_379));
    if (!names || !first || (topology === 'server' && others.length > 0)) return undefined;
    const { username, password } = new URL(`redis://${login}host`);
    return {
      topology,
      hasTls: Boolean(tls),
      nodes: [first, ...others],
      username: decodeURIComponent(username),
      password: decodeURIComponent(password),
      master: decodeURIComponent(names.groups?.['master'] ?? ''),
      database: Number(names.groups?.['database'] ?? 0),
    };
  } catch {
    return undefined;
  }
}

function parseNode(text: string, defaultPort: number): RedisNode {
  const { hostname, port } = new URL(`redis://${text}`);
  if (!hostname) throw new TypeError('the host is missing');
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || defaultPort) };
}
