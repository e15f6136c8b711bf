import type { Days } from '../activity/days.ts';
import type { Usage } from '../activity/usage.ts';
import { type Status, statusSchema } from '../doctor/status.ts';
import { type Route, route } from '../http/route.ts';
import { listInventory, type Store } from '../inventory/inventory.ts';
import { overviewSchema, summarize } from '../inventory/overview.ts';
import type { Blocks } from '../policy/rules/blocks.ts';

export function statusRoutes(
  getStatus: () => Promise<Status>,
  days: Days,
  usage: Usage,
  inventory: Store,
  blocks: Blocks,
): Route[] {
  return [
    route({
      method: 'get',
      path: '/status',
      summary: 'Get the state of the store and the registries, and the traffic of the last hour',
      role: 'admin',
      answer: statusSchema,
      handle: getStatus,
    }),
    route({
      method: 'get',
      path: '/overview',
      summary: 'Get the traffic of the last 30 days, the most used addresses, and who uses old or blocked versions',
      role: 'admin',
      answer: overviewSchema,
      handle: async () => {
        const [period, counts, stored] = await Promise.all([
          days.readPeriod(),
          usage.read(),
          listInventory(inventory, []),
        ]);
        return summarize({ period, usage: counts, stored, findBlock: (subject) => blocks.find(subject)?.reason });
      },
    }),
  ];
}
