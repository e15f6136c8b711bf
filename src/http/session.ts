/**
 * Keeps a browser signed in, in all of its tabs. The token is encrypted into a cookie that scripts cannot read. The web UI
 * keeps the key in its local storage and sends it in a header, which pages of other origins can neither read nor send. So
 * the cookie alone is worth nothing: not in a cross-site request, and not to a server on another port of the same host,
 * which browsers send it to as well. The server keeps nothing, so every replica can read it.
 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { CookieOptions, Response } from 'express';
import { LarderError } from '../common/errors.ts';
import type { Client } from '../policy/identity/client.ts';
import type { Clients } from '../policy/identity/clients.ts';
import { createSecret, decrypt, encrypt } from '../policy/identity/secrets.ts';

export const LONGEST_SESSION_MS = 12 * 3_600_000;

const KEY_HEADER = 'larder-session';
/** Browsers drop a cookie of more than 4096 bytes, with its name. */
const MAX_COOKIE_BYTES = 4_000;

type Request = Pick<IncomingMessage, 'headers'>;

/** Returns the key of the session that a request claims to belong to. */
export function sessionKeyIn({ headers }: Request): string | undefined {
  return headers[KEY_HEADER]?.toString();
}

/**
 * Sets the cookie of a new session and returns its key.
 * @param expiresAt of the token, in milliseconds since the epoch
 * @throws INVALID_REQUEST
 */
export async function beginSession(res: Response, token: string, expiresAt = Infinity): Promise<string> {
  const key = createSecret();
  const maxAge = Math.min(expiresAt - Date.now(), LONGEST_SESSION_MS);
  const value = await encrypt({ token }, key, Date.now() + maxAge);
  if (value.length > MAX_COOKIE_BYTES) {
    const hint = 'sign in with one from larder create-token';
    throw new LarderError(
      'INVALID_REQUEST',
      `this token is too long for a cookie, whose limit is ${MAX_COOKIE_BYTES} bytes`,
      { hint },
    );
  }
  res.cookie(cookieName(key), value, { ...cookieOptions(res.req), maxAge });
  return key;
}

/** Removes the cookie of the request's session, if it has one. */
export function endSession(res: Response): void {
  const key = sessionKeyIn(res.req);
  if (key !== undefined) res.clearCookie(cookieName(key), cookieOptions(res.req));
}

/** Returns the owner of a session, or an anonymous client with a refusal. */
export async function identifySession(req: Request, key: string, clients: Pick<Clients, 'identify'>): Promise<Client> {
  const token = await decrypt<{ token: string }>(findCookie(req, cookieName(key)) ?? '', key)
    .then((claims) => claims.token)
    .catch(() => undefined);
  const client = await clients.identify(token);
  if (!client.isAnonymous || client.refusal) return client;
  const message = token
    ? 'this mirror no longer knows the token'
    : 'the sign-in has ended, or its cookie has not arrived';
  const refusal = new LarderError('TOKEN_REFUSED', message, { hint: 'sign in again' });
  return { ...(await clients.identify(undefined)), refusal };
}

export function findCookie({ headers }: Request, name: string): string | undefined {
  const pair = headers.cookie?.split(/; */).find((each) => each.startsWith(`${name}=`));
  return pair?.slice(name.length + 1);
}

/** Each session has its own cookie, so that mirrors on two ports of one host do not replace each other's. */
function cookieName(key: string): string {
  return `larder-session-${hash('sha256', key).slice(0, 12)}`;
}

function cookieOptions({ headers }: Request): CookieOptions {
  // Without a path, the browser takes the directory of the request. That is /admin, below whatever path a proxy adds.
  return { path: '', httpOnly: true, sameSite: 'strict', secure: !headers.origin?.startsWith('http://') };
}
