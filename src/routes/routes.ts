import { Router } from 'express';
import type { Access } from '../http/access.ts';
import type { Kinds } from '../kinds/index.ts';
import { routeMirrorAtRoot } from '../kinds/providers/mirror-at-root.ts';
import { blockList } from './blocks.ts';
import { dates } from './dates.ts';
import { routeOwnNames } from './own-names.ts';
import type { RegistryApiParts } from './registry-api-target.ts';
import { registryApis, registryAtRoot } from './registry-apis.ts';
import { setupCheck } from './setup-check.ts';
import { setupUnreachable, type UnreachableParts } from './setup-unreachable.ts';

interface ProtocolParts extends RegistryApiParts, UnreachableParts {
  readonly kinds: Kinds;
  readonly access: Access;
  readonly defaultRegistry: string;
}

/** Returns the protocols in which clients get what is mirrored, by the path that each is mounted at. */
export function listProtocols(parts: ProtocolParts): Record<string, Router> {
  const { kinds, mirrors, access } = parts;
  const ofKinds = Object.values(kinds).flatMap((kind) => Object.entries(kind.protocols(access)));
  return {
    ...Object.fromEntries(ofKinds),
    '/registry/:hostname/dates': dates(mirrors),
    '/registry/:hostname': registryApis(parts, access), // last, because it takes every path of a registry
  };
}

/** Serves all protocols: behind download links, at their own paths, and the network mirror and one registry at the root. */
export function clientRoutes(parts: ProtocolParts): Router {
  const { access, upstreams, ownNamespaces, defaultRegistry } = parts;
  const all = Router();
  if (ownNamespaces.hostname) all.use(routeOwnNames(ownNamespaces));
  all.use('/registry/:hostname/blocks', blockList(parts, access));
  for (const [path, router] of Object.entries(listProtocols(parts))) all.use(path, router);
  return Router()
    .use((req, _res, next) => parts.upstreamClient.network.via.handle(req.headers.via, next))
    .use('/get/:ticket', access.redeem, all)
    .use(routeMirrorAtRoot)
    .use(access.identify, setupCheck(parts.policy, access), setupUnreachable(parts), all)
    .use(registryAtRoot(upstreams, ownNamespaces.hostname ?? defaultRegistry), all);
}
