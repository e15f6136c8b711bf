import * as z from 'zod';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { sealStatusSchema } from '../policy/rules/seal.ts';
import type { AdminParts } from './parts.ts';

export function sealRoutes({ seal }: AdminParts): Route[] {
  return [
    route({
      method: 'get',
      path: '/seal',
      summary: 'Tell whether the mirror is sealed',
      role: 'admin',
      answer: sealStatusSchema,
      handle: () => seal.describe(),
    }),
    route({
      method: 'put',
      path: '/seal',
      summary: 'Seal or unseal the mirror',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ sealed: z.boolean() }),
      answer: sealStatusSchema,
      handle: async ({ body, res }) => {
        await seal.set(body.sealed, clientOf(res).name);
        return seal.describe();
      },
    }),
  ];
}
