import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { time } from '../http/schemas.ts';
import type { Seal } from '../policy/seal.ts';

const answer = z.object({
  sealed: z.boolean(),
  configured: z.boolean().describe('Whether the settings seal it'),
  by: z.string().optional(),
  changedAt: time.optional(),
});

export function sealRoutes(seal: Seal): Route[] {
  return [
    route({
      method: 'get',
      path: '/seal',
      summary: 'Tell whether the mirror is sealed',
      role: 'admin',
      answer,
      handle: () => seal.describe(),
    }),
    route({
      method: 'put',
      path: '/seal',
      summary: 'Seal or unseal the mirror',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ sealed: z.boolean() }),
      answer,
      handle: async ({ body, res }) => {
        await seal.set(body.sealed, clientOf(res).name);
        return seal.describe();
      },
    }),
  ];
}
