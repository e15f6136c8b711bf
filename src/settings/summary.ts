/** Says what a mirror runs with, for its start and for `serve --check`. It shows no secret. */

import { isIPv6 } from 'node:net';
import { resolve } from 'node:path';
import { parseRedisUrl } from '../address/redis-url.ts';
import { SHORTCUTS } from './environment.ts';
import type { Config } from './schema.ts';

const TLS = {
  selfsigned: 'HTTPS with a certificate from its own CA',
  files: 'HTTPS with your certificate',
  off: 'plain HTTP',
};

/**
 * Returns aligned lines: the address, who may read, the store, its limit, Redis, and the variables that override the file.
 * @param unseen the settings whose values are made up
 */
export function summarize(config: Config, env: NodeJS.ProcessEnv, unseen: readonly string[] = []): string[] {
  const { s3, limits, redis } = config;
  const overrides = Object.entries(SHORTCUTS).filter(([, variable]) => env[variable]);
  const unknown = unseen.filter((setting) => !overrides.some(([overridden]) => overridden === setting));
  const row = (label: string, settings: readonly string[], text: string): string =>
    `  ${label.padEnd(11)}${settings.some((setting) => unknown.includes(setting)) ? 'not checked' : text}`;
  const variables = overrides.map(([setting, variable]) => `${variable} overrides ${setting}`);
  if (env['LARDER_ADMIN_TOKEN']) variables.push('LARDER_ADMIN_TOKEN adds an admin token');
  const store = s3.bucket ? `s3://${s3.bucket}/${s3.prefix}` : resolve(config.data);
  return [
    row('Address', ['listen.host', 'listen.port', 'tls.mode'], describeAddress(config)),
    row('Readers', ['access.anonymous'], describeReaders(config)),
    row('Store', ['data', 's3.bucket', 's3.prefix'], store),
    row(
      'Limit',
      ['limits.disk'],
      limits.disk === null ? 'none; set limits.disk to limit the cache' : formatSize(limits.disk),
    ),
    row('Redis', ['redis.url'], describeRedis(redis) ?? 'not used'),
    ...(config.sealed ? [row('Sealed', ['sealed'], 'yes, so no upstream is contacted')] : []),
    ...(variables.length > 0 ? [row('Variables', [], variables.join(', '))] : []),
  ];
}

/** Names the Redis servers without their login. Returns undefined when Redis is not used. */
export function describeRedis({ url }: Config['redis']): string | undefined {
  const parsed = url ? parseRedisUrl(url) : undefined;
  if (!parsed) return undefined;
  const kind = { server: '', sentinel: `${parsed.master} through the Sentinels `, cluster: 'the cluster at ' };
  return kind[parsed.topology] + parsed.nodes.map(formatAddress).join(', ') + (parsed.hasTls ? ', with TLS' : '');
}

function describeAddress({ listen, tls }: Config): string {
  const reach = ['0.0.0.0', '::', ''].includes(listen.host) ? ' (all interfaces)' : '';
  return `${formatAddress(listen)}${reach}, ${TLS[tls.mode]}`;
}

function describeReaders({ access }: Config): string {
  return access.anonymous === 'none'
    ? 'only clients with a token'
    : 'anyone who can reach this address; set access.anonymous: none to require a token';
}

function formatAddress({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** Uses the unit in which the number is whole, which is most likely the unit in the file. */
function formatSize(bytes: number): string {
  const units = { TiB: 2 ** 40, TB: 1e12, GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6 };
  const [name, factor] = Object.entries(units).find(([, factor]) => bytes % factor === 0) ?? ['bytes', 1];
  return `${bytes / factor} ${name}`;
}
