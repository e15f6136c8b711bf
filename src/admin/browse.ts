import * as z from 'zod';
import { parseVersion } from '../address/version.ts';
import { LarderError } from '../common/errors.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { datesSchema, releaseQuerySchema, versionsQuerySchema, versionsSchema } from '../inventory/browse.ts';
import { searchQuerySchema, searchResultSchema } from '../inventory/search.ts';
import { detailsSchema } from '../kinds/index.ts';
import { contentsQuerySchema, contentsSchema } from '../kinds/modules/page/contents.ts';
import type { Infer } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

const userSchema = z.object({
  name: z.string(),
  isAdmin: z.boolean(),
  hasOwnTokens: z.literal(true).optional().describe('Set for a person who may use /admin/own-tokens'),
});
export type User = Infer<typeof userSchema>;

export function browseRoutes({ browse }: AdminParts): Route[] {
  return [
    route({
      method: 'get',
      path: '/whoami',
      summary: 'Get the name and the role of the client',
      role: 'read',
      isForSignIns: true,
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
      summary: 'Search cached providers, modules and tools, and with catalog=true also tagged own modules',
      role: 'read',
      query: searchQuerySchema,
      answer: searchResultSchema,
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
    route({
      method: 'get',
      path: '/dates',
      summary: 'Get when the versions of an address were published',
      role: 'read',
      query: versionsQuerySchema.pick({ address: true }),
      answer: datesSchema,
      handle: ({ query, res }) => browse.dates(clientOf(res), query.address),
    }),
    route({
      method: 'get',
      path: '/contents',
      summary: 'Get the inputs, outputs, providers, submodules and examples of a stored version of a module',
      role: 'read',
      query: contentsQuerySchema,
      answer: contentsSchema,
      handle: ({ query, res }) => browse.contents(clientOf(res), query),
    }),
    route({
      method: 'post',
      path: '/contents',
      summary: 'Store a version of a module, as a download by this client would',
      role: 'read',
      isChange: true,
      body: releaseQuerySchema,
      answer: releaseQuerySchema,
      handle: async ({ body, res }) => {
        await browse.fetch(clientOf(res), body.address, parseVersion(body.version));
        return body;
      },
    }),
  ];
}
