import type { Route } from '../http/route.ts';
import { allowanceRoutes } from './allowances.ts';
import { blockRoutes } from './blocks.ts';
import { browseRoutes } from './browse.ts';
import { heldRoutes } from './held.ts';
import { jobRoutes } from './jobs.ts';
import type { AdminParts } from './parts.ts';
import { pinRoutes } from './pins.ts';
import { sealRoutes } from './seal.ts';
import { statusRoutes } from './status.ts';
import { storeRoutes } from './store.ts';
import { tokenRoutes } from './tokens.ts';
import { usageRoutes } from './usage.ts';
import { warmRoutes } from './warm.ts';

/** Lists the routes of the admin API, in the order of the OpenAPI document. `upgrade/` adds those of earlier releases. */
export function listAdminRoutes(parts: AdminParts): Route[] {
  const groups: Record<string, Route[]> = {
    'Warming and jobs': [...warmRoutes(parts), ...jobRoutes(parts)],
    Status: [...statusRoutes(parts), ...usageRoutes(parts)],
    'The cache': [...storeRoutes(parts), ...pinRoutes(parts), ...sealRoutes(parts)],
    Browsing: browseRoutes(parts),
    Rules: [...blockRoutes(parts), ...allowanceRoutes(parts), ...heldRoutes(parts)],
    Tokens: tokenRoutes(parts),
    'Export and import': parts.allKinds.flatMap((kind) => kind.adminRoutes()),
  };
  return Object.entries(groups).flatMap(([group, routes]) => routes.map((route) => ({ group, ...route })));
}
