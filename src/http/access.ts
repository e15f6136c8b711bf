import { randomBytes } from 'node:crypto';
import type { Request, RequestHandler, Response } from 'express';
import { EncryptJWT, jwtDecrypt } from 'jose';
import { LRUCache } from 'lru-cache';
import { matches } from '../address/address.ts';
import { type Config, readToken } from '../config.ts';
import { LarderError } from '../errors.ts';
import { digest } from '../mirror/mirrored.ts';
import type { Files } from '../storage/files.ts';

export interface Client {
  /** For the audit log. */
  readonly name: string;
  /** The token that it sent, unless it is one of the mirror's. For registries with `credentials.forward`. */
  readonly token?: string | undefined;
  /** Patterns of the addresses that it may read. */
  readonly addresses: readonly string[];
  readonly isAdmin?: boolean;
  /** Whether it uses a download link, which is only given to clients that may have the file. */
  readonly hasTicket?: boolean;
}

const KEY_FILE = 'state/ticket-key';
export const ADMIN_TOKEN_FILE = 'state/admin-token';

/**
 * Identifies clients by their token, or by the ticket in a download link. Clients send no token when they download
 * files, so they get links with a ticket: the client's name and token, encrypted, valid for one path and a limited
 * time.
 */
export class Access {
  /** Reused for half of their lifetime, because clients download a module again when its URL has changed. */
  private readonly tickets: LRUCache<string, string>;
  private key: Promise<Uint8Array> | undefined;

  constructor(
    private readonly config: Config['access'],
    private readonly publicUrl: string | null,
    private readonly files: Files,
  ) {
    this.tickets = new LRUCache({ max: 10_000, ttl: Math.ceil(config.links.lifetime / 2) });
  }

  /** Identifies the client by its token, for `clientOf`. */
  readonly identify: RequestHandler = async (req, res, next) => {
    res.locals['client'] = await this.findClient(tokenIn(req));
    next();
  };

  /** Identifies the client by the ticket in its download link. @throws FORBIDDEN */
  readonly redeem: RequestHandler<{ ticket: string }> = async (req, res, next) => {
    try {
      const { payload } = await jwtDecrypt(req.params.ticket, await this.readKey(), {
        audience: decodeURIComponent(req.path),
      });
      res.locals['client'] = { name: payload.sub, token: payload['token'], addresses: ['*'], hasTicket: true };
    } catch {
      throw new LarderError('FORBIDDEN', 'this download link has expired or is for another file', {
        hint: 'links are good for a while only; run the command again',
      });
    }
    next();
  };

  /** @throws UNAUTHENTICATED, FORBIDDEN unless the client may read the address */
  check(client: Client, address: string): void {
    if (client.addresses.some((pattern) => matches(pattern, address))) return;
    if (client.addresses.length > 0) throw new LarderError('FORBIDDEN', `${client.name} may not read ${address}`);
    throw new LarderError('UNAUTHENTICATED', 'this mirror needs a token', {
      hint: "add a credentials block for the mirror's hostname to the CLI configuration",
    });
  }

  /** Lets operators pass. @throws UNAUTHENTICATED, FORBIDDEN */
  readonly requireAdmin: RequestHandler = (_req, res, next) => {
    const { name, token, isAdmin } = clientOf(res);
    if (isAdmin) return next();
    const hint = 'send a token with the role admin; LARDER_ADMIN_TOKEN sets one';
    if (token) throw new LarderError('UNAUTHENTICATED', 'this mirror does not know the token', { hint });
    if (name === 'anonymous') throw new LarderError('UNAUTHENTICATED', 'this needs a token', { hint });
    throw new LarderError('FORBIDDEN', `${name} is no operator`, { hint });
  };

  /** Returns the URL of the mirror, without a slash at the end. */
  origin(req: Request): string {
    return this.publicUrl ?? `https://${req.headers.host}`;
  }

  /**
   * Returns the encoded path at which the client can download a file without its token.
   * @param isOpen whether the client could do so anyway
   */
  async link(
    { name, token }: Client,
    path: string,
    isOpen = this.config.anonymous === 'read' && token === undefined,
  ): Promise<string> {
    if (isOpen) return encodeURI(path);
    const key = `${digest(`${name} ${token}`)} ${path}`;
    const known = this.tickets.get(key);
    if (known) return known;
    const ticket = await new EncryptJWT({ token })
      .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
      .setSubject(name)
      .setAudience(path)
      .setExpirationTime(new Date(Date.now() + this.config.links.lifetime))
      .encrypt(await this.readKey());
    const link = `/get/${ticket}${encodeURI(path)}`;
    this.tickets.set(key, link);
    return link;
  }

  private async findClient(token: string | undefined): Promise<Client> {
    for (const { name, roles, addresses = ['*'], ...secret } of token === undefined ? [] : this.config.tokens) {
      const known = await readToken(secret, name).catch(() => ''); // a missing file must not lock out the other clients
      if (known && digest(known) === digest(token ?? '')) {
        return { name, addresses: roles.includes('read') ? addresses : [], isAdmin: roles.includes('admin') };
      }
    }
    return { name: 'anonymous', token, addresses: this.config.anonymous === 'read' ? ['*'] : [] };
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

/** Creates a token for operators in the store unless there is one. Returns it, and whether it is new. */
export async function createAdminToken(files: Files): Promise<{ token: string; isNew: boolean }> {
  const created = randomBytes(32).toString('base64url');
  const token = (await files.createText(ADMIN_TOKEN_FILE, created)).trim() || created;
  return { token, isNew: token === created };
}

export function clientOf(res: Response): Client {
  return res.locals['client'];
}

/** Writes to the audit log who downloaded or changed something. */
export function recordEvent(res: Response, event: 'downloaded' | 'changed'): void {
  const { req } = res;
  const request = { method: req.method, path: pathOf(req), body: req.body };
  req.app.locals.audit?.({ event, client: clientOf(res).name, address: req.ip, ...request });
}

/** Returns the path of a request for logs: without its query, and without a ticket, which is a secret. */
export function pathOf({ originalUrl }: Request): string {
  return originalUrl.replace(/^\/get\/[^/]*/i, '').replace(/\?.*$/, '');
}

/** A bearer token, or the password of Basic authentication, as in `https://me:TOKEN@mirror.example.com/providers/`. */
function tokenIn({ headers: { authorization = '' } }: Request): string | undefined {
  const [, scheme = '', value = ''] = /^(bearer|basic) +(\S+)$/i.exec(authorization) ?? [];
  const isBasic = scheme.toLowerCase() === 'basic';
  const token = isBasic ? `${Buffer.from(value, 'base64')}`.replace(/^[^:]*:/, '') : value;
  return token || undefined;
}
