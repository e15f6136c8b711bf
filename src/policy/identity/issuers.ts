import { decodeJwt, errors, type JWTPayload, jwtVerify } from 'jose';
import { LRUCache } from 'lru-cache';
import { withoutDefaultPort } from '../../address/address.ts';
import { unlessLate } from '../../common/async.ts';
import type { Background } from '../../common/background.ts';
import { hasCode, LarderError, unlessThrown } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import { upTo } from '../../common/remember.ts';
import type { StateStore } from '../../storage/state-store.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { cleanName, explainOverflow, grantFor } from './claims.ts';
import { type Client, createClient, unlessExpired } from './client.ts';
import { type IssuerConfig, IssuerKeys } from './issuer-keys.ts';
import { JobNames } from './job-names.ts';
import { JobTokens } from './job-tokens.ts';

/** Only asymmetric algorithms. With a symmetric one, anyone who can verify a token could also sign one. */
const ALGORITHMS = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA'];
const CLOCK_TOLERANCE_S = 30;
/** How long an exchange waits for the job's name to be stored. The job gets its token even if the store is down. */
const NOTE_NAME_MS = 2_000;

interface Issuer extends IssuerConfig {
  readonly keys: IssuerKeys;
}

/** Verifies the OIDC tokens of CI jobs, each once. */
export class Issuers {
  private readonly all: readonly Issuer[];
  private readonly verified = new LRUCache<string, Client>(upTo(20_000));
  private readonly jobTokens: JobTokens;
  readonly jobNames: JobNames;

  constructor(
    configs: readonly IssuerConfig[],
    client: UpstreamClient,
    store: StateStore,
    private readonly logger: Logger,
  ) {
    this.jobNames = new JobNames(store);
    this.jobTokens = new JobTokens(store);
    const forget = (): void => this.verified.clear(); // the key that signed a cached token may have been removed
    this.all = configs.map((config) => ({ ...config, keys: new IssuerKeys(config, client, store, logger, forget) }));
  }

  async start(background: Background): Promise<void> {
    await Promise.all(this.all.map(({ keys }) => keys.start(background)));
    // The store may be down when the first job needs the key. After a failure, that job reads it.
    if (this.all.length > 0) await this.jobTokens.readKey().catch(() => {});
  }

  /** Returns whether a token says that it is from one of these issuers. */
  claims(token: string): boolean {
    return this.issuersOf(token).length > 0;
  }

  /** Finds the owner of a token that has been verified. @param id the SHA-256 of the token */
  find(id: string): Client | undefined {
    const client = unlessExpired(this.verified.get(id));
    return client?.exchange && this.jobNames.isRevoked(client.exchange) ? undefined : client;
  }

  /** Returns the owner of a token. @throws TOKEN_REFUSED, UPSTREAM_UNREACHABLE */
  async verify(id: string, token: string): Promise<Client> {
    const client = await this.verifyAt(new Date(), id, token);
    this.verified.set(id, client);
    return client;
  }

  /** Returns a job token for an OIDC token that is valid now. @throws TOKEN_REFUSED, UPSTREAM_UNREACHABLE, STORAGE */
  async exchange(idToken: string, expiresAt: Date): Promise<string> {
    const { name } = await this.verifyAt(new Date(), '', idToken);
    const token = await this.jobTokens.issue(idToken, name, expiresAt);
    await unlessLate(NOTE_NAME_MS, this.noteName(name, expiresAt.getTime()));
    return token;
  }

  /** Returns the owner of a job token, who has none of the roles admin, refresh and publish. @throws TOKEN_REFUSED, UPSTREAM_UNREACHABLE, STORAGE */
  async verifyJobToken(id: string, token: string): Promise<Client> {
    const gone = (): LarderError => new LarderError('TOKEN_REFUSED', "the job's issuer is not in access.issuers");
    if (this.all.length === 0) throw gone();
    const { idToken, name, exchangedAt, expiresAt } = await this.jobTokens.open(token);
    if (!this.claims(idToken)) throw gone();
    const job = await this.verifyAt(exchangedAt, id, idToken);
    const exchange = { names: [...new Set([name ?? job.name, job.name])], at: exchangedAt.getTime() };
    await this.jobNames.load();
    if (this.jobNames.isRevoked(exchange))
      throw new LarderError('TOKEN_REFUSED', "the job's token has been revoked", { hint: 'run the job again' });
    // A replica of 0.4 notes no name, and no replica does while the store is down.
    if (!this.jobNames.has(job.name, expiresAt)) void this.noteName(job.name, expiresAt);
    const withoutRoles = { isAdmin: false, refreshAddresses: undefined, publishAddresses: undefined };
    const client = { ...job, ...withoutRoles, exchange, expiresAt };
    this.verified.set(id, client);
    return client;
  }

