import { Router } from 'express';
import { Provider } from '../../address/address.ts';
import { clientOf } from '../../http/access.ts';
import type { Mirrors } from '../mirrors.ts';
import type { OpenProvider } from '../params.ts';

/** The namespace `-` of the provider registry, from which the CLIs learn what to suggest for a missing provider. */
export function legacyNames(open: OpenProvider, mirrors: Mirrors): Router {
  const router = Router({ mergeParams: true });

  router.get<{ hostname: string; type: string }>('/versions', async (req, res) => {
    const client = clientOf(res);
    const missing = mirrors.for(client).openProvider(Provider.parse(req.params.hostname, 'hashicorp', req.params.type));
    const { path } = (await open(res, await mirrors.findSuggestion(client, missing))).address;
    // Not `sendJson`, whose answers are reused for clients that may not have this provider.
    res.json({ id: path, versions: [] });
  });

  return router;
}
