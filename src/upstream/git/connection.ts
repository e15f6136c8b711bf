import { resolve } from 'node:path';
import { CONFIG_DIRECTORY } from '../../installation.ts';
import type { Config } from '../../settings/schema.ts';
import type { Network } from '../network/network.ts';
import { portOf } from '../network/proxy.ts';
import type { Upstream } from '../upstream.ts';

export type GitHost = Partial<Config['git'][string]>;

/** The URL, settings and credentials with which a repository is fetched. */
export interface Connection {
  readonly target: URL;
  readonly host: GitHost;
  readonly authorization: string | undefined;
  /** For requests that the mirror sends itself. */
  readonly upstream: Upstream;
}

/** Returns the variables that tell git how to connect. Arguments would show secrets to other users of the machine. */
export function environmentOf(
  network: Network,
  { target, host, authorization }: Connection,
  caFile: string,
  stallMs: number,
): NodeJS.ProcessEnv {
  const settings = [
    ['remote.origin.url', target.href],
    ['fetch.unpackLimit', '1'], // one file instead of one for each object
    ['http.followRedirects', 'false'],
    ['http.lowSpeedLimit', '1'], // less than a byte a second
    ['http.lowSpeedTime', `${Math.ceil(stallMs / 1_000)}`],
    ...(host.httpVersion ? [['http.version', host.httpVersion]] : []),
    ['http.proxy', spellProxy(network.proxyFor(target))],
    ['http.sslCAInfo', caFile],
    // A directory without certificates. `caFile` has those of the machine, and loading them again takes git 0.1 s or more.
    ['http.sslCAPath', resolve(CONFIG_DIRECTORY, 'git')],
    ['http.proxySSLCAInfo', caFile],
    ['http.extraHeader', `Via: ${network.via.header()}`],
    ...(authorization ? [['http.extraHeader', `Authorization: ${authorization}`]] : []),
  ];
  const variables = settings.flatMap(([key, value], index) => [
    [`GIT_CONFIG_KEY_${index}`, key],
    [`GIT_CONFIG_VALUE_${index}`, value],
  ]);
  const { sshKey, knownHosts } = host;
  return {
    ...Object.fromEntries(variables),
    GIT_CONFIG_COUNT: `${settings.length}`,
    GIT_SSH_COMMAND: [
      'ssh -F none -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=30',
      ...(sshKey ? ['-o IdentitiesOnly=yes -i "$SSH_KEY"'] : []),
      ...(knownHosts ? ['-o "UserKnownHostsFile=\\"$SSH_KNOWN_HOSTS\\""'] : []),
    ].join(' '),
    SSH_KEY: sshKey && resolve(sshKey),
    SSH_KNOWN_HOSTS: knownHosts && resolve(knownHosts),
  };
}

/** Spells the egress proxy for curl, which has other default ports and looks names up itself with `socks5:`. */
function spellProxy(proxy: URL | undefined): string {
  if (!proxy) return '';
  const login = proxy.username && `${proxy.username}:${proxy.password}@`;
  return `${proxy.protocol.replace('socks5:', 'socks5h:')}//${login}${proxy.hostname}:${portOf(proxy)}`;
}
