import { readStatus, statusSchema } from '../doctor/status.ts';
import { type Route, route } from '../http/route.ts';
import { listInventory } from '../inventory/inventory.ts';
import { overviewSchema, summarize } from '../inventory/overview.ts';
import { describeExpiring } from '../policy/identity/issued-tokens.ts';
import type { AdminParts } from './parts.ts';

export function statusRoutes(parts: AdminParts): Route[] {
  const { allKinds, inventory, counts, background, artifacts, issued } = parts;
  const { blocks } = parts.policy;
  const listWarnings = async (): Promise<string[]> => [
    ...background.failures(),
    ...(await artifacts.disputes.describe()),
    ...((await issued.listExpiring()) ?? []).map(describeExpiring),
    ...(await Promise.all(allKinds.map((kind) => kind.listWarnings?.() ?? []))).flat(),
  ];
  return [
    route({
      method: 'get',
      path: '/status',
      summary: 'Get the state of the store and the registries, and the traffic of the last hour',
      role: 'admin',
      answer: statusSchema,
      handle: () => readStatus(inventory, blocks, counts.traffic, parts, listWarnings),
    }),
    route({
      method: 'get',
      path: '/overview',
      summary: 'Get the traffic of the last 30 days, the most used addresses, and who uses old or blocked versions',
      role: 'admin',
      answer: overviewSchema,
      handle: async () => {
        const [period, usage, stored] = await Promise.all([
          counts.days.readPeriod(),
          counts.usage.read(),
          listInventory(inventory, []),
        ]);
        return summarize({ period, usage, stored, findBlock: (subject) => blocks.find(subject)?.reason });
      },
    }),
  ];
}
