import * as z from 'zod';
import { type Route, route } from '../http/route.ts';
import { file, platforms, problems } from '../http/schemas.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import { completeLockFile } from '../needs/lock-hashes.ts';
import { keepAlive } from './keep-alive.ts';

const request = z.strictObject({
  files: z.tuple([file]),
  platforms: platforms.optional(),
  fetch: z.boolean().optional().describe('Store the archives of the platforms, so that their h1: is known'),
  allChecksums: z.boolean().optional().describe('Add the zh: of the other platforms too'),
});
const provider = z.object({
  address: z.string(),
  version: z.string(),
  outcome: z.enum(['completed', 'unchanged', 'failed']),
  added: z.array(z.string()),
  missing: z.array(z.object({ platform: z.string(), reason: z.string() })).describe('Platforms without a known h1:'),
  unsupported: z.array(z.string()),
  reason: z.string().optional(),
});

export function lockRoutes(mirror: Mirror): Route[] {
  return [
    route({
      method: 'post',
      path: '/lock',
      summary: 'Add the missing hashes to a lock file',
      isChange: 'without body',
      role: 'admin',
      body: request,
      answer: z.object({ text: z.string(), problems, providers: z.array(provider) }),
      handle: ({ body, res, isHeld }) => {
        const completing = completeLockFile(body.files[0], body, mirror);
        return isHeld ? completing : keepAlive(res, completing);
      },
    }),
  ];
}
