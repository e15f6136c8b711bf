import * as z from 'zod';
import { hasCode } from '../../common/errors.ts';
import { percentDecode } from '../../common/text.ts';
import { type Route, route } from '../../http/route.ts';
import type { Clones } from './clones.ts';
import { repositoryIn } from './git-protocol.ts';
import type { MirroredRepository } from './mirrored-repository.ts';

const BUNDLE = '/files/repositories/:hostname/*path.bundle';

/** The admin routes that export and import git repositories. @param openSealed contacts no upstream */
export function repositoryTransferRoutes(openSealed: (url: URL) => MirroredRepository, clones: Clones): Route[] {
  // An address writes a space as `%20`, which clients encode once more.
  const open = ({ hostname, path }: { hostname: string; path: string[] }): MirroredRepository =>
    openSealed(repositoryIn({ hostname, path: path.map(percentDecode) }));
  return [
    route({
      method: 'get',
      path: BUNDLE,
      summary: 'Export a git repository as a bundle',
      role: 'admin',
      answer: 'application/octet-stream',
      handle: async ({ params, req, res }) => {
        const { address } = open(params);
        const sha256 = await clones.findSha256(address);
        const file = await clones.openBundle(address);
        if (sha256) res.set('ETag', `"${sha256}"`);
        if (req.fresh) {
          await file.close();
          return res.status(304).end();
        }
        res.type('application/octet-stream').set('Content-Length', `${file.size}`);
        try {
          if (req.method !== 'HEAD') await req.app.locals.transfers.send(file.read(), res);
          res.end();
        } finally {
          await file.close();
        }
      },
    }),
    route({
      method: 'put',
      path: BUNDLE,
      summary: 'Import a git bundle, whose branches and tags are added to those that are stored',
      role: 'admin',
      isChange: true,
      body: 'application/octet-stream',
      answer: z.object({}),
      handle: async ({ params, req }) => {
        await clones.importBundle(open(params).address, req);
        return {};
      },
    }),
    route({
      method: 'post',
      path: '/files/repositories/:hostname/*path.refs',
      summary: 'Ask whether a stored git repository has these refs and objects',
      role: 'admin',
      body: z.strictObject({ names: z.array(z.string().regex(/^(?:refs\/\S+|[\da-f]{40,64})$/)) }),
      answer: z.object({ isStored: z.boolean() }),
      handle: async ({ params, body }) => {
        const repository = open(params);
        try {
          await repository.update(body.names);
          return { isStored: (await clones.findSha256(repository.address)) !== undefined };
        } catch (error) {
          if (!hasCode(error, 'SEALED')) throw error;
          return { isStored: false };
        }
      },
    }),
  ];
}
