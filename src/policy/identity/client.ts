import { Pattern } from '../../address/pattern.ts';
import type { LarderError } from '../../common/errors.ts';

export interface Client {
  /** For the audit log. */
  readonly name: string;
  /** The SHA-256 of its token in hexadecimal; empty without a token. */
  readonly id: string;
  /** The addresses that the client may read. */
  readonly addresses: readonly Pattern[];
  readonly isAdmin?: boolean;
  /** The own modules whose new tags it may announce; undefined without the role refresh. */
  readonly refreshAddresses?: readonly Pattern[] | undefined;
  /** The own providers that it may publish; undefined without the role publish. */
  readonly publishAddresses?: readonly Pattern[] | undefined;
  /** Whether it may start jobs that fetch what it may read. */
  readonly mayWarm?: boolean;
  /** Set for a job token. */
  readonly exchange?: Exchange | undefined;
  /** Set for a person who has signed in to the web UI or with `larder login`. */
  readonly isSession?: true | undefined;
  /** Whether it has no token that the mirror accepts. */
  readonly isAnonymous?: boolean;
  /** The token that it sent, unless that is meant for the mirror. For registries with `credentials.forward`. */
  readonly token?: string | undefined;
  /** Why the client's OIDC token or issued token was not accepted. */
  readonly refusal?: LarderError | undefined;
  /** Whether it uses a download link, which is only given to clients that may have the file. */
  readonly hasTicket?: boolean;
  /** In milliseconds since the epoch. */
  readonly expiresAt?: number | undefined;
}

/** The facts about a job token's exchange that decide whether the token has been revoked. */
export interface Exchange {
  /** The job's name at the exchange, and its name now if the rules have changed. */
  readonly names: readonly string[];
  /** In milliseconds since the epoch. */
  readonly at: number;
}

export interface Rights {
  readonly roles: readonly ('read' | 'admin' | 'refresh' | 'warm' | 'publish')[];
  /** Patterns; all addresses when there is no list. */
  readonly addresses?: readonly string[] | undefined;
}

/** The name and the rights that a token gives. */
export interface Grant extends Rights {
  readonly name: string;
  /** The addresses for the role refresh, if they differ from those for read. The default is `addresses`. */
  readonly refreshAddresses?: readonly string[] | undefined;
  /** The same for the role publish. */
  readonly publishAddresses?: readonly string[] | undefined;
}

export const EVERYTHING = [new Pattern('*')];
/** The mirror itself, when it works for operators. */
export const OPERATOR: Client = { name: 'operator', id: '', addresses: EVERYTHING, isAdmin: true };

export function createClient(id: string, grant: Grant, expiresAt?: number): Client {
  const { name, roles, addresses, refreshAddresses = addresses, publishAddresses = addresses } = grant;
  const toPatterns = (texts: Grant['addresses']) => texts?.map((text) => new Pattern(text)) ?? EVERYTHING;
  return {
    name,
    id,
    addresses: roles.includes('read') ? toPatterns(addresses) : [],
    isAdmin: roles.includes('admin'),
    refreshAddresses: roles.includes('refresh') ? toPatterns(refreshAddresses) : undefined,
    publishAddresses: roles.includes('publish') ? toPatterns(publishAddresses) : undefined,
    mayWarm: roles.includes('warm'),
    expiresAt,
  };
}

export function unlessExpired(client: Client | undefined): Client | undefined {
  return client?.expiresAt !== undefined && client.expiresAt <= Date.now() ? undefined : client;
}
