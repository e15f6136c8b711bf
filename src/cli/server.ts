import type { Readable } from 'node:stream';
import { Agent, request } from 'undici';
import { type ErrorCode, LarderError } from '../errors.ts';
import { createTrust, readAuthorities } from '../upstream/trust.ts';

export interface ServerOptions {
  readonly server?: string;
  readonly token?: string;
  readonly ca?: string;
  readonly config?: string;
}

type Method = 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE';

interface RequestOptions {
  readonly method?: Method;
  readonly headers?: Record<string, string>;
  readonly body?: string | Readable | null;
}

/** A running mirror, as its operators reach it. */
export class Server {
  private readonly agent: Agent;

  constructor(
    private readonly url: string,
    private readonly token: string | undefined,
    caFile?: string,
  ) {
    const ca = caFile ? readAuthorities(caFile).join('\n') : undefined;
    if (ca === '') throw new LarderError('INVALID_REQUEST', `${caFile} cannot be read as a certificate in PEM format`);
    this.agent = new Agent({ connect: /^https:/i.test(url) ? { secureContext: createTrust({ ca }) } : {} });
  }

  /** Returns a successful answer, whose body has to be read. @throws what the server says, UPSTREAM_UNREACHABLE */
  async send(path: string, { method = 'GET', headers, body = null }: RequestOptions = {}) {
    const encoded = path.replace(/^[^?]*/, encodeURI); // a query is encoded already
    const response = await request(this.url + encoded, {
      method,
      headers: { ...headers, ...(this.token && { authorization: `Bearer ${this.token}` }) },
      body,
      dispatcher: this.agent,
    }).catch(({ code, message }) => {
      const hint = /^UNABLE_TO|SELF_SIGNED/.test(code)
        ? "name the mirror's ca.pem with --ca or in SSL_CERT_FILE"
        : undefined;
      throw new LarderError('UPSTREAM_UNREACHABLE', `${this.url} does not answer: ${code ?? message}`, { hint });
    });
    const { statusCode } = response;
    if (statusCode < 300 || statusCode === 304) return response;
    if (statusCode < 400) {
      await response.body.dump();
      const hint = 'redirects are not followed; give --server the address of the mirror itself';
      throw new LarderError('UPSTREAM_INVALID', `${this.url} answered ${statusCode} for ${path}`, { hint });
    }
    type Answer = { errors?: string[]; code?: ErrorCode; hint?: string };
    const { errors = [], code = 'UPSTREAM_INVALID', hint } = (await response.body.json().catch(() => ({}))) as Answer;
    throw new LarderError(code, errors[0] ?? `${this.url} answered ${statusCode} for ${path}`, { hint });
  }

  /** Sends a value, if there is one, and returns the answer. */
  async json<T>(path: string, method: Method = 'GET', value?: unknown): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const { body } = await this.send(path, {
      method,
      headers,
      body: value === undefined ? null : JSON.stringify(value),
    });
    return body.json().catch(() => {
      throw new LarderError('UPSTREAM_INVALID', `${this.url} does not answer ${path} with JSON; is it a mirror?`);
    }) as Promise<T>;
  }
}

/**
 * Calls a function with the server of the options, or with one that runs in this process meanwhile.
 * @param mayCreate whether it may begin a new store
 */
export async function withServer<T>(
  { server: url, token, ca, config: file }: ServerOptions,
  version: string,
  mayCreate: boolean,
  use: (server: Server) => Promise<T>,
): Promise<T> {
  if (url) return use(new Server(url.replace(/\/+$/, ''), token, ca));
  const { withOwnServer } = await import('./alone.ts');
  return withOwnServer(file, version, mayCreate, (own, secret) => use(new Server(own, secret)));
}
