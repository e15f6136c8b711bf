import * as z from 'zod';
import { parseVersion } from '../address/version.ts';
import { LarderError } from '../errors.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { type Browse, releaseQuerySchema, versionsQuerySchema, versionsSchema } from '../inventory/browse.ts';
import { foundSchema, searchQuerySchema } from '../inventory/search.ts';
import { detailsSchema } from '../kinds/index.ts';
import { pagedSchema } from '../paging.ts';
import type { Infer } from '../schemas.ts';

const userSchema = z.object({
  name: z.string(),
  isAdmin: z.boolean(),
  hasOwnTokens: z.literal(true).optional().describe('Set for a person who may use /admin/own-tokens'),
});
export type User = Infer<typeof userSchema>;

export function browseRoutes(browse: Browse): Route[] {
  return [
    route({
      method: 'get',
      path: '/whoami',
      summary: 'Get the name and the role of the client',
      role: 'read',
      answer: userSchema,
      handle: ({ res }) => {
        const { name, isAdmin = false, isAnonymous, isSession, token, refusal } = clientOf(res);
        if (refusal) throw refusal;
        if (isAnonymous && token) throw new LarderError('UNAUTHENTICATED', 'this mirror does not know the token');
        return { name, isAdmin, hasOwnTokens: isSession };
      },
    }),
    route({
      method: 'get',
      path: '/search',
      summary: 'Search the addresses of what is stored',
      role: 'read',
      query: searchQuerySchema,
      answer: pagedSchema(foundSchema),
      handle: ({ query, res }) => browse.search(clientOf(res), query),
    }),
    route({
      method: 'get',
      path: '/versions',
      summary: 'List the versions of a provider or a module, the newest first',
      role: 'read',
      query: versionsQuerySchema,
      answer: versionsSchema,
      handle: ({ query, res }) => browse.versions(clientOf(res), query),
    }),
    route({
      method: 'get',
      path: '/release',
      summary: "Get the hashes of a version, and a provider's signer or a module's README",
      role: 'read',
      query: releaseQuerySchema,
      answer: detailsSchema,
      handle: ({ query, res }) => browse.release(clientOf(res), query.address, parseVersion(query.version)),
    }),
  ];
}
