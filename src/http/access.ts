import type { IncomingMessage } from 'node:http';
import { hostname } from 'node:os';
import { unescape as decodePath } from 'node:querystring';
import type { Request, RequestHandler, Response } from 'express';
import { loginService } from '../connect/snippets.ts';
import type { Client } from '../policy/identity/client.ts';
import type { Clients } from '../policy/identity/clients.ts';
import type { Tickets } from '../policy/identity/tickets.ts';
import type { Config } from '../settings/schema.ts';
import { identifySession, sessionKeyIn } from './session.ts';

/** Reads tokens and download tickets from requests, and creates the download links for responses. */
export class Access {
  constructor(
    private readonly config: Pick<Config, 'publicUrl' | 'access'>,
    readonly clients: Clients,
    private readonly tickets: Tickets,
  ) {}

  /** Identifies the client by its token or by the session of its browser, for `clientOf`. */
  readonly identify: RequestHandler = async (req, res, next) => {
    const key = sessionKeyIn(req);
    // Shared caches treat a response as private if the request has an Authorization header, but not for a session.
    if (key !== undefined) res.set('Cache-Control', 'no-store');
    res.locals['client'] = await (key === undefined
      ? this.clients.identify(tokenIn(req))
      : identifySession(req, key, this.clients));
    next();
  };

  /** Identifies the client by the ticket in its download link. @throws FORBIDDEN */
  readonly redeem: RequestHandler<{ ticket: string }> = async (req, res, next) => {
    res.locals['client'] = await this.tickets.redeem(req.params.ticket, decodePath(req.path));
    next();
  };

  /** Returns the URL of the mirror, without a slash at the end. */
  origin(req: Request): string {
    return this.config.publicUrl ?? `https://${req.headers.host}`;
  }

  /** Returns the name by which other mirrors know this one. A command that runs without a server uses its hostname. */
  name(req: Request): string {
    const url = URL.parse(this.origin(req));
    return url && url.hostname !== '127.0.0.1' ? url.host : hostname();
  }

  /** Returns the services for a discovery document with which the CLIs sign people in. */
  services(req: Request): Record<string, unknown> {
    return this.config.access.login ? loginService(this.origin(req)) : {};
  }

  /** Returns the encoded path at which the client can download a file without its token. */
  async link(res: Response, path: string): Promise<string> {
    const client = clientOf(res);
    res.locals.hasLinks = true;
    if (client.id === '') return encodeURI(path);
    res.locals.mirrored?.validity.until(Date.now() + this.tickets.reuseMs);
    res.locals.mirrored?.validity.while(this.tickets.watch());
    return `/get/${await this.tickets.issue(client, path)}${encodeURI(path)}`;
  }
}

export function clientOf(res: Response): Client {
  return res.locals['client'];
}

/** A bearer token, or the password of Basic authentication, as in `https://me:TOKEN@mirror.example.com/providers/`. */
export function tokenIn({ method, headers }: IncomingMessage): string | undefined {
  const { authorization = '' } = headers;
  const [, scheme = '', value = ''] = /^(bearer|basic) +(\S.*)$/i.exec(authorization) ?? [];
  const isBasic = scheme.toLowerCase() === 'basic';
  const token = isBasic ? `${Buffer.from(value, 'base64')}`.replace(/^[^:]*:/, '') : value;
  // A webhook of GitLab sends its secret token in a header of its own.
  return token || (method === 'POST' && headers['x-gitlab-token']?.toString()) || undefined;
}
