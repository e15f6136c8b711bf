import { Router } from 'express';
import { parseHostname } from '../address/address.ts';
import { LarderError } from '../common/errors.ts';
import { type Access, clientOf } from '../http/access.ts';
import type { RegistryApiParts } from './registry-api-target.ts';

/** The blocks of a registry, a publisher or a git host, for a Larder that has this one as its upstream. */
export function blockList({ policy, upstreams }: RegistryApiParts, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<{ hostname: string }>('/', (req, res) => {
    const host = parseHostname(req.params.hostname);
    const client = clientOf(res);
    const { name, addresses, isAnonymous, refusal } = client;
    // For a registry with `credentials.forward`, the pattern of a block could reveal a private address.
    const needsToken = addresses.length === 0 || (upstreams.has(host) && upstreams.get(host).forwardsToken);
    if (isAnonymous && needsToken) throw refusal ?? new LarderError('UNAUTHENTICATED', 'this mirror needs a token');
    if (addresses.length === 0) throw new LarderError('FORBIDDEN', `${name} does not have the role read`);
    res.set('Cache-Control', 'no-store').json(policy.blocks.passTo(client, host, access.name(req)));
  });

  return router;
}
