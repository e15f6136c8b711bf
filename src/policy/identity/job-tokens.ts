import { errors } from 'jose';
import { LarderError } from '../../common/errors.ts';
import type { State, StateFile } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import { TOKEN_PREFIX } from './issued-tokens.ts';
import { createSecret, decrypt, encrypt, keyFile } from './secrets.ts';

export const JOB_TOKEN_KEY_FILE: StateFile<string | undefined> = keyFile('state/job-token-key');

/** `TOKEN_PREFIX` keeps a job token from being forwarded to a registry. The dot tells it from an issued token. */
const PREFIX = `${TOKEN_PREFIX}job.`;

/** The tokens of 0.4 have neither the name nor the time in milliseconds. */
type Claims = { idToken: string; name?: string; at?: number };

export function isJobToken(token: string): boolean {
  return token.startsWith(PREFIX);
}

/**
 * A CI job's OIDC token may expire before the job ends, so the job exchanges it for a job token that lasts longer. A job
 * token is the OIDC token and the time of the exchange, encrypted. The store has only the job's name
 * (`JobNames`), and the OIDC token is still checked against the current keys and rules of its issuer.
 */
export class JobTokens {
  private key: string | undefined;
  private readonly stored: State<string | undefined>;

  constructor(store: StateStore) {
    this.stored = store.follow(JOB_TOKEN_KEY_FILE);
  }

  /** @param idToken has been verified @throws STORAGE */
  async issue(idToken: string, name: string, expiresAt: Date): Promise<string> {
    const at = Date.now();
    const claims = { idToken, name, at, iat: Math.floor(at / 1_000) };
    return PREFIX + (await encrypt(claims, await this.readKey(), expiresAt.getTime()));
  }

  /** Decrypts a job token. `expiresAt` is in milliseconds since the epoch. @throws TOKEN_REFUSED, STORAGE */
  async open(
    token: string,
  ): Promise<{ idToken: string; name: string | undefined; exchangedAt: Date; expiresAt: number }> {
    const key = await this.readKey();
    const claims = await decrypt<Claims>(token.slice(PREFIX.length), key).catch((error) => {
      if (!(error instanceof errors.JWTExpired))
        throw new LarderError('TOKEN_REFUSED', "this mirror has not issued the job's token");
      const hint = 'for longer jobs, an operator can raise access.jobTokens.lifetime';
      throw new LarderError('TOKEN_REFUSED', "the job's token has expired", { hint });
    });
    const { idToken, name, iat = 0, at = iat * 1_000, exp = 0 } = claims;
    return { idToken, name, exchangedAt: new Date(at), expiresAt: exp * 1_000 };
  }

  /** Returns the key of all replicas, which the first of them creates. @throws STORAGE */
  async readKey(): Promise<string> {
    this.key ??= await this.stored.readOrCreate(createSecret);
    return this.key;
  }
}
