import * as z from 'zod';
import { type Route, route } from '../http/route.ts';
import type { AdminParts } from './parts.ts';

export function linkRoutes({ tickets }: AdminParts): Route[] {
  return [
    route({
      method: 'post',
      path: '/links/rotate',
      summary: 'Use a new key for download links',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ revoke: z.boolean().default(false).describe('Refuse the links of earlier keys') }),
      answer: z.object({ revoked: z.boolean() }),
      handle: async ({ body }) => {
        await tickets.rotate(body.revoke);
        return { revoked: body.revoke };
      },
    }),
  ];
}
