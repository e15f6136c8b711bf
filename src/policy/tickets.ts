import { randomBytes } from 'node:crypto';
import { EncryptJWT, jwtDecrypt } from 'jose';
import { LRUCache } from 'lru-cache';
import { LarderError } from '../errors.ts';
import type { Files } from '../storage/files.ts';
import { type Client, type Clients, EVERYTHING } from './clients.ts';

const KEY_FILE = 'state/ticket-key';

/**
 * The CLIs send no token when they download files, so they get links with a ticket. A ticket says who the client is. It
 * is encrypted, and valid for one path until it expires or the client's token is revoked.
 */
export class Tickets {
  /** How long a ticket is given out again, and how long a document with it is. Half of its lifetime is left then. */
  readonly reuseMs: number;
  /** Clients download a module again when its URL has changed. */
  private readonly issued: LRUCache<string, string>;
  private key: Promise<Uint8Array> | undefined;

  constructor(
    private readonly lifetimeMs: number,
    private readonly clients: Clients,
    private readonly files: Files,
  ) {
    this.reuseMs = Math.ceil(lifetimeMs / 4);
    this.issued = new LRUCache({ max: 10_000, ttl: this.reuseMs });
  }

  /** @throws STORAGE */
  async issue({ name, id, token }: Client, path: string): Promise<string> {
    const known = this.issued.get(`${id} ${path}`);
    if (known) return known;
    const ticket = await new EncryptJWT({ token, id: this.clients.find(id)?.id })
      .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
      .setSubject(name)
      .setAudience(path)
      .setExpirationTime(new Date(Date.now() + this.lifetimeMs))
      .encrypt(await this.readKey());
    this.issued.set(`${id} ${path}`, ticket);
    return ticket;
  }

  /** Returns the client that got the ticket. @throws FORBIDDEN, STORAGE */
  async redeem(ticket: string, path: string): Promise<Client> {
    const key = await this.readKey();
    const { payload } = await jwtDecrypt<{ token?: string; id?: string }>(ticket, key, { audience: path }).catch(() => {
      throw new LarderError('FORBIDDEN', 'this download link has expired or is for another file', {
        hint: 'links are good for a while only; run the command again',
      });
    });
    const { sub: name = '', id, token } = payload;
    const client = id ? this.clients.find(id) : { name, id: '', token, addresses: EVERYTHING };
    if (!client) throw new LarderError('FORBIDDEN', 'the token that got this download link has been revoked');
    return { ...client, hasTicket: true };
  }

  /** All replicas use one key, which the first of them creates. */
  private readKey(): Promise<Uint8Array> {
    this.key ??= this.files.createText(KEY_FILE, randomBytes(32).toString('base64url')).then(
      (key) => Buffer.from(key, 'base64url'),
      (error) => {
        this.key = undefined;
        throw error;
      },
    );
    return this.key;
  }
}
