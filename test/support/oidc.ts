import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import Provider from 'oidc-provider';
import { inject } from 'vitest';
import { listen } from './proxy.ts';
import type { Registry } from './registry.ts';

export const AUDIENCE = 'https://larder.example.test';

/** Publishes a new key for an issuer of CI tokens. Returns what signs tokens with it. */
export async function publishIssuer(registry: Registry, issuer: string) {
  const { publicKey, privateKey } = await generateKeyPair('RS256', { extractable: true });
  const kid = crypto.randomUUID();
  const keys = { keys: [{ ...(await exportJWK(publicKey)), kid, alg: 'RS256', use: 'sig' }] };
  registry.serve(`${issuer}/.well-known/openid-configuration`, {
    issuer,
    jwks_uri: registry.serve(`${issuer}/keys`, keys),
  });
  const sign = (claims: object, alg = 'RS256', key = privateKey) =>
    new SignJWT({ iss: issuer, aud: AUDIENCE, exp: Math.floor(Date.now() / 1_000) + 3_600, ...claims })
      .setProtectedHeader({ alg, kid })
      .sign(key);
  return { issuer, keys, privateKey, sign };
}

/**
 * Starts a real OIDC provider. Its login form takes any password, and a name such as `dev` is in the group of that name.
 * @param options.name its issuer, if the test leads a hostname to its port
 * @returns the settings of `access.login` for it, without rules
 */
export async function startProvider(
  publicUrl: string | string[],
  { name = '', clientSecret = 'sso~secret', onListening = async (_port: number) => {} } = {},
) {
  const [cert, key] = ['server.pem', 'server.key'].map((name) => readFileSync(join(inject('identity'), name)));
  const server = createServer({ cert, key });
  const host = await listen(server);
  await onListening(Number(host.split(':')[1]));
  const issuer = name || `https://${host}`;
  const redirect_uris = [publicUrl].flat().map((url) => `${url}/login/callback`);
  const signing = await generateKeyPair('RS256', { extractable: true });
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'larder', client_secret: clientSecret, redirect_uris }],
    jwks: { keys: [await exportJWK(signing.privateKey)] },
    cookies: { keys: ['key of the tests'] },
    claims: { email: ['email'], groups: ['groups'] },
    ttl: { AccessToken: 60, Grant: 60, IdToken: 60, Interaction: 60, Session: 60 },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.test`, groups: ['staff', sub] }),
    }),
  });
  provider.use(async (context, next) => {
    await next();
    if (context.path === '/favicon.ico') context.status = 204;
    // Its pages load a font from the internet.
    if (typeof context.body === 'string') context.body = context.body.replace(/@import url\(.*?\);/, '');
  });
  server.on('request', provider.callback());
  const ca = join(inject('identity'), 'ca.pem');
  return { issuer, ca, clientId: 'larder', clientSecret, scopes: ['email', 'groups'] };
}
