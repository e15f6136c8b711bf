import { randomBytes } from 'node:crypto';
import { EncryptJWT, errors, jwtDecrypt } from 'jose';
import { LarderError } from '../errors.ts';
import type { State, StateFile } from '../storage/state.ts';
import type { StateStore } from '../storage/state-store.ts';
import { TOKEN_PREFIX } from './issued-tokens.ts';
import { TICKET_KEY_FILE } from './tickets.ts';

export const JOB_TOKEN_KEY_FILE: StateFile<string | undefined> = { ...TICKET_KEY_FILE, path: 'state/job-token-key' };

/** No issued token has a dot. Like those, a job token is never forwarded to a registry. */
const PREFIX = `${TOKEN_PREFIX}job.`;

export function isJobToken(token: string): boolean {
  return token.startsWith(PREFIX);
}

/**
 * A CI job's OIDC token may end before the job does, so the job gets a longer one in exchange. That is the OIDC token
 * and the time of the exchange, encrypted. Nothing is stored for a job, and its issuer's keys and rules go on counting.
 */
export class JobTokens {
  private key: Buffer | undefined;
  private readonly stored: State<string | undefined>;

  constructor(store: StateStore) {
    this.stored = store.follow(JOB_TOKEN_KEY_FILE);
  }

  /** @param idToken has been verified @throws STORAGE */
  async issue(idToken: string, expiresAt: Date): Promise<string> {
    const jwt = new EncryptJWT({ idToken }).setProtectedHeader({ alg: 'dir', enc: 'A256GCM' });
    jwt.setIssuedAt().setExpirationTime(expiresAt);
    return PREFIX + (await jwt.encrypt(await this.readKey()));
  }

  /** Returns what a job token stands for. `expiresAt` is in milliseconds since the epoch. @throws TOKEN_REFUSED, STORAGE */
  async open(token: string): Promise<{ idToken: string; exchangedAt: Date; expiresAt: number }> {
    const key = await this.readKey();
    const { payload } = await jwtDecrypt<{ idToken: string }>(token.slice(PREFIX.length), key).catch((error) => {
      if (!(error instanceof errors.JWTExpired))
        throw new LarderError('TOKEN_REFUSED', "this mirror has not issued the job's token");
      const hint = 'for longer jobs, an operator can raise access.jobTokens.lifetime';
      throw new LarderError('TOKEN_REFUSED', "the job's token has expired", { hint });
    });
    const { idToken, iat = 0, exp = 0 } = payload;
    return { idToken, exchangedAt: new Date(iat * 1_000), expiresAt: exp * 1_000 };
  }

  /** Returns the key of all replicas, which the first of them creates. @throws STORAGE */
  async readKey(): Promise<Buffer> {
    const create = (): string => randomBytes(32).toString('base64url');
    this.key ??= Buffer.from(await this.stored.readOrCreate(create), 'base64url');
    return this.key;
  }
}
