import { Router } from 'express';
import { parseHostname } from '../address/address.ts';
import { LarderError } from '../errors.ts';
import { type Access, clientOf } from '../http/access.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import type { Blocks } from '../policy/blocks.ts';

/** The blocks of a registry, a publisher or a git host, for a Larder that has this one as its upstream. */
export function blockList(blocks: Blocks, upstreams: Upstreams, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<{ hostname: string }>('/', (req, res) => {
    const host = parseHostname(req.params.hostname);
    const { name, addresses, isAnonymous, refusal } = clientOf(res);
    // For a registry with `credentials.forward`, the pattern of a block could reveal a private address.
    const needsToken = addresses.length === 0 || (upstreams.has(host) && upstreams.get(host).forwardsToken);
    if (isAnonymous && needsToken) throw refusal ?? new LarderError('UNAUTHENTICATED', 'this mirror needs a token');
    if (addresses.length === 0) throw new LarderError('FORBIDDEN', `${name} does not have the role read`);
    res.set('Cache-Control', 'no-store').json(blocks.passTo(addresses, host, access.name(req)));
  });

  return router;
}
