import * as z from 'zod';
import { type Route, route } from '../http/route.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import { completedLockFileSchema, completeLockFile, lockOptionsSchema } from '../needs/lock-hashes.ts';
import { keepAlive } from './keep-alive.ts';

const request = lockOptionsSchema.extend({ files: z.tuple([z.strictObject({ path: z.string(), text: z.string() })]) });

export function lockRoutes(mirror: Mirror): Route[] {
  return [
    route({
      method: 'post',
      path: '/lock',
      summary: 'Add the missing hashes to a lock file',
      isChange: 'without body',
      role: 'admin',
      body: request,
      answer: completedLockFileSchema,
      handle: ({ body, res, isHeld }) => {
        const completing = completeLockFile(body.files[0], body, mirror);
        return isHeld ? completing : keepAlive(res, completing);
      },
    }),
  ];
}
