import { pipeline } from 'node:stream/promises';
import { type RequestHandler, Router } from 'express';
import { parseHostname } from '../../address/address.ts';
import { LarderError } from '../../errors.ts';
import type { Mirrors } from '../../mirror/mirror.ts';
import type { Upstreams } from '../../mirror/upstreams.ts';
import { LOOP_HINT } from '../../upstream/address-guard.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { type Access, clientOf } from '../access.ts';

/** Others could give a registry power over the mirror's own pages. */
const PASSED_ON = ['content-type', 'content-encoding', 'content-length', 'etag', 'link', 'location', 'retry-after'];

type Params = { hostname: string };

/**
 * Service discovery, and whatever else a registry offers, such as search and documentation, passed on unchanged.
 * @see https://opentofu.org/docs/internals/remote-service-discovery/
 */
export function registryApis(mirrors: Mirrors, client: UpstreamClient, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<Params>('/.well-known/terraform.json', (req, res) => {
    const base = `${access.origin(req)}/registry/${parseHostname(req.params.hostname)}/v1`;
    // Not `sendJson`, whose answers are reused for a second: `registryAtRoot` has to see each request to detect loops.
    res.json({ 'modules.v1': `${base}/modules/`, 'providers.v1': `${base}/providers/` });
  });

  router.get<Params & { path: string[] }>('/*path', async (req, res) => {
    const { accept = '*/*', 'accept-encoding': encoding = 'identity' } = req.headers;
    const headers = { accept, 'accept-encoding': encoding };
    const hostname = parseHostname(req.params.hostname);
    const { upstream, url } = await mirrors.locateApi(clientOf(res), hostname, req.url.slice(1));
    const answer = await client.forward(upstream, url, { method: req.method, headers });
    for (const name of PASSED_ON) if (answer.headers[name]) res.setHeader(name, answer.headers[name]);
    res.status(answer.statusCode).set('Content-Security-Policy', 'sandbox'); // a page there must not read the token here
    await pipeline(answer.body, res);
  });

  return router;
}

/**
 * Serves `/v1/...` and service discovery at the root, too: for the registry whose name leads to the mirror, or else for
 * the default one.
 */
export function registryAtRoot(upstreams: Upstreams, byDefault: string): RequestHandler {
  return (req, _res, next) => {
    if (/^\/(?:v[12]\/|\.well-known\/terraform\.json$)/.test(req.url)) {
      const host = parseHostname(req.headers.host ?? byDefault);
      const isNamed = upstreams.has(host);
      if (isNamed && req.headers['user-agent']?.startsWith('Larder/'))
        throw new LarderError('LOOP', `${host} leads to this mirror instead of the registry`, { hint: LOOP_HINT });
      req.url = `/registry/${isNamed ? host : byDefault}${req.url}`;
    }
    next();
  };
}
