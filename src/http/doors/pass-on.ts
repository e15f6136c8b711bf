import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import util from 'node:util';
import type { Request, Response } from 'express';
import type { PreparedRequest } from '../../upstream/client.ts';
import { unreachable } from '../../upstream/failures.ts';
import { hostOf, portOf } from '../../upstream/proxy.ts';

// The middleware calls this deprecated function, for which Node.js 22 and later write a warning into the log.
Object.assign(util, { _extend: Object.assign });

/** Others could give a registry power over the mirror's own pages. */
const PASSED_ON = ['content-type', 'content-encoding', 'content-length', 'etag', 'link', 'location', 'retry-after'];

/** Answers a request with what an upstream says, whatever its status. Follows no redirect. @throws UPSTREAM_UNREACHABLE */
export async function passOn(req: Request, res: Response, prepared: PreparedRequest): Promise<void> {
  const { url, headers, agent, signal } = prepared;
  const { createProxyMiddleware, proxyEventsPlugin } = (await import('http-proxy-middleware')).default;
  await new Promise<void>((resolve, reject) => {
    const proxy = createProxyMiddleware({
      target: { protocol: url.protocol, host: hostOf(url), port: portOf(url) },
      // The request has no path before this. The filter would read one with `url.parse`, which is deprecated, too.
      pathFilter: () => true,
      pathRewrite: () => url.pathname + url.search,
      toProxy: true, // keeps the encoding of the path
      agent,
      headers: { ...headers, host: url.host },
      selfHandleResponse: true,
      ejectPlugins: true, // they would answer errors as text
      plugins: [proxyEventsPlugin],
      on: {
        proxyReq: (sent) => {
          const abort = (): void => void sent.destroy(signal.reason);
          if (signal.aborted) return abort();
          signal.addEventListener('abort', abort);
          sent.once('close', () => signal.removeEventListener('abort', abort));
        },
        proxyRes: (answer) => resolve(relay(answer, res)),
        error: reject,
      },
    });
    proxy(bareRequest(req), res, reject);
  }).catch((error) => Promise.reject(unreachable(url, error)));
}

/** Copies a request without the client's token, cookies and body. The middleware sends all that it is given. */
function bareRequest({ method, headers }: Request): IncomingMessage {
  const { accept = '*/*', 'accept-encoding': encoding = 'identity' } = headers;
  const bare = new IncomingMessage(new Socket());
  bare.push(null);
  return Object.assign(bare, { method, headers: { accept, 'accept-encoding': encoding }, complete: true });
}

async function relay(answer: IncomingMessage, res: Response): Promise<void> {
  for (const name of PASSED_ON) if (answer.headers[name]) res.setHeader(name, answer.headers[name]);
  res.set('Content-Security-Policy', 'sandbox'); // a page there must not read the token here
  await pipeline(answer, res.status(answer.statusCode ?? 502));
}
