import { Pattern } from '../address/pattern.ts';
import type { LarderError } from '../errors.ts';

export interface Client {
  /** For the audit log. */
  readonly name: string;
  /** The SHA-256 of its token in hexadecimal; empty without a token. */
  readonly id: string;
  /** What it may read. */
  readonly addresses: readonly Pattern[];
  readonly isAdmin?: boolean;
  /** Whether it may announce new tags of own modules. */
  readonly mayRefresh?: boolean;
  /** Set for a person who has signed in to the web UI or with `larder login`. */
  readonly isSession?: true | undefined;
  /** Whether it has no token that the mirror accepts. */
  readonly isAnonymous?: boolean;
  /** The token that it sent, unless that is meant for the mirror. For registries with `credentials.forward`. */
  readonly token?: string | undefined;
  /** Why an OIDC token or an issued one does not count. */
  readonly refusal?: LarderError | undefined;
  /** Whether it uses a download link, which is only given to clients that may have the file. */
  readonly hasTicket?: boolean;
  /** In milliseconds since the epoch. */
  readonly expiresAt?: number | undefined;
}

export interface Rights {
  readonly roles: readonly ('read' | 'admin' | 'refresh')[];
  /** Patterns; all addresses when there is no list. */
  readonly addresses?: readonly string[] | undefined;
}

/** What a token stands for. */
export interface Grant extends Rights {
  readonly name: string;
}

export const EVERYTHING = [new Pattern('*')];
/** The mirror itself, when it works for operators. */
export const OPERATOR: Client = { name: 'operator', id: '', addresses: EVERYTHING, isAdmin: true };

export function createClient(id: string, { name, roles, addresses }: Grant, expiresAt?: number): Client {
  const patterns = addresses?.map((text) => new Pattern(text)) ?? EVERYTHING;
  return {
    name,
    id,
    addresses: roles.includes('read') ? patterns : [],
    isAdmin: roles.includes('admin'),
    mayRefresh: roles.includes('refresh'),
    expiresAt,
  };
}

export function unlessExpired(client: Client | undefined): Client | undefined {
  return client?.expiresAt !== undefined && client.expiresAt <= Date.now() ? undefined : client;
}
