import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { unlessThrown } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import { isTree, type Tree } from '../terraform/syntax/yaml.ts';
import { canonicalHostname } from './hosts.ts';
import { type Reporter, readSecret } from './named-files.ts';
import { findPlaceholder } from './placeholders.ts';
import type { Config } from './schema.ts';

/** The variables that replace a setting, by setting. */
export const SHORTCUTS: Record<string, string> = {
  'listen.port': 'PORT',
  'tls.mode': 'LARDER_TLS_MODE',
  publicUrl: 'LARDER_PUBLIC_URL',
  data: 'LARDER_DATA',
  storeId: 'LARDER_STORE_ID',
  'redis.url': 'REDIS_URL',
};

export function readShortcuts(env: NodeJS.ProcessEnv): Tree {
  const { PORT, LARDER_TLS_MODE, LARDER_PUBLIC_URL, LARDER_DATA, LARDER_STORE_ID, REDIS_URL } = env;
  return {
    ...(PORT && { listen: { port: Number(PORT) } }),
    ...(LARDER_TLS_MODE && { tls: { mode: LARDER_TLS_MODE.trim().toLowerCase() } }),
    ...(LARDER_PUBLIC_URL && { publicUrl: LARDER_PUBLIC_URL.trim() }),
    ...(LARDER_DATA && { data: LARDER_DATA }),
    ...(LARDER_STORE_ID && { storeId: LARDER_STORE_ID.trim() }),
    ...(REDIS_URL && { redis: { url: REDIS_URL.trim() } }),
  };
}

/** Leaves out the file's certificate if a variable selects a TLS mode that uses none. */
export function withoutUnusedCertificate(written: Tree, { tls: override }: Tree): Tree {
  if (!isTree(override) || override['mode'] === 'files' || !isTree(written['tls'])) return written;
  const { cert: _cert, key: _key, ...tls } = written['tls'];
  return { ...written, tls };
}

/** Returns the token in `LARDER_ADMIN_TOKEN`; empty if there is none. */
export function readAdminToken({ LARDER_ADMIN_TOKEN: written = '' }: NodeJS.ProcessEnv, reporter: Reporter): string {
  // Neither systemd's EnvironmentFile nor Docker's --env-file replaces variables.
  if (findPlaceholder(written))
    reporter.fail('holds a variable that nothing has replaced; set it to the secret itself');
  if (/^\s+$/.test(written)) reporter.fail('holds only white space; set it to the secret, or unset it');
  return readSecret('token', written, reporter);
}

/** Adds `TF_TOKEN_HOST` for each registry that has no credentials. */
export function addRegistryTokens(config: Config, env: NodeJS.ProcessEnv, warn: (message: string) => void): void {
  const commandToken = env['LARDER_TOKEN']?.trim();
  for (const [variable, written] of Object.entries(env)) {
    if (!variable.startsWith('TF_TOKEN_')) continue;
    const token = written?.trim();
    const hostname = canonicalHostname(variable.replace('TF_TOKEN_', '').replaceAll('__', '-').replaceAll('_', '.'));
    const credentials = config.upstreams.hosts[hostname]?.credentials;
    if (credentials?.token || credentials?.tokenFile || credentials?.forward) continue;
    if (!credentials) warn(`${variable} is not used: it names none of upstreams.hosts`);
    else if (!token) warn(`${variable} is not used: it is empty`);
    else if (/\p{Cc}/u.test(token)) warn(`${variable} is not used: it has several lines or a control character`);
    // Clients keep their token for the mirror in the same variables.
    else if (token === commandToken || isOwnToken(config, token))
      warn(`${variable} is not used: it may be a token of this mirror`);
    else credentials.token = token;
  }
}

function isOwnToken({ access }: Config, candidate: string): boolean {
  return access.tokens.some(({ token, tokenFile, sha256 }) => {
    if (!tokenFile) return token === candidate || sha256 === hash('sha256', candidate);
    // A file that cannot be read may hold this token.
    return unlessThrown(() => decodeText(readFileSync(tokenFile)).trim() === candidate) ?? true;
  });
}
