import * as z from 'zod';
import { type Route, route } from '../http/route.ts';
import type { Infer } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

const resumedSchema = z.object({ ended: z.array(z.object({ host: z.string(), message: z.string() })) });
export type Resumed = Infer<typeof resumedSchema>;

export function pauseRoutes({ client }: AdminParts): Route[] {
  const hosts = z.array(z.string()).max(100).describe('As the status names them; by default all hosts');
  return [
    route({
      method: 'post',
      path: '/resume',
      summary: 'End the pauses that upstream hosts have asked for, at all replicas',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ hosts: hosts.default([]) }).prefault({}),
      answer: resumedSchema,
      handle: async ({ body }) => ({ ended: await client.health.endPauses(body.hosts) }),
    }),
  ];
}
