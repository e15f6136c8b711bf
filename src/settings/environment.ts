import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Tree } from '../terraform/yaml.ts';
import { decodeText } from '../text.ts';
import { canonicalHostname } from './normalize.ts';
import type { Config } from './schema.ts';

/** The variables that replace a setting, by setting. */
export const SHORTCUTS: Record<string, string> = {
  'listen.port': 'PORT',
  data: 'LARDER_DATA',
  storeId: 'LARDER_STORE_ID',
  'redis.url': 'REDIS_URL',
};

export function readShortcuts({ PORT, LARDER_DATA, LARDER_STORE_ID, REDIS_URL }: NodeJS.ProcessEnv): Tree {
  return {
    ...(PORT && { listen: { port: Number(PORT) } }),
    ...(LARDER_DATA && { data: LARDER_DATA }),
    ...(LARDER_STORE_ID && { storeId: LARDER_STORE_ID }),
    ...(REDIS_URL && { redis: { url: REDIS_URL } }),
  };
}

/** Adds `LARDER_ADMIN_TOKEN`, and `TF_TOKEN_HOST` for each registry that has no credentials. */
export function addTokens(config: Config, env: NodeJS.ProcessEnv, warn: (message: string) => void): void {
  const { LARDER_ADMIN_TOKEN: adminToken, LARDER_TOKEN: commandToken } = env;
  if (adminToken) config.access.tokens.push({ name: 'admin', token: adminToken, roles: ['read', 'admin'] });
  for (const [variable, token] of Object.entries(env)) {
    if (!variable.startsWith('TF_TOKEN_')) continue;
    const hostname = canonicalHostname(variable.replace('TF_TOKEN_', '').replaceAll('__', '-').replaceAll('_', '.'));
    const credentials = config.upstreams.hosts[hostname]?.credentials;
    if (credentials?.token || credentials?.tokenFile || credentials?.forward) continue;
    if (!credentials) warn(`${variable} is not used: it names none of upstreams.hosts`);
    else if (!token) warn(`${variable} is not used: it is empty`);
    // Clients keep their token for the mirror in the same variables.
    else if (token === commandToken || isOwnToken(config, token))
      warn(`${variable} is not used: it may be a token of this mirror`);
    else credentials.token = token;
  }
}

function isOwnToken({ access }: Config, candidate: string): boolean {
  return access.tokens.some(({ token, tokenFile, sha256 }) => {
    if (!tokenFile) return token === candidate || sha256 === hash('sha256', candidate);
    try {
      return decodeText(readFileSync(tokenFile)).trim() === candidate;
    } catch {
      return true; // the file may hold this token
    }
  });
}
