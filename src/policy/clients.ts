import { hash, randomBytes } from 'node:crypto';
import { Pattern } from '../address/pattern.ts';
import { type Config, readToken } from '../config.ts';
import type { Files } from '../storage/files.ts';

export interface Client {
  /** For the audit log. */
  readonly name: string;
  /** The SHA-256 of its token in hexadecimal; empty without a token. */
  readonly id: string;
  /** What it may read. */
  readonly addresses: readonly Pattern[];
  readonly isAdmin?: boolean;
  /** Whether it has no token that the mirror knows. */
  readonly isAnonymous?: boolean;
  /** The token that it sent, unless it is one of the mirror's. For registries with `credentials.forward`. */
  readonly token?: string | undefined;
  /** Whether it uses a download link, which is only given to clients that may have the file. */
  readonly hasTicket?: boolean;
}

export const EVERYTHING = [new Pattern('*')];
/** The mirror itself, when it works for operators. */
export const OPERATOR: Client = { name: 'operator', id: '', addresses: EVERYTHING, isAdmin: true };
export const ADMIN_TOKEN_FILE = 'state/admin-token';

/** So that a changed token file counts within a second. */
const READ_EVERY_MS = 500;

/** Identifies clients by their token, from memory. */
export class Clients {
  private byId = new Map<string, Client>();
  private readonly anonymous: Client;

  constructor(private readonly config: Config['access']) {
    const addresses = config.anonymous === 'read' ? EVERYTHING : [];
    this.anonymous = { name: 'anonymous', id: '', addresses, isAnonymous: true };
  }

  /** Reads the tokens, and goes on reading those that are in files. */
  async start(): Promise<void> {
    const clients = this.config.tokens.map(async ({ name, roles, addresses = ['*'], sha256, ...secret }) => {
      const token = await readToken(secret, name).catch(() => ''); // a missing file must not lock out the others
      const id = sha256 ?? (token ? hash('sha256', token) : '');
      const patterns = roles.includes('read') ? addresses.map((text) => new Pattern(text)) : [];
      return [id, { name, id, addresses: patterns, isAdmin: roles.includes('admin') }] as const;
    });
    this.byId = new Map((await Promise.all(clients)).filter(([id]) => id).reverse()); // the first entry of a token counts
    if (this.config.tokens.some(({ tokenFile }) => tokenFile)) setTimeout(() => this.start(), READ_EVERY_MS).unref();
  }

  /** Returns the owner of a token, or an anonymous client. */
  identify(token: string | undefined): Client {
    if (token === undefined) return this.anonymous;
    const id = hash('sha256', token);
    return this.find(id) ?? { ...this.anonymous, id, token };
  }

  /** Returns undefined when the token is unknown or revoked. */
  find(id: string): Client | undefined {
    return this.byId.get(id);
  }
}

/** Adds a token for operators to settings that have none. The first start creates it in the store. */
export async function addAdminToken(
  { tokens }: Config['access'],
  files: Files,
): Promise<{ token: string; isNew: boolean } | undefined> {
  if (tokens.some(({ roles }) => roles.includes('admin'))) return undefined;
  const created = randomBytes(32).toString('base64url');
  const token = (await files.createText(ADMIN_TOKEN_FILE, created)).trim() || created;
  tokens.push({ name: 'admin', token, roles: ['read', 'admin'] });
  return { token, isNew: token === created };
}
