import { type RequestHandler, Router } from 'express';
import { parseHostname } from '../address/address.ts';
import { type Access, clientOf } from '../http/access.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import { passOn } from './pass-on.ts';
import { locateApi, type RegistryApiParts } from './registry-api-target.ts';

type Params = { hostname: string };

/**
 * Service discovery, and whatever else a registry offers, such as search and documentation, passed on unchanged.
 * @see https://opentofu.org/docs/internals/remote-service-discovery/
 */
export function registryApis(parts: RegistryApiParts, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<Params>('/.well-known/terraform.json', (req, res) => {
    const base = `${access.origin(req)}/registry/${parseHostname(req.params.hostname)}/v1`;
    // Not `sendJson`, whose responses are cached: loops are detected only for requests that reach the router.
    res.json({ 'modules.v1': `${base}/modules/`, 'providers.v1': `${base}/providers/`, ...access.services(req) });
  });

  router.get<Params & { path: string[] }>('/*path', async (req, res) => {
    const hostname = parseHostname(req.params.hostname);
    const { upstream, url } = await locateApi(parts, clientOf(res), hostname, req.url.slice(1));
    await passOn(req, res, await parts.upstreamClient.prepare(upstream, url));
  });

  return router;
}

/**
 * Serves `/v1/...` and service discovery at the root, too: for the registry whose name leads to the mirror, or else for
 * the mirror's own name.
 * @param byDefault the hostname of own modules, or without those the default registry
 */
export function registryAtRoot(upstreams: Upstreams, byDefault: string): RequestHandler {
  return (req, _res, next) => {
    if (/^\/(?:v[12]\/|\.well-known\/terraform\.json$)/.test(req.url)) {
      const host = parseHostname(req.headers.host ?? byDefault);
      req.url = `/registry/${upstreams.has(host) ? host : byDefault}${req.url}`;
    }
    next();
  };
}
