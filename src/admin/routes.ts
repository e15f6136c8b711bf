import type { Days } from '../activity/days.ts';
import type { Failures } from '../activity/failures.ts';
import type { TokenUses } from '../activity/token-uses.ts';
import type { Traffic } from '../activity/traffic.ts';
import type { Usage } from '../activity/usage.ts';
import type { Disputes } from '../cache/disputes.ts';
import type { Background } from '../common/background.ts';
import type { Dependencies } from '../doctor/doctor.ts';
import { readStatus } from '../doctor/status.ts';
import type { Access } from '../http/access.ts';
import type { Route } from '../http/route.ts';
import type { Browse } from '../inventory/browse.ts';
import type { Store } from '../inventory/inventory.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { Kind } from '../kinds/kind.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import type { UsedLists } from '../mirror/used-lists.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import { describeExpiring, type IssuedTokens } from '../policy/identity/issued-tokens.ts';
import type { JobNames } from '../policy/identity/job-names.ts';
import type { Tickets } from '../policy/identity/tickets.ts';
import type { Allowances } from '../policy/rules/allowances.ts';
import type { Policy } from '../policy/rules/policy.ts';
import type { Seal } from '../policy/rules/seal.ts';
import type { State } from '../storage/state.ts';
import type { Workers } from '../terraform/syntax/parser.ts';
import { allowanceRoutes } from './allowances.ts';
import { blockRoutes } from './blocks.ts';
import { browseRoutes } from './browse.ts';
import { doctorRoutes } from './doctor.ts';
import { heldRoutes } from './held.ts';
import { jobRoutes } from './jobs.ts';
import { linkRoutes } from './links.ts';
import { needsRoutes } from './needs.ts';
import { pauseRoutes } from './pauses.ts';
import { pinRoutes } from './pins.ts';
import { sealRoutes } from './seal.ts';
import { statusRoutes } from './status.ts';
import { storeRoutes } from './store.ts';
import { tokenRoutes } from './tokens.ts';
import { usageRoutes } from './usage.ts';

/** What the admin API works on. Each group of routes gets only the parts that it names. */
interface AdminParts {
  readonly base: Dependencies & { readonly background: Background; readonly seal: Seal; readonly workers: Workers };
  readonly kinds: readonly Kind[];
  readonly mirrors: Mirrors;
  readonly inventory: Store;
  readonly pins: State<readonly string[]>;
  readonly browse: Browse;
  readonly jobs: Jobs;
  readonly traffic: Traffic;
  readonly days: Days;
  readonly usage: Usage;
  readonly usedLists: UsedLists;
  readonly failures: Failures;
  readonly disputes: Disputes;
  readonly issued: IssuedTokens;
  readonly tokenUses: TokenUses;
  readonly jobNames: JobNames;
  readonly tickets: Tickets;
  readonly access: Access;
  readonly policy: Policy;
  readonly allowances: Allowances;
}

/** Lists the routes of the admin API, in the order of the OpenAPI document. `upgrade/` adds those of earlier releases. */
export function listAdminRoutes(parts: AdminParts): Route[] {
  const { base, kinds, mirrors, inventory, pins, browse, jobs, traffic, usage, failures } = parts;
  const { issued, jobNames, tickets, access, policy, allowances, days, tokenUses, usedLists } = parts;
  const { blocks } = policy;
  const { config, files, background, seal, workers } = base;
  const listWarnings = async (): Promise<string[]> => [
    ...background.failures(),
    ...(await parts.disputes.describe()),
    ...((await issued.listExpiring()) ?? []).map(describeExpiring),
    ...(await Promise.all(kinds.map((kind) => kind.listWarnings?.() ?? []))).flat(),
  ];
  const getStatus = () => readStatus(inventory, blocks, traffic, base, listWarnings);
  const doctor = doctorRoutes({
    ...base,
    listOffered: (address) => mirrors.for(OPERATOR).open({ kind: 'module', address }).versions(),
    describeModule: (module, version) => mirrors.for(OPERATOR).openModule(module).describe(version),
  });
  const groups: Record<string, Route[]> = {
    'Warming and jobs': [...needsRoutes(jobs, mirrors, inventory.catalog, { workers, config }), ...jobRoutes(jobs)],
    Status: [
      ...statusRoutes(getStatus, days, usage, inventory, blocks),
      ...doctor,
      ...pauseRoutes(base.client.health),
      ...usageRoutes(usage, failures),
    ],
    'The cache': [...storeRoutes(files, inventory, pins, jobs, blocks), ...pinRoutes(pins), ...sealRoutes(seal)],
    Browsing: browseRoutes(browse),
    Rules: [
      ...blockRoutes(blocks, access),
      ...allowanceRoutes(allowances, browse, config),
      ...heldRoutes({ config, kinds, mirrors, policy, usedLists, isSealed: base.isSealed }),
    ],
    Tokens: [...tokenRoutes(issued, tokenUses, jobNames, config), ...linkRoutes(tickets)],
    'Export and import': kinds.flatMap((kind) => kind.adminRoutes()),
  };
  return Object.entries(groups).flatMap(([group, routes]) => routes.map((route) => ({ group, ...route })));
}
