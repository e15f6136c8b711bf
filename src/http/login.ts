/**
 * The mirror as an OAuth server for `tofu login`, `terraform login`, `larder login` and its web UI: an authorization code with
 * PKCE. People prove who they are at the company's OIDC provider.
 * @see https://opentofu.org/docs/internals/login-protocol/
 */
import { hash } from 'node:crypto';
import express, { type CookieOptions, type Request, Router } from 'express';
import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { IssuedTokens } from '../policy/identity/issued-tokens.ts';
import { attemptSchema, type SignIn } from '../policy/identity/sign-in.ts';
import { parse } from './route.ts';
import { findCookie, LONGEST_SESSION_MS } from './session.ts';

const ATTEMPT_MS = 600_000;
const LOOPBACK = /^http:\/\/(?:localhost|127\.0\.0\.1|\[::1\])(?::\d+)?\/[\w./-]*$/;

const authorization = z.object({
  /** OpenTofu or Terraform, `larder login`, or the web UI. */
  client_id: z.enum(['cli', 'command', 'application']),
  response_type: z.literal('code'),
  redirect_uri: z.string().max(500),
  state: z.string().min(1).max(500),
  code_challenge: z.string().regex(/^[\w-]{43}$/),
  code_challenge_method: z.literal('S256'),
});
type Authorization = z.infer<typeof authorization>;

/** The state of a sign-in. It is kept in the browser, so that any replica can handle the callback. */
const cookie = z.object({ request: authorization, attempt: attemptSchema });

const exchange = z.object({
  grant_type: z.literal('authorization_code'),
  code: z.string(),
  code_verifier: z.string(),
  redirect_uri: z.string(),
});

/** Serves what is below `/login`. */
export function login(signIn: SignIn, tokens: IssuedTokens, publicUrl: string): Router {
  const router = Router();
  const { protocol, pathname: path } = new URL(`${publicUrl}/login/callback`);
  const cookieOptions: CookieOptions = { httpOnly: true, secure: protocol === 'https:', sameSite: 'lax', path };
  const checkTarget = ({ client_id: client, redirect_uri: target }: Authorization): void => {
    const isLocal = client !== 'application';
    if (isLocal ? LOOPBACK.test(target) && URL.canParse(target) : target === `${publicUrl}/`) return;
    const right = isLocal ? 'a loopback address, such as http://localhost:10000/login' : `${publicUrl}/`;
    throw new LarderError('INVALID_REQUEST', `redirect_uri has to be ${right}`);
  };

  router.use((_req, res, next) => {
    res.set({ 'Cache-Control': 'no-store', 'Referrer-Policy': 'no-referrer' });
    next();
  });

  router.get('/authorize', async (req, res) => {
    const request = parse('query', authorization, req.query);
    checkTarget(request);
    const { url, attempt } = await signIn.begin();
    const value = Buffer.from(JSON.stringify({ request, attempt })).toString('base64url');
    res.cookie(cookieName(attempt.state), value, { ...cookieOptions, maxAge: ATTEMPT_MS }).redirect(303, url.href);
  });

  router.get('/callback', async (req, res) => {
    const { request, attempt } = readCookie(req);
    checkTarget(request);
    const grant = await signIn.finish(req.url.replace(/^[^?]*\??/, ''), attempt);
    if (request.client_id === 'cli' && !grant.roles.includes('read'))
      throw new LarderError('FORBIDDEN', `no rule gives ${grant.name} the role read`);
    const { lifetime } = signIn.config;
    const proof = proofOf(request.code_challenge, request.redirect_uri);
    // A CLI keeps its token in a plain file under a registry's name, so that token only reads.
    const code = await (request.client_id === 'cli'
      ? tokens.createCode({ ...grant, roles: ['read'] }, proof, lifetime)
      : tokens.createCode({ ...grant, isSession: true }, proof, Math.min(lifetime, LONGEST_SESSION_MS)));
    res.clearCookie(cookieName(attempt.state), cookieOptions);
    const answer = new URLSearchParams({ code, state: request.state, iss: publicUrl }); // RFC 9207
    res.redirect(303, `${request.redirect_uri}?${answer}`);
  });

  router.post('/token', express.urlencoded({ limit: '8kb' }), async (req, res) => {
    const { code, code_verifier: verifier, redirect_uri: target } = parse('form', exchange, req.body);
    const issued = await tokens.redeemCode(code, proofOf(hash('sha256', verifier, 'base64url'), target));
    req.app.locals.audit.recordToken('signed in', req, issued.name);
    const seconds = Math.floor((Date.parse(issued.expiresAt) - Date.now()) / 1_000);
    res.json({ access_token: issued.token, token_type: 'bearer', expires_in: seconds });
  });

  return router;
}

function proofOf(challenge: string, target: string): string {
  return `${challenge} ${target}`;
}

/** Each attempt has its own cookie, so that several can be under way. */
function cookieName(state: unknown): string {
  return `larder-login-${state}`;
}

/** @throws INVALID_REQUEST */
function readCookie(req: Request): z.infer<typeof cookie> {
  const value = findCookie(req, cookieName(req.query['state']));
  const found = parseDisposable(cookie, value && `${Buffer.from(value, 'base64url')}`);
  if (found) return found;
  throw new LarderError('INVALID_REQUEST', 'this sign-in has expired, or was begun in another browser', {
    hint: 'begin again',
  });
}
