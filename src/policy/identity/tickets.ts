import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import { upTo } from '../../common/remember.ts';
import type { State, StateFile } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import { type Client, EVERYTHING, type Exchange } from './client.ts';
import type { Clients } from './clients.ts';
import { createSecret, decrypt, encrypt, keyFile, keySchema } from './secrets.ts';

interface Key {
  /** In base64url. */
  readonly secret: string;
  /** When the last ticket of a replaced key expires, in milliseconds since the epoch. */
  readonly until?: number | undefined;
}

export const TICKET_KEY_FILE: StateFile<string | undefined> = keyFile('state/ticket-key');

export const TICKET_KEYS_FILE: StateFile<readonly Key[]> = {
  path: 'state/ticket-keys.json',
  // Strict, because a key with a misspelled `until` would never expire.
  schema: z.array(z.strictObject({ secret: keySchema, until: z.number().optional() })).min(1),
  initial: [],
};

/**
 * The CLIs send no token when they download files, so they get links with a ticket. A ticket says who the client is. It
 * is encrypted, and valid for one path until it expires or the client's token is revoked.
 */
export class Tickets {
  /** How long a ticket is reused, and how long a document with it is cached. After both, half of its lifetime is left. */
  readonly reuseMs: number;
  /** Tickets are reused to keep URLs stable, because clients download a module again when its URL has changed. */
  private readonly issued: LRUCache<string, string>;
  /** The newest first. Empty until the first key is replaced. */
  private readonly rotated: State<readonly Key[]>;
  private firstKey: Promise<string> | undefined;

  constructor(
    private readonly lifetimeMs: number,
    private readonly clients: Clients,
    private readonly store: StateStore,
  ) {
    this.reuseMs = Math.ceil(lifetimeMs / 4);
    this.issued = new LRUCache({ ...upTo(10_000), ttl: this.reuseMs });
    this.rotated = store.follow(TICKET_KEYS_FILE);
  }

  /** Reads the keys now, because the store may be down when the first client needs a link. After a failure, that client's request reads them. */
  async start(): Promise<void> {
    await this.readFirstKey().catch(() => {});
  }

  /** Returns a function that tells whether the key is still the same. */
  watch(): () => boolean {
    return this.rotated.watch();
  }

  /** Replaces the key for all replicas. @param revoke whether to refuse the tickets of earlier keys */
  async rotate(revoke: boolean): Promise<void> {
    const first = await this.readFirstKey();
    const until = Date.now() + this.lifetimeMs;
    await this.rotated.update((keys) => {
      const earlier = keys.length > 0 ? keys.filter(isValid) : [{ secret: first }];
      return [{ secret: createSecret() }, ...(revoke ? [] : earlier.map((key) => ({ until, ...key })))];
    });
  }

  /** @throws STORAGE */
  async issue({ name, id, token, exchange }: Client, path: string): Promise<string> {
    const [secret = ''] = await this.readSecrets();
    const key = `${secret} ${id} ${path}`;
    const known = this.issued.get(key);
    if (known) return known;
    const claims = { sub: name, aud: path, token, exchange, id: this.clients.find(id)?.id };
    const ticket = await encrypt(claims, secret, Date.now() + this.lifetimeMs);
    this.issued.set(key, ticket);
    return ticket;
  }

  /** Returns the client that got the ticket. @throws FORBIDDEN, STORAGE */
  async redeem(ticket: string, path: string): Promise<Client> {
    const decryptWithAny = (secrets: string[]) =>
      Promise.any(
        secrets.map((secret) => decrypt<{ token?: string; id?: string; exchange?: Exchange }>(ticket, secret, path)),
      );
    const claims = await decryptWithAny(await this.readSecrets())
      .catch(async () => {
        await this.rotated.read(); // another replica may just have made a new key
        return decryptWithAny(await this.readSecrets());
      })
      .catch(() => {
        throw new LarderError('FORBIDDEN', 'this download link has expired or is for another file', {
          hint: 'links are good for a while only; run the command again',
        });
      });
    const { sub: name = '', id, token, exchange } = claims;
    const client = id ? await this.clients.confirm(id) : { name, id: '', token, addresses: EVERYTHING };
    if (!client || (exchange && (await this.clients.isRevoked(exchange))))
      throw new LarderError('FORBIDDEN', 'the token that got this download link has been revoked');
    return { ...client, hasTicket: true };
  }

  private async readSecrets(): Promise<string[]> {
    const first = await this.readFirstKey();
    const { value: keys } = this.rotated;
    return keys.length > 0 ? keys.filter(isValid).map(({ secret }) => secret) : [first];
  }

  /** All replicas use one key, which the first of them creates. */
  private readFirstKey(): Promise<string> {
    const first = this.store.follow(TICKET_KEY_FILE);
    this.firstKey ??= Promise.all([first.readOrCreate(createSecret), this.rotated.read()]).then(
      ([secret]) => secret,
      (error) => {
        this.firstKey = undefined;
        throw error;
      },
    );
    return this.firstKey;
  }
}

function isValid({ until }: Key): boolean {
  return until === undefined || until > Date.now();
}
