import * as z from 'zod';
import type { Mirror } from '../../mirror/mirror.ts';
import { completeLockFile } from '../../operations/lock.ts';
import { type Route, route } from './route.ts';
import { file, platforms, problems } from './schemas.ts';

export function lockRoutes(mirror: Mirror): Route[] {
  return [
    route({
      method: 'post',
      path: '/lock',
      summary: 'Add the missing hashes to a lock file',
      role: 'admin',
      body: z.strictObject({ files: z.tuple([file]), platforms: platforms.optional() }),
      answer: z.object({ text: z.string(), problems }),
      handle: ({ body }) => completeLockFile(body.files[0], body.platforms, mirror),
    }),
  ];
}
