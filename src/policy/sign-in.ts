import { LRUCache } from 'lru-cache';
import type * as oidc from 'openid-client';
import { fetch } from 'undici';
import { type Config, readToken } from '../config.ts';
import { LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { unreachable } from '../upstream/failures.ts';
import { parseObject } from '../upstream/json.ts';
import { namedHost } from '../upstream/named-host.ts';
import { cleanName, grantFor, listAbsent } from './claims.ts';
import type { PersonalGrant } from './issued-tokens.ts';

const TIMEOUT_S = 10;
const DISCOVERY_MS = 300_000;

/** What ties the provider's answer to the browser that has asked. */
export interface Attempt {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

/** Signs people in at the company's OIDC provider. It is no upstream, so this also works while the mirror is sealed. */
export class SignIn {
  private readonly discovered = new LRUCache<string, oidc.ServerMetadata>({
    max: 1,
    ttl: DISCOVERY_MS,
    fetchMethod: () => this.discover(),
  });

  /** @param callback where the provider sends people back */
  constructor(
    readonly config: NonNullable<Config['access']['login']>,
    private readonly callback: string,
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
   * @param query of the request with which the browser has come back
   * @throws FORBIDDEN, UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID
   */
  async finish(query: string, { state, nonce, verifier }: Attempt): Promise<PersonalGrant> {
    const { authorizationCodeGrant, fetchUserInfo } = await import('openid-client');
    const provider = await this.connect();
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier };
    const tokens = await authorizationCodeGrant(provider, new URL(`?${query}`, this.callback), checks).catch(this.fail);
    const signed = tokens.claims() as oidc.IDToken; // which `expectedNonce` requires
    // Some providers list groups only here. Rules only add rights, so a failure gives nobody more.
    const asking = async (): Promise<object> =>
      fetchUserInfo(provider, tokens.access_token, signed.sub).catch(this.fail);
    const asked = provider.serverMetadata().userinfo_endpoint ? await asking().catch((error: Error) => error) : {};
    if (asked instanceof Error) this.logger.warn('only the claims of the ID token are used', { error: asked });

    const claims: Record<string, unknown> = { ...(asked instanceof Error ? {} : asked), ...signed };
    if (`${claims['email_verified']}` === 'false') delete claims['email'];
    const name = cleanName(`${claims['email'] ?? claims['preferred_username'] ?? signed.sub}`);
    const grant = grantFor(this.config.rules, claims, name);
    if (grant) return { ...grant, person: signed.sub };
    if (asked instanceof Error) throw asked;
    const absent = listAbsent(this.config.rules, claims);
    const hint =
      absent.length > 0
        ? `the provider has sent no claim ${absent.join(', ')}, so an operator should check access.login.scopes`
        : 'an operator can add one to access.login.rules';
    throw new LarderError('FORBIDDEN', `no rule admits ${name}`, { hint });
  }

  /** Reads the provider's discovery document. @throws UPSTREAM_UNREACHABLE, UPSTREAM_INVALID */
  async discover(): Promise<oidc.ServerMetadata> {
    const { issuer } = this.config;
    const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const signal = AbortSignal.timeout(TIMEOUT_S * 1_000);
    const answer = await this.fetch(url, { method: 'GET', headers: {}, body: undefined, redirect: 'manual', signal });
    const document = parseObject(await answer.text().catch(() => ''));
    const named = answer.ok ? document?.['issuer'] : undefined;
    if (typeof named === 'string' && URL.parse(named)?.href === new URL(issuer).href)
      return document as oidc.ServerMetadata;
    const found = named ? `names the issuer ${cleanName(`${named}`)}` : `answered ${answer.status} without an issuer`;
    throw new LarderError('UPSTREAM_INVALID', `${url} ${found}`, {
      hint: 'an operator can correct access.login.issuer',
    });
  }

  private async connect(): Promise<oidc.Configuration> {
    const { ClientSecretBasic, ClientSecretPost, Configuration, customFetch, None } = await import('openid-client');
    const { issuer, clientId, clientSecret: token, clientSecretFile: tokenFile } = this.config;
    const server = await this.discovered.forceFetch(issuer);
    const secret = await readToken({ token, tokenFile }, issuer);
    const takesBasic = server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') ?? true;
    const login = secret ? (takesBasic ? ClientSecretBasic : ClientSecretPost)(secret) : None();
    const provider = new Configuration(server, clientId, {}, login);
    return Object.assign(provider, { [customFetch]: this.fetch, timeout: TIMEOUT_S });
  }

  /** Sends the library's requests through the egress proxy, with the configured authority. */
  private readonly fetch: oidc.CustomFetch = async (url, options) => {
    const { dispatcher } = this.client.connectionsOf(namedHost(url, this.config));
    const answer = await fetch(url, { ...(options as object), dispatcher }).catch((error) => {
      throw unreachable(new URL(url), error.cause ?? error);
    });
    return answer as Response;
  };

  /** Translates an error of the library. Its cause may hold tokens, so it is dropped. */
  private readonly fail = (error: Error & { error?: string; status?: number }): never => {
    if (error.cause instanceof LarderError) throw error.cause;
    const { host } = new URL(this.config.issuer);
    const reason = cleanName(error.error ?? (error.cause instanceof Error ? error.cause : error).message);
    if (error.name === 'AuthorizationResponseError') throw new LarderError('FORBIDDEN', `${host} answered ${reason}`);
    if (error.status === 401 || reason === 'invalid_client') {
      const hint = 'check clientId and clientSecret of access.login';
      throw new LarderError('UPSTREAM_REFUSED', `${host} refuses this mirror`, { hint });
    }
    const hint = 'try again; an operator can check access.login';
    throw new LarderError('UPSTREAM_INVALID', `the answer of ${host} cannot be used: ${reason}`, { hint });
  };
}
