import { pipeline } from 'node:stream/promises';
import * as z from 'zod';
import type { Mirror } from '../../mirror/mirror.ts';
import type { Repositories } from '../../mirror/repositories.ts';
import { repositoryIn } from '../doors/git.ts';
import { type Route, route } from './route.ts';

const BUNDLE = '/files/repositories/:hostname/*path.bundle';

/** Carries git repositories from one mirror to another. */
export function repositoryRoutes({ openRepository }: Mirror, repositories: Repositories): Route[] {
  // The inventory writes a space as `%20`, which clients encode once more.
  const addressIn = ({ hostname, path }: { hostname: string; path: string[] }): string =>
    openRepository(repositoryIn({ hostname, path: path.map((part) => part.replaceAll('%20', ' ')) })).address;
  return [
    route({
      method: 'get',
      path: BUNDLE,
      summary: 'Export a git repository as a bundle',
      role: 'admin',
      answer: 'application/octet-stream',
      handle: async ({ params, req, res }) => {
        const address = addressIn(params);
        const sha256 = await repositories.findSha256(address);
        const file = await repositories.openBundle(address);
        if (sha256) res.set('ETag', `"${sha256}"`);
        if (req.fresh) {
          await file.close();
          return res.status(304).end();
        }
        res.type('application/octet-stream').set('Content-Length', `${file.size}`);
        const copies = async function* (): AsyncGenerator<Buffer> {
          if (req.method === 'HEAD') return;
          for await (const chunk of file.read()) yield Buffer.from(chunk);
        };
        await pipeline(copies, res).finally(() => file.close());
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
        await repositories.importBundle(addressIn(params), req);
        return {};
      },
    }),
  ];
}