  private noteName(name: string, expiresAt: number): Promise<void> {
    return this.jobNames.add(name, expiresAt).catch((error) => {
      this.logger.warn(`larder tokens may not list the job tokens of ${name}`, { error });
    });
  }

  private verifyAt(date: Date, id: string, token: string): Promise<Client> {
    // Several Kubernetes clusters may have the same issuer name, so all of them are tried.
    return Promise.any(this.issuersOf(token).map((issuer) => verifyWith(issuer, id, token, date))).catch(
      ({ errors: all }: AggregateError) => Promise.reject(chooseReason(all)),
    );
  }

  /** Returns the error for an OIDC token whose issuer is not configured; undefined for any other kind of token. */
  explainForeign(token: string): LarderError | undefined {
    const name = this.readIssuer(token);
    if (name === undefined) return undefined;
    return new LarderError('TOKEN_REFUSED', `no entry of access.issuers has the issuer "${cleanName(name)}"`);
  }

  private issuersOf(token: string): Issuer[] {
    const name = this.readIssuer(token);
    return this.all.filter(({ issuer }) => issuer === name);
  }

  private readIssuer(token: string): string | undefined {
    if (this.all.length === 0 || !token.startsWith('ey')) return undefined;
    const issuer = unlessThrown(() => decodeJwt(token).iss);
    return typeof issuer === 'string' ? issuer : undefined;
  }
}

async function verifyWith(
  { issuer, audience, rules, keys }: Issuer,
  id: string,
  token: string,
  currentDate: Date,
): Promise<Client> {
  // The set-up script requests a token for `publicUrl`, which never has the port 443.
  const audiences = [audience, withoutDefaultPort(audience)];
  const checks = { currentDate, issuer, audience: audiences, algorithms: ALGORITHMS, requiredClaims: ['exp'] };
  const { payload } = await jwtVerify(token, keys.find, { ...checks, clockTolerance: CLOCK_TOLERANCE_S }).catch(
    (cause) => {
      if (cause instanceof LarderError) throw cause;
      throw new LarderError('TOKEN_REFUSED', `the token of ${issuer} ${describe(cause, audience)}`, { cause });
    },
  );
  const { sub = issuer, exp = 0 }: JWTPayload = payload;
  const grant = grantFor(rules, payload, `${sub}`);
  if (!grant) {
    throw new LarderError('TOKEN_REFUSED', `no rule admits ${cleanName(`${sub}`)} of ${issuer}`, {
      hint: explainOverflow(rules, payload) ?? 'an operator can add one to access.issuers',
    });
  }
  return createClient(id, grant, (exp + CLOCK_TOLERANCE_S) * 1_000);
}

/** Prefers the refusal of the issuer that has signed, and then the error of one that could not check. */
function chooseReason(all: readonly LarderError[]): LarderError | undefined {
  const possible = all.filter(({ cause }) => !isForeign(cause));
  return possible.find((error) => hasCode(error, 'TOKEN_REFUSED')) ?? possible[0] ?? all[0];
}

function isForeign(error: unknown): boolean {
  return error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed;
}

/** Says what is wrong with a token, and repeats nothing of it. */
function describe(error: unknown, audience: string): string {
  if (error instanceof errors.JWTExpired) return 'has expired';
  if (error instanceof errors.JOSEAlgNotAllowed) return 'is not signed with RSA or an elliptic curve';
  if (error instanceof errors.JWKSMultipleMatchingKeys) return 'does not say with kid which of its keys has signed';
  if (isForeign(error)) return 'is not signed with one of its keys';
  if (!(error instanceof errors.JWTClaimValidationFailed)) return 'cannot be read';
  if (error.claim === 'aud') return `is not for the audience ${audience}`;
  return error.claim === 'nbf' ? 'is not valid yet; check the clocks' : `has no valid claim ${error.claim}`;
}
