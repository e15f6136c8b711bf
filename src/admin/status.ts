import { type Status, statusSchema } from '../doctor/status.ts';
import { type Route, route } from '../http/route.ts';

export function statusRoutes(getStatus: () => Promise<Status>): Route[] {
  return [
    route({
      method: 'get',
      path: '/status',
      summary: 'Get the state of the store and the registries, and the traffic of the last hour',
      role: 'admin',
      answer: statusSchema,
      handle: getStatus,
    }),
  ];
}
