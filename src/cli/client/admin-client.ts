import type { Readable } from 'node:stream';
import { request } from 'undici';
import { atStep, describeConnectionError, isUnknownAuthority } from '../../common/connection-errors.ts';
import { type ErrorCode, LarderError } from '../../common/errors.ts';
import type { Method } from '../../transfer/admin-api.ts';
import { Connections } from '../../upstream/network/connections.ts';
import { Network } from '../../upstream/network/network.ts';
import { readAuthorities } from '../../upstream/network/trust.ts';
import { canonicalServer, findLogin } from './logins.ts';

const CONNECT_MS = 10_000;

export interface ServerOptions {
  readonly server?: string;
  readonly token?: string;
  readonly ca?: string;
  readonly config?: string;
  readonly json?: true;
}

/** A token, and where it comes from, so that a refusal can say what to correct. */
export interface Credential {
  readonly token: string;
  readonly source: '--token' | 'LARDER_TOKEN' | 'login' | 'input';
}

interface RequestOptions {
  readonly method?: Method;
  readonly headers?: Record<string, string>;
  readonly body?: string | Readable | null;
}

/** A running mirror, as its operators reach it. */
export class Server {
  readonly url: string;
  private readonly connections: Connections;

  /** @throws INVALID_REQUEST */
  constructor(
    url: string,
    private readonly credential: Credential | undefined,
    caFile?: string,
  ) {
    this.url = canonicalServer(url);
    const ca = caFile ? readAuthorities(caFile).join('\n') : undefined;
    if (ca === '') throw new LarderError('INVALID_REQUEST', `${caFile} cannot be read as a certificate in PEM format`);
    this.connections = new Connections(new Network(process.env), {
      certificates: { ca },
      privateNetwork: true,
      timeoutMs: CONNECT_MS,
    });
  }

  /** Returns a successful response, whose body the caller must read. @throws the server's error, UPSTREAM_UNREACHABLE */
  async send(path: string, { method = 'GET', headers, body = null }: RequestOptions = {}) {
    const encoded = path.replace(/^[^?]*/, encodeURI); // a query is encoded already
    const response = await request(this.url + encoded, {
      method,
      headers: { ...headers, ...(this.credential && { authorization: `Bearer ${this.credential.token}` }) },
      body,
      dispatcher: this.connections.dispatcher,
    }).catch((error) => {
      // The errors about the egress proxy, and about the variable that names it, have the right hint already.
      if (error instanceof LarderError && (!error.connection || error.connection.isAtProxy)) throw error;
      const { reason = '', description = describeConnectionError(atStep('request', error)) } = error.connection ?? {};
      const hint = hintFor(reason || error.code || '', this.url);
      throw new LarderError('UPSTREAM_UNREACHABLE', `${this.url} does not answer: ${description ?? error.message}`, {
        hint,
      });
    });
    response.body.prependListener('error', (error) => atStep('body', error));
    const { statusCode } = response;
    if (statusCode < 300 || statusCode === 304) return response;
    if (statusCode < 400) {
      await response.body.dump();
      const hint = 'redirects are not followed; give --server the address of the mirror itself';
      throw new LarderError('UPSTREAM_INVALID', `${this.url} responded with HTTP ${statusCode} to ${path}`, { hint });
    }
    type Answer = { errors?: string[]; error_description?: string; code?: ErrorCode; hint?: string };
    const answer = (await response.body.json().catch(() => ({}))) as Answer;
    const { errors, error_description: ofOAuth, code = 'UPSTREAM_INVALID', hint } = answer;
    if (statusCode === 413 && !answer.code) {
      const hint =
        'raise its limit: client_max_body_size in nginx, or the annotation nginx.ingress.kubernetes.io/proxy-body-size';
      throw new LarderError(code, `a proxy in front of ${this.url} refused the upload as too large (HTTP 413)`, {
        hint,
      });
    }
    const message = errors?.[0] ?? ofOAuth ?? `${this.url} responded with HTTP ${statusCode} to ${path}`;
    if (!['UNAUTHENTICATED', 'TOKEN_REFUSED', 'FORBIDDEN'].includes(code))
      throw new LarderError(code, message, { hint });
    throw explainRefusal(new LarderError(code, message), this.url, this.credential);
  }

  /** Sends a request, with `value` as its JSON body if given, and returns the parsed JSON response. */
  async json<T>(path: string, method: Method = 'GET', value?: unknown, moreHeaders = {}): Promise<T> {
    const headers = { 'content-type': 'application/json', ...moreHeaders };
    const { body } = await this.send(path, {
      method,
      headers,
      body: value === undefined ? null : JSON.stringify(value),
    });
    return body.json().catch((error) => {
      const broken = describeConnectionError(error);
      if (broken) throw new LarderError('UPSTREAM_UNREACHABLE', `${this.url} did not finish its response: ${broken}`);
      throw new LarderError(
        'UPSTREAM_INVALID',
        `${this.url} did not respond to ${path} with JSON; is it a Larder mirror?`,
      );
    }) as Promise<T>;
  }
}

/** Says what to try when the connection to the mirror has failed with this code. */
function hintFor(code: string, url: string): string | undefined {
  if (isUnknownAuthority(code)) return "name the mirror's ca.pem with --ca or in SSL_CERT_FILE";
  if (/^(?:ENOTFOUND|EAI_)/.test(code)) return 'check the spelling of the hostname, and your network or VPN';
  if (code === 'ECONNREFUSED') return 'check the port, and that the mirror is running';
  if (/^ERR_SSL_(?:WRONG_VERSION|PACKET_LENGTH)/.test(code)) return 'check the port, or use http:// if tls.mode is off';
  const isClosed = ['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE'].includes(code);
  if (isClosed && url.startsWith('http:'))
    return `the mirror probably expects TLS: try ${url.replace('http', 'https')}`;
  return undefined;
}

/** Says which token the mirror has refused, or that there was none, and where to give a better one. */
function explainRefusal({ code, message }: LarderError, url: string, credential: Credential | undefined): LarderError {
  const login = `larder login ${url}`;
  if (!credential) {
    const confusion = process.env['LARDER_ADMIN_TOKEN'] ? ' (only the server reads LARDER_ADMIN_TOKEN)' : '';
    const hint = `set LARDER_TOKEN${confusion}, or run ${login}`;
    return new LarderError(code, `${url} needs a token for this command`, { hint });
  }
  const hints = {
    '--token': `give --token another token, or leave it out and run ${login}`,
    LARDER_TOKEN: `put another token into LARDER_TOKEN, or unset it and run ${login}`,
    login: `run ${login} again, or set LARDER_TOKEN`,
    input: undefined,
  };
  const [, role] = /does not have the role (\w+)$/.exec(message) ?? [];
  const creation = role && `an operator can run larder create-token NAME${role === 'read' ? '' : ` --${role}`}`;
  const hint = [creation, hints[credential.source]].filter(Boolean).join('; then ');
  return new LarderError(code, message, { hint: hint || undefined });
}

/** Returns the server that `--server` names. If no token is given, the one that `larder login` has saved for it is sent. */
export async function serverAt(url: string, given: Credential | undefined, ca: string | undefined): Promise<Server> {
  // With a given token the saved logins are optional, so a damaged file of logins does not stop the command.
  const login = await findLogin(url).catch((error) => (given ? undefined : Promise.reject(error)));
  const credential = given ?? (login && { token: login.token, source: 'login' });
  return new Server(url, credential, ca || login?.ca);
}
