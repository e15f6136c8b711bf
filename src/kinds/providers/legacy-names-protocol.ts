import { Router } from 'express';
import { Provider } from '../../address/address.ts';
import { clientOf } from '../../http/access.ts';
import type { Client } from '../../policy/identity/client.ts';
import type { OpenProvider } from './params.ts';

/** Returns the provider that a client probably means by one that does not exist. @throws NOT_FOUND */
type Suggest = (client: Client, missing: Provider) => Promise<Provider>;

/** The namespace `-` of the provider registry, from which the CLIs learn what to suggest for a missing provider. */
export function legacyNames(open: OpenProvider, suggest: Suggest): Router {
  const router = Router({ mergeParams: true });

  router.get<{ hostname: string; type: string }>('/versions', async (req, res) => {
    const missing = Provider.parse(req.params.hostname, 'hashicorp', req.params.type);
    const { path } = (await open(res, await suggest(clientOf(res), missing))).address;
    // Not `sendJson`, whose cached responses would also go to clients that may not access this provider.
    res.json({ id: path, versions: [] });
  });

  return router;
}
