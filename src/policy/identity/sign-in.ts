import { LRUCache } from 'lru-cache';
import type * as oidc from 'openid-client';
import { fetch } from 'undici';
import * as z from 'zod';
import { atStep } from '../../common/connection-errors.ts';
import { LarderError } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import { responsiveTimeoutSignal } from '../../common/responsive-time.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import { unreachable } from '../../upstream/failures.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { parseObject } from '../../upstream/json.ts';
import { namedHost } from '../../upstream/named-host.ts';
import { cleanName, explainOverflow, grantFor, listAbsent } from './claims.ts';
import { type ClientAuthentication, isClientRefused, listAuthentications } from './client-authentication.ts';
import type { PersonalGrant } from './issued-tokens.ts';

const TIMEOUT_S = 10;
const DISCOVERY_MS = 300_000;
/** The errors of an authorization endpoint that every person would get (RFC 6749, 4.1.2.1). */
const REFUSALS = ['invalid_scope', 'unauthorized_client', 'unsupported_response_type'];

/** The values that tie the provider's response to the browser that began the sign-in. */
export const attemptSchema = z.object({ state: z.string(), nonce: z.string(), verifier: z.string() });
type Attempt = z.infer<typeof attemptSchema>;

/** Signs people in at the company's OIDC provider. It is no upstream, so this also works while the mirror is sealed. */
export class SignIn {
  private readonly discovered = new LRUCache<string, oidc.ServerMetadata>({
    max: 1,
    ttl: DISCOVERY_MS,
    fetchMethod: () => this.discover(),
  });
  /** The name of the client authentication that the provider has accepted last. */
  private accepted: string | undefined;

  /** @param callback where the provider sends people back */
  constructor(
    readonly config: NonNullable<Config['access']['login']>,
    readonly callback: string,
    private readonly client: UpstreamClient,
    private readonly logger: Logger,
  ) {}

  /** Returns where to send the browser. @throws UPSTREAM_UNREACHABLE, UPSTREAM_INVALID */
  async begin(): Promise<{ url: URL; attempt: Attempt }> {
    const { buildAuthorizationUrl, calculatePKCECodeChallenge, ...library } = await import('openid-client');
    const [state, nonce, verifier] = [library.randomState(), library.randomNonce(), library.randomPKCECodeVerifier()];
    const url = buildAuthorizationUrl(await this.connect(), {
      redirect_uri: this.callback,
      scope: [...new Set(['openid', ...this.config.scopes])].join(' '),
      state,
      nonce,
      code_challenge: await calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    });
    return { url, attempt: { state, nonce, verifier } };
  }

  /**
   * Returns what the person may do.
   * @param query the query string of the browser's request to the callback URL
   * @throws FORBIDDEN, UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID
   */
  async finish(query: string, { state, nonce, verifier }: Attempt): Promise<PersonalGrant> {
    const { authorizationCodeGrant, fetchUserInfo } = await import('openid-client');
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier };
    const answer = new URL(`?${query}`, this.callback);
    const tokens = await this.asClient((provider) => authorizationCodeGrant(provider, answer, checks)).catch(this.fail);
    const provider = await this.connect();
    const signed = tokens.claims() as oidc.IDToken; // which `expectedNonce` requires
    // Some providers list groups only in UserInfo. Rules only add rights, so a failed request cannot grant too much.
    const asking = async (): Promise<object> =>
      fetchUserInfo(provider, tokens.access_token, signed.sub).catch(this.fail);
    const asked = provider.serverMetadata().userinfo_endpoint ? await asking().catch((error: Error) => error) : {};
    if (asked instanceof Error) this.logger.warn('only the claims of the ID token are used', { error: asked });

