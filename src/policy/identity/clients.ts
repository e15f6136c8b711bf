import { hash } from 'node:crypto';
import * as z from 'zod';
import type { Background } from '../../common/background.ts';
import { LarderError } from '../../common/errors.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import type { StateFile } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import { type Client, createClient, EVERYTHING, type Exchange } from './client.ts';
import { type IssuedTokens, TOKEN_PREFIX } from './issued-tokens.ts';
import type { Issuers } from './issuers.ts';
import { isJobToken } from './job-tokens.ts';
import { createSecret } from './secrets.ts';

export const ADMIN_TOKEN_FILE: StateFile<string | undefined> = {
  path: 'state/admin-token',
  schema: z
    .string()
    .trim()
    .regex(/^[!-~]+$/, 'expected a token of visible ASCII characters'),
  initial: undefined,
  isKey: true,
};

/** Token files are read this often, so that a change takes effect within a second. */
const READ_EVERY_MS = 500;

/** Identifies clients by their token: one of the settings, one that the mirror has issued, or that of a CI job. */
export class Clients {
  private configured = new Map<string, Client>();
  private readonly anonymous: Client;

  constructor(
    private readonly config: Config['access'],
    private readonly issued: IssuedTokens,
    private readonly issuers: Issuers,
  ) {
    const addresses = config.anonymous === 'read' ? EVERYTHING : [];
    this.anonymous = { name: 'anonymous', id: '', addresses, isAnonymous: true };
  }

  /** Reads the tokens of the settings, and goes on reading those that are in files. */
  async start(background: Background): Promise<void> {
    await this.readConfigured();
    if (this.config.tokens.some(({ tokenFile }) => tokenFile))
      background.every('reading token files', READ_EVERY_MS, () => this.readConfigured());
  }

  private async readConfigured(): Promise<void> {
    const clients = this.config.tokens.map(async (entry) => {
      const token = await readToken(entry, entry.name).catch(() => ''); // a missing file must not lock out the others
      const id = entry.sha256 ?? (token ? hash('sha256', token) : '');
      return [id, createClient(id, entry)] as const;
    });
    const usable = (await Promise.all(clients)).filter(([id]) => id);
    this.configured = new Map(usable.reverse()); // if a token is listed twice, its first entry wins
  }

  /** Returns the owner of a token, or an anonymous client. */
  async identify(token: string | undefined): Promise<Client> {
    const known = this.recall(token);
    if (known?.token) return { ...known, refusal: this.issuers.explainForeign(known.token) };
    if (known || token === undefined) return known ?? this.anonymous;
    const id = hash('sha256', token);
    try {
      if (isJobToken(token)) return await this.issuers.verifyJobToken(id, token);
      return token.startsWith(TOKEN_PREFIX) ? await this.issued.get(id) : await this.issuers.verify(id, token);
    } catch (refusal) {
      if (!(refusal instanceof LarderError)) throw refusal;
      return { ...this.anonymous, refusal };
    }
  }

  /** Like `identify`, but only from memory. Returns undefined for a token that has to be verified first. */
  recall(token: string | undefined): Client | undefined {
    if (token === undefined) return this.anonymous;
    const id = hash('sha256', token);
    const known = this.find(id) ?? this.issuers.find(id);
    if (known || token.startsWith(TOKEN_PREFIX) || this.issuers.claims(token)) return known;
    return { ...this.anonymous, id, token };
  }

  /** Returns a token for the length of a CI job in exchange for its OIDC token. @throws UNAUTHENTICATED, TOKEN_REFUSED */
  async exchange(idToken: string | undefined): Promise<{ token: string; expiresAt: Date }> {
    if (!idToken || !this.issuers.claims(idToken)) {
      const hint = 'send a token of one of access.issuers; any other token is used as it is';
      throw new LarderError('UNAUTHENTICATED', 'only the OIDC token of a CI job can be exchanged', { hint });
    }
    const expiresAt = new Date(Date.now() + this.config.jobTokens.lifetime);
    return { token: await this.issuers.exchange(idToken, expiresAt), expiresAt };
  }

  /** Finds the owner of a token that all replicas know. Returns undefined when it is unknown, expired or revoked. */
  find(id: string): Client | undefined {
    return this.configured.get(id) ?? this.issued.find(id);
  }

  /** Returns whether a job token has been revoked. @throws STORAGE */
  async isRevoked(exchange: Exchange): Promise<boolean> {
    await this.issuers.jobNames.load();
    return this.issuers.jobNames.isRevoked(exchange);
  }

  /** Like `find`, but also for a token that another replica has issued a moment ago. @throws STORAGE */
  async confirm(id: string): Promise<Client | undefined> {
    return this.find(id) ?? this.issued.confirm(id);
  }
}

/**
 * Adds an admin token if the settings give no one the role admin. The first start creates it in the store. While that
 * file is bad or cannot be written, the token lasts for this process only, so that an operator can still investigate.
 */
export async function addAdminToken(
  { tokens, login }: Config['access'],
  store: StateStore,
): Promise<{ token: string; isNew: boolean; isStored: boolean } | undefined> {
  if ([...tokens, ...(login?.rules ?? [])].some(({ roles }) => roles.includes('admin'))) return undefined;
  const created = createSecret();
  const stored = await store
    .follow(ADMIN_TOKEN_FILE)
    .readOrCreate(() => created)
    .catch((error) => void store.logger.warn('the token for operators lasts until this process ends', { error }));
  const token = stored ?? created;
  tokens.push({ name: 'admin', token, roles: ['read', 'admin'] });
  return { token, isNew: token === created, isStored: stored !== undefined };
}
