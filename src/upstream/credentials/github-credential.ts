import { createPrivateKey, type KeyObject } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { SignJWT } from 'jose';
import * as z from 'zod';
import { hasCode, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import { TIMING } from '../../common/timing.ts';
import { toPem } from '../../settings/pem.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import { readCertificates } from '../network/trust.ts';
import type { Upstream } from '../upstream.ts';

export const GITHUB_HOST = 'github.com';
export const GITHUB_API = 'https://api.github.com';
/** An App's token lasts an hour. It is renewed this long before it expires, so that running fetches can finish. */
const RENEW_BEFORE_MS = 600_000;
/** After a request for a token has failed, no new one is sent for this long. */
const AGAIN_AFTER_MS = 10_000;
/** How many times a request with a new token is retried within `Timing.newTokenMs`. */
const NEW_TOKEN_RETRIES = 5;

const installationsSchema = z.array(z.object({ id: z.number() }));
const tokenSchema = z.object({ token: z.string().regex(/^[!-~]+$/), expires_at: z.iso.datetime({ offset: true }) });

type App = NonNullable<Config['github']['app']>;

/** The methods of `UpstreamClient` that are used here. That client holds this credential. */
type Api = Record<
  'call' | 'post',
  (upstream: Upstream, url: URL) => Promise<{ readonly text: string; readonly headers: IncomingHttpHeaders }>
>;

/** Times are in milliseconds since the epoch. */
interface InstallationToken {
  readonly token: string;
  readonly issuedAt: number;
  readonly renewAt: number;
  readonly expiresAt: number;
}

/**
 * The credential of the setting `github`: a token, or an App whose installation tokens are fetched and renewed here.
 * Callers decide what it may be used for.
 * @see https://docs.github.com/en/apps/creating-github-apps/authenticating-with-a-github-app
 */
export class GitHubCredential {
  private current: InstallationToken | undefined;
  private fetching: Promise<InstallationToken> | undefined;
  private failure: { readonly error: unknown; readonly at: number } | undefined;

  constructor(
    private readonly client: Api,
    readonly settings: Config['github'] = {},
    private readonly newTokenMs = TIMING.newTokenMs,
  ) {}

  get isSet(): boolean {
    return hasGitHubCredential(this.settings);
  }

  /** Returns the name of the setting that the credential comes from. */
  toString(): string {
    return this.settings.app ? 'github.app' : 'github.token';
  }

  /** Describes GitHub's API with this credential. */
  get upstream(): Upstream {
    return {
      hostname: GITHUB_HOST,
      token: () => this.token(),
      retryRefusedToken: (send, signal) => this.retryRefusedToken(send, signal),
      credentialName: `${this}`,
      loginSetting: 'github.token or github.app',
      accept: 'application/vnd.github+json',
      forwardsToken: false,
      certificates: () => readCertificates('github', this.settings),
      privateNetwork: false,
      signatures: 'verify',
    };
  }

  /** Returns undefined without a credential. @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, SEALED */
  async token(): Promise<string | undefined> {
    const { app } = this.settings;
    if (!app) return readToken(this.settings, GITHUB_HOST);
    const { current } = this;
    if (current && Date.now() < current.renewAt) return current.token;
    this.fetching ??= this.replaceToken(app).finally(() => {
      this.fetching = undefined;
    });
    try {
      return (await this.fetching).token;
    } catch (error) {
      if (current && Date.now() < current.expiresAt) return current.token;
      throw error;
    }
  }

  /**
   * Calls `send`, and calls it again if GitHub refuses the token of an App. A token that is only seconds old is retried,
   * because GitHub's servers respond with 401, 403 or 404 until they know it. An older one is replaced once after a 401.
   * @param send must read the current token each time
   * @throws what `send` throws; UPSTREAM_UNREACHABLE if the signal aborts while a new token is being retried
   */
  async retryRefusedToken<T>(send: () => Promise<T>, signal: AbortSignal, mayReplace = true): Promise<T> {
    for (let retries = 0; ; retries += 1) {
      const sentAt = Date.now();
      try {
        return await send();
      } catch (cause) {
        if (!hasCode(cause, 'UPSTREAM_REFUSED', 'NOT_FOUND') || !cause.answer || cause.answer.meaning) throw cause;
        const isNew = this.current && sentAt < this.current.issuedAt + this.newTokenMs;
        if (!isNew || retries === NEW_TOKEN_RETRIES) {
          if (!this.settings.app || !mayReplace || cause.answer.status !== 401) throw cause;
          this.current = undefined;
          return this.retryRefusedToken(send, signal, false);
        }
        await delay(this.newTokenMs / NEW_TOKEN_RETRIES, undefined, { signal }).catch(() => {
          const message = `${GITHUB_HOST} does not accept the new token of github.app yet`;
          throw new LarderError('UPSTREAM_UNREACHABLE', message, { hint: 'try again', cause });
        });
      }
    }
  }

  private async replaceToken(app: App): Promise<InstallationToken> {
    if (this.failure && performance.now() - this.failure.at < AGAIN_AFTER_MS) throw this.failure.error;
    try {
      this.current = await this.fetchToken(app);
      return this.current;
    } catch (cause) {
      if (!hasCode(cause, 'UPSTREAM_REFUSED', 'UPSTREAM_UNREACHABLE', 'UPSTREAM_INVALID', 'NOT_FOUND')) throw cause;
      const error = explainFailure(app, cause);
      this.failure = { error, at: performance.now() };
      throw error;
    }
  }

  private async fetchToken(app: App): Promise<InstallationToken> {
    const key = await readKey(app);
    const { retryRefusedToken: _, ...api } = this.upstream;
    const asApp: Upstream = {
      ...api,
      token: () => signRequest(app, key),
      credentialName: 'the key of github.app', // GitHub limits the App apart from its installations
      probeUrl: new URL(`${GITHUB_API}/app`), // the probe of a host in trouble must not create tokens
    };
    const installation = app.installation ?? (await this.findInstallation(asApp));
    const url = new URL(`${GITHUB_API}/app/installations/${installation}/access_tokens`);
    const { text, headers } = await this.client.post(asApp, url);
    const data = parseDisposable(tokenSchema, text);
    if (!data) throw new LarderError('UPSTREAM_INVALID', `${url.host} did not answer with a token`);
    const now = Date.now();
    const lifetimeMs = Date.parse(data.expires_at) - (Date.parse(`${headers['date']}`) || now); // by GitHub's clock
    const expiresAt = now + lifetimeMs;
    const renewAt = expiresAt - Math.min(RENEW_BEFORE_MS, lifetimeMs / 2);
    return { token: data.token, issuedAt: now, renewAt, expiresAt };
  }

  private async findInstallation(asApp: Upstream): Promise<number> {
    const url = new URL(`${GITHUB_API}/app/installations`);
    const installations = parseDisposable(installationsSchema, (await this.client.call(asApp, url)).text);
    if (!installations) throw new LarderError('UPSTREAM_INVALID', `${url.host} did not answer with its installations`);
    const [only, other] = installations;
    if (only && !other) return only.id;
    if (!only)
      throw new LarderError('UPSTREAM_REFUSED', 'it is not installed', { hint: 'install it in your organization' });
    const hint = `set github.app.installation to one of ${installations.map(({ id }) => id).join(', ')}`;
    throw new LarderError('UPSTREAM_REFUSED', 'it has several installations', { hint });
  }
}

export function hasGitHubCredential({ token, tokenFile, app }: Config['github']): boolean {
  return Boolean(token || tokenFile || app);
}

/** Explains why an App gets no token. Never returns NOT_FOUND, which would say that the content does not exist. */
function explainFailure({ id }: App, error: LarderError): LarderError {
  const message = `the GitHub App ${id} gets no token: ${error.message}`;
  const status = error.answer?.status;
  if (status === 401)
    return new LarderError(error.code, message, {
      hint: 'check github.app.id and its key, and the clock of this machine',
    });
  if (status === 404) return new LarderError('UPSTREAM_REFUSED', message, { hint: 'check github.app.installation' });
  return new LarderError(error.code === 'NOT_FOUND' ? 'UPSTREAM_INVALID' : error.code, message, error);
}

/** Reads the file for each token, so that a new key needs no restart. */
async function readKey({ key, keyFile = '' }: App): Promise<KeyObject> {
  const hint = 'set github.app.keyFile to the .pem file that GitHub has generated for the App';
  const unusable = (cause?: unknown): LarderError =>
    new LarderError('UPSTREAM_REFUSED', 'its key cannot be read as a private RSA key', { hint, cause });
  let privateKey: KeyObject;
  try {
    privateKey = createPrivateKey(key ?? toPem(await readFile(keyFile)));
  } catch (cause) {
    throw unusable(cause);
  }
  if (privateKey.asymmetricKeyType !== 'rsa') throw unusable();
  return privateKey;
}

/** Signs the App's JWT. GitHub allows a lifetime of ten minutes at most; the margins allow for clock skew. */
function signRequest({ id }: App, key: KeyObject): Promise<string> {
  const now = Math.floor(Date.now() / 1_000);
  return new SignJWT({ iss: id, iat: now - 60, exp: now + 300 })
    .setProtectedHeader({ alg: 'RS256', typ: 'JWT' })
    .sign(key);
}