    const claims: Record<string, unknown> = { ...(asked instanceof Error ? {} : asked), ...signed };
    if (`${claims['email_verified']}` === 'false') delete claims['email'];
    const name = cleanName(`${claims['email'] ?? claims['preferred_username'] ?? signed.sub}`);
    const grant = grantFor(this.config.rules, claims, name);
    const overflow = explainOverflow(this.config.rules, claims);
    if (grant && overflow) this.logger.warn(`rules on groups do not count for ${name}: ${overflow}`);
    if (grant) return { ...grant, person: signed.sub };
    if (overflow) throw new LarderError('FORBIDDEN', `no rule admits ${name}`, { hint: overflow });
    if (asked instanceof Error) throw asked;
    const absent = listAbsent(this.config.rules, claims);
    const hint =
      absent.length > 0
        ? `the provider has sent no claim ${absent.join(', ')}, so an operator should check access.login.scopes`
        : 'an operator can add one to access.login.rules';
    throw new LarderError('FORBIDDEN', `no rule admits ${name}`, { hint });
  }

  /**
   * Offers the provider a made-up code, to learn whether it accepts the client. Some providers look at the code first, so
   * the credentials were checked only if a request without them gets a different response.
   * @returns the client authentication that is accepted; undefined when the provider does not tell
   * @throws UPSTREAM_REFUSED, UPSTREAM_UNREACHABLE, UPSTREAM_INVALID
   */
  async checkClient(): Promise<string | undefined> {
    const { genericGrantRequest, randomPKCECodeVerifier: random } = await import('openid-client');
    const parameters = { code: random(), code_verifier: random(), redirect_uri: this.callback };
    const offer = (provider: oidc.Configuration): Promise<string | undefined> =>
      genericGrantRequest(provider, 'authorization_code', parameters).then(
        () => undefined,
        (error) => (error.error && !isClientRefused(error) ? error.error : Promise.reject(error)),
      );
    const answer = await this.asClient(offer).catch(this.fail);
    const { clientId, clientSecret, clientSecretFile } = this.config;
    const stranger = await this.connect(undefined, clientSecret || clientSecretFile ? clientId : 'larder-doctor');
    const isChecked = await offer(stranger).then((other) => other !== answer, isClientRefused);
    return isChecked && answer === 'invalid_grant' ? this.accepted : undefined;
  }

  /**
   * Begins a sign-in that may show no page (`prompt=none`), to learn whether the provider knows the redirect URI.
   * @returns whether it sends the browser back; false when it responds with a page of its own
   * @throws UPSTREAM_REFUSED, UPSTREAM_UNREACHABLE, UPSTREAM_INVALID
   */
  async checkCallback(): Promise<boolean> {
    const { url } = await this.begin();
    url.searchParams.set('prompt', 'none');
    const { status, headers, body } = await this.get(url.href);
    await body?.cancel();
    const target = URL.parse(headers.get('location') ?? '', url.href);
    const isBack = target?.href.startsWith(`${this.callback}?`) === true;
    const error = isBack ? `${target?.searchParams.get('error')}` : '';
    if (status !== 400 && !REFUSALS.includes(error)) return isBack;
    const hint = isBack
      ? 'check access.login.scopes, and allow the client the authorization code flow'
      : `register ${this.callback} as a redirect URI of the client ${this.config.clientId}`;
    throw new LarderError('UPSTREAM_REFUSED', `${url.host} refuses to begin a sign-in: ${error || status}`, { hint });
  }

  /** Reads the provider's discovery document. @throws UPSTREAM_UNREACHABLE, UPSTREAM_INVALID */
  async discover(): Promise<oidc.ServerMetadata> {
    const { issuer } = this.config;
    const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const answer = await this.get(url);
    const document = parseObject(await answer.text().catch(() => ''));
    const named = answer.ok ? document?.['issuer'] : undefined;
    if (typeof named === 'string' && URL.parse(named)?.href === new URL(issuer).href)
      return document as oidc.ServerMetadata;
    const found = named ? `names the issuer ${cleanName(`${named}`)}` : `answered ${answer.status} without an issuer`;
    throw new LarderError('UPSTREAM_INVALID', `${url} ${found}`, {
      hint: 'an operator can correct access.login.issuer',
    });
  }

  /**
   * Sends a request to the token endpoint with each client authentication in turn, until the provider accepts one.
   * Providers check the client before they use a code up, so the same code can be sent again.
   */
  private async asClient<T>(send: (provider: oidc.Configuration) => Promise<T>): Promise<T> {
    const { issuer, clientId, clientSecret: token, clientSecretFile: tokenFile } = this.config;
    const secret = await readToken({ token, tokenFile }, issuer);
    const all = listAuthentications(await this.discovered.forceFetch(issuer), clientId, secret);
    const rank = ({ name }: ClientAuthentication): number => (name === this.accepted ? 0 : 1);
    let refusal: unknown;
    for (const authentication of all.sort((one, other) => rank(one) - rank(other))) {
      try {
        const answer = await send(await this.connect(authentication));
        this.accepted = authentication.name;
        return answer;
      } catch (error) {
        if (!isClientRefused(error)) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }

  /** @param authentication without it, no secret is sent */
  private async connect(
    authentication?: ClientAuthentication,
    clientId = this.config.clientId,
  ): Promise<oidc.Configuration> {
    const { Configuration, customFetch, None } = await import('openid-client');
    const server = await this.discovered.forceFetch(this.config.issuer);
    const provider = new Configuration(server, clientId, {}, authentication?.apply ?? None());
    return Object.assign(provider, { [customFetch]: this.fetch, timeout: TIMEOUT_S });
  }

  private get(url: string): Promise<Response> {
    const signal = responsiveTimeoutSignal(TIMEOUT_S * 1_000);
    return this.fetch(url, { method: 'GET', headers: {}, body: undefined, redirect: 'manual', signal });
  }

  /** Sends the library's requests through the egress proxy, with the configured CA. */
  private readonly fetch: oidc.CustomFetch = async (url, options) => {
    const { dispatcher } = this.client.connectionsOf(namedHost(url, this.config));
    const logResult = this.client.network.log.begin(options.method, new URL(url));
    const answer = await fetch(url, { ...(options as object), dispatcher }).catch((error) => {
      const failure = unreachable(this.client.network, new URL(url), atStep('request', error.cause ?? error));
      logResult?.({ error: failure });
      throw failure;
    });
    logResult?.({ status: answer.status });
    return answer as Response;
  };

  /** Translates an error of the library. Its cause may hold tokens, so it is dropped. */
  private readonly fail = (error: Error & { error?: string; status?: number }): never => {
    if (error instanceof LarderError) throw error;
    if (error.cause instanceof LarderError) throw error.cause;
    const { host } = new URL(this.config.issuer);
    const reason = cleanName(error.error ?? (error.cause instanceof Error ? error.cause : error).message);
    if (error.name === 'AuthorizationResponseError') throw new LarderError('FORBIDDEN', `${host} answered ${reason}`);
    if (isClientRefused(error)) {
      const hint = 'check clientId and clientSecret of access.login';
      throw new LarderError('UPSTREAM_REFUSED', `${host} refuses this mirror`, { hint });
    }
    const hint = 'try again; an operator can check access.login';
    throw new LarderError('UPSTREAM_INVALID', `the answer of ${host} cannot be used: ${reason}`, { hint });
  };
}
