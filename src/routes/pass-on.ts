import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import util from 'node:util';
import { createGunzip } from 'node:zlib';
import type { Request, Response } from 'express';
import { atStep } from '../common/connection-errors.ts';
import { LarderError } from '../common/errors.ts';
import { unreachable } from '../upstream/failures.ts';
import { PASSED_ON_PAUSE } from '../upstream/health/pause.ts';
import type { PreparedRequest } from '../upstream/http-client.ts';
import { hostOf, portOf } from '../upstream/network/proxy.ts';

// The middleware calls this deprecated function, for which Node.js 22 and later write a warning into the log.
Object.assign(util, { _extend: Object.assign });

/** The response headers that are passed on. Others, such as Set-Cookie, would let a registry affect the web UI. */
const PASSED_ON = ['content-type', 'content-encoding', 'content-length', 'etag', 'link', 'location', 'retry-after'];
/** The largest response that is read into memory to remove secrets from it. */
const MAX_BYTES = 16 * 1024 * 1024;

/**
 * Relays the response of an upstream, whatever its status. Follows no redirect. A rate limit is the client's to handle,
 * and pauses no other client: registries often limit their search more tightly than the requests that the mirror needs.
 * @throws UPSTREAM_UNREACHABLE
 */
export async function passOn(req: Request, res: Response, prepared: PreparedRequest): Promise<void> {
  const { url, headers, agent, signal, network } = prepared;
  const hasSecrets = network.secrets.existAt(url.host);
  const { createProxyMiddleware, proxyEventsPlugin } = (await import('http-proxy-middleware')).default;
  const logResult = network.log.begin(req.method, url);
  await new Promise<void>((resolve, reject) => {
    const proxy = createProxyMiddleware({
      target: { protocol: url.protocol, host: hostOf(url), port: portOf(url) },
      // The request gets its path only from `pathRewrite`. The default filter would call the deprecated `url.parse`.
      pathFilter: () => true,
      pathRewrite: () => url.pathname + url.search,
      toProxy: true, // keeps the encoding of the path
      agent,
      headers: { ...headers, host: url.host, ...(hasSecrets && { 'accept-encoding': 'identity' }) },
      selfHandleResponse: true,
      ejectPlugins: true, // the default plugins would send errors as plain text
      plugins: [proxyEventsPlugin],
      on: {
        proxyReq: (sent) => {
          const abort = (): void => void sent.destroy(signal.reason);
          if (signal.aborted) return abort();
          signal.addEventListener('abort', abort);
          sent.once('close', () => signal.removeEventListener('abort', abort));
        },
        proxyRes: (answer) => resolve(hasSecrets ? relayWithoutSecrets(answer, res, prepared) : relay(answer, res)),
        error: reject,
      },
    });
    proxy(bareRequest(req), res, reject);
  }).catch((cause) => {
    const error = unreachable(network, url, atStep('request', cause));
    logResult?.({ error });
    throw error;
  });
  logResult?.({ status: res.statusCode });
}

/** Copies a request without the client's token, cookies and body. The middleware sends all that it is given. */
function bareRequest({ method, headers }: Request): IncomingMessage {
  const { accept = '*/*', 'accept-encoding': encoding = 'identity', 'if-none-match': known } = headers;
  const kept = { accept, 'accept-encoding': encoding, ...(known && { 'if-none-match': known }) };
  const bare = new IncomingMessage(new Socket());
  bare.push(null);
  return Object.assign(bare, { method, headers: kept, complete: true });
}

async function relay(answer: IncomingMessage, res: Response): Promise<void> {
  await pipeline(answer, copyHead(answer, res));
}

/** Relays the response of a host that may repeat the secret path of its URL, as in the link to a next page. */
async function relayWithoutSecrets(
  answer: IncomingMessage,
  res: Response,
  { url, network }: PreparedRequest,
): Promise<void> {
  const { host } = url;
  const encoding = answer.headers['content-encoding'] ?? 'identity';
  const chunks: Buffer[] = [];
  const collect = async (body: AsyncIterable<Buffer>): Promise<void> => {
    let bytes = 0;
    for await (const chunk of body) {
      bytes += chunk.length;
      if (bytes > MAX_BYTES) throw new LarderError('UPSTREAM_INVALID', `${host} sent more than ${MAX_BYTES} bytes`);
      chunks.push(chunk);
    }
  };
  // Any other compression than gzip fails here, and so is not passed on unread.
  await (encoding === 'identity' ? pipeline(answer, collect) : pipeline(answer, createGunzip(), collect));
  const hide = (text: string): string => network.secrets.hide(text, host);
  copyHead(answer, res, hide);
  for (const name of ['content-encoding', 'content-length']) res.removeHeader(name);
  res.end(hide(Buffer.concat(chunks).toString('latin1')), 'latin1'); // Latin-1 keeps all other bytes
}

function copyHead(
  { headers, statusCode = 502 }: IncomingMessage,
  res: Response,
  edit = (text: string) => text,
): Response {
  for (const name of PASSED_ON) if (headers[name]) res.setHeader(name, edit(`${headers[name]}`));
  if (headers['retry-after']) res.set(PASSED_ON_PAUSE);
  res.set('Content-Security-Policy', 'sandbox'); // a page of the registry must not read the session of the web UI
  return res.status(statusCode);
}
