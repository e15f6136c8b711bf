import { type Response, Router } from 'express';
import { CLIS } from '../address/address.ts';
import { type Access, clientOf } from '../http/access.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import { moduleRegistry } from '../kinds/modules/registry-protocol.ts';
import type { OpenModule, OpenProvider } from '../kinds/params.ts';
import { cliReleases } from '../kinds/providers/cli-protocol.ts';
import { legacyNames } from '../kinds/providers/legacy-names-protocol.ts';
import { networkMirror } from '../kinds/providers/mirror-protocol.ts';
import { ociRegistry } from '../kinds/providers/oci-protocol.ts';
import { providerRegistry } from '../kinds/providers/registry-protocol.ts';
import { git } from '../kinds/repositories/git-protocol.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import type { Policy } from '../policy/policy.ts';
import type { Files } from '../storage/files.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { handleVia } from '../upstream/via.ts';
import { blockList } from './blocks.ts';
import { dates } from './dates.ts';
import { registryApis, registryAtRoot } from './registry-apis.ts';
import { setupCheck } from './setup-check.ts';

interface DoorParts {
  readonly mirrors: Mirrors;
  readonly policy: Policy;
  readonly access: Access;
  readonly files: Files;
  readonly upstreams: Upstreams;
  readonly upstreamClient: UpstreamClient;
  readonly defaultRegistry: string;
}

/** Returns the protocols in which clients get what is mirrored, by the path that each is mounted at. */
export function listDoors({ mirrors, policy, access, files, upstreamClient }: DoorParts): Record<string, Router> {
  const openProvider: OpenProvider = (res, provider) => open(res, mirrors.for(clientOf(res)).openProvider(provider));
  const openModule: OpenModule = (res, module) => open(res, mirrors.for(clientOf(res)).openModule(module));
  return {
    '/providers/:hostname/:namespace/:type': networkMirror(openProvider, access),
    '/registry/:hostname/v1/providers/-/:type': legacyNames(openProvider, mirrors),
    '/registry/:hostname/v1/providers/:namespace/:type': providerRegistry(openProvider, access),
    '/registry/:hostname/v1/modules/:namespace/:name/:system': moduleRegistry(openModule, access),
    '/registry/:hostname/dates': dates(openProvider, openModule, mirrors),
    '/registry/:hostname': registryApis(mirrors, upstreamClient, access),
    '/terraform': cliReleases(CLIS.terraform, openProvider, access),
    '/tofu': cliReleases(CLIS.tofu, openProvider, access),
    '/opentofu/opentofu/releases/download': cliReleases(CLIS.tofu, openProvider, access),
    '/git/:hostname': git(mirrors, access),
    '/v2': ociRegistry(openProvider, files, policy),
  };
}

/** Serves all doors: behind download links, at their own paths, and one registry at the root. */
export function doors(parts: DoorParts): Router {
  const { access, upstreams, defaultRegistry } = parts;
  const all = Router();
  all.use('/registry/:hostname/blocks', blockList(parts.policy.blocks, upstreams, access));
  for (const [path, door] of Object.entries(listDoors(parts))) all.use(path, door);
  return Router()
    .use((req, _res, next) => handleVia(req.headers.via, next))
    .use('/get/:ticket', access.redeem, all)
    .use(access.identify, setupCheck(parts.policy, access), all)
    .use(registryAtRoot(upstreams, defaultRegistry), all);
}

async function open<M extends Mirrored>(res: Response, mirrored: M): Promise<M> {
  await mirrored.confirmAccess();
  await mirrored.settle();
  res.locals.mirrored = mirrored;
  return mirrored;
}
