import * as z from 'zod';
import { parseVersion } from '../address/version.ts';
import { LarderError } from '../errors.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { kind, paged, paging, time } from '../http/schemas.ts';
import type { Browse } from '../inventory/browse.ts';
import { detailsSchema } from '../kinds/index.ts';

const address = z.string().describe('Of a provider or a module, with the hostname');
const found = z.object({
  kind,
  address: z.string(),
  newest: z.string().optional(),
  versions: z.number(),
  bytes: z.number(),
  usedAt: time,
});
const versionRow = z.object({
  version: z.string(),
  stored: z.object({ platforms: z.array(z.string()), bytes: z.number(), pinned: z.boolean() }).optional(),
  withheld: z.object({ isBlocked: z.boolean(), reason: z.string() }).optional(),
});

export function browseRoutes(browse: Browse): Route[] {
  return [
    route({
      method: 'get',
      path: '/whoami',
      summary: 'Get the name and the role of the client',
      role: 'read',
      answer: z.object({
        name: z.string(),
        isAdmin: z.boolean(),
        hasOwnTokens: z.literal(true).optional().describe('Set for a person who may use /admin/own-tokens'),
      }),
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
      query: paging.extend({
        query: z.string().max(300).default('').describe('Words that an address has to contain'),
        kind: kind.optional(),
        sort: z.enum(['name', 'kind', 'versions', 'bytes', 'usedAt']).optional(),
        order: z.enum(['ascending', 'descending']).default('ascending'),
      }),
      answer: paged.extend({ items: z.array(found) }),
      handle: ({ query, res }) => browse.search(clientOf(res), query),
    }),
    route({
      method: 'get',
      path: '/versions',
      summary: 'List the versions of a provider or a module, the newest first',
      role: 'read',
      query: paging.extend({
        address,
        version: z.string().optional().describe('The version to return as selected'),
        stored: z.stringbool().default(false).describe('Whether to list only stored versions'),
      }),
      answer: paged.extend({
        kind,
        address,
        items: z.array(versionRow),
        selected: versionRow.optional(),
        warnings: z.array(z.string()),
      }),
      handle: ({ query, res }) => browse.versions(clientOf(res), query),
    }),
    route({
      method: 'get',
      path: '/release',
      summary: "Get the hashes of a version, and a provider's signer or a module's README",
      role: 'read',
      query: z.object({ address, version: z.string() }),
      answer: detailsSchema,
      handle: ({ query, res }) => browse.release(clientOf(res), query.address, parseVersion(query.version)),
    }),
  ];
}
