import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { clientOf, tokenIn } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { beginSession, endSession, sessionKeyIn } from '../http/session.ts';
import { createdTokenSchema, issuedTokenSchema } from '../policy/identity/issued-tokens.ts';
import { checkReadable } from '../policy/rules/rules.ts';
import { type Infer, time } from '../schemas.ts';
import { rights } from '../settings/schema.ts';
import { duration } from '../settings/units.ts';
import { ownTokenRoutes } from './own-tokens.ts';
import type { AdminParts } from './parts.ts';
import { tokenAddresses, tokenName, usesSince } from './token-schemas.ts';
import { listTokenWarnings } from './token-warnings.ts';

const LONGEST_LIFETIME_MS = 730 * 86_400_000;

const request = z.strictObject({
  name: tokenName,
  roles: rights.roles
    .refine(({ length }) => length > 0, 'name a role')
    .refine(
      (roles) => !roles.includes('refresh') || roles.length === 1,
      'a token with the role refresh can have no other',
    ),
  addresses: tokenAddresses,
  lifetime: duration
    .refine((ms) => ms > 0 && ms <= LONGEST_LIFETIME_MS, 'must be above 0s and at most 730d')
    .prefault('90d'),
});

const newTokenSchema = createdTokenSchema.extend({
  warnings: z.array(z.string()).optional().describe('Where the token will not work as requested; missing if it will'),
});
export type NewToken = Infer<typeof newTokenSchema>;

const tokenListSchema = z.object({
  tokens: z.array(issuedTokenSchema),
  usesSince,
  jobs: z
    .array(z.object({ name: z.string(), expiresAt: time.describe('At the latest') }))
    .describe('The names under which CI jobs have job tokens'),
});
export type TokenList = Infer<typeof tokenListSchema>;

const revokedTokensSchema = z.object({
  revoked: z.array(issuedTokenSchema),
  jobs: z.array(z.string()).describe('The names whose job tokens were revoked'),
  remaining: z.array(issuedTokenSchema).describe('What their owners have created for others, which stays valid'),
});
export type RevokedTokens = Infer<typeof revokedTokensSchema>;

export function tokenRoutes(parts: AdminParts): Route[] {
  const { issued, tickets, counts, config } = parts;
  const { jobNames } = parts.issuers;
  const common = { path: '/tokens', role: 'admin' } as const;
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the tokens that the mirror has issued, the newest first',
      answer: tokenListSchema,
      handle: async () => ({
        ...(await counts.tokenUses.addTo(await issued.list())),
        jobs: (await jobNames.list()).map(({ name, until }) => ({ name, expiresAt: new Date(until).toISOString() })),
      }),
    }),
    route({
      ...common,
      method: 'post',
      summary: 'Create a token',
      isChange: true,
      body: request,
      status: 201,
      answer: newTokenSchema,
      handle: async ({ body: { lifetime, ...grant }, res }) => {
        if (grant.name === 'anonymous' || config.access.tokens.some(({ name }) => name === grant.name))
          throw new LarderError('INVALID_REQUEST', `another client has the name ${grant.name}`, {
            hint: 'choose another',
          });
        for (const address of grant.addresses ?? []) checkReadable(address, config);
        res.set('Cache-Control', 'no-store');
        const warnings = listTokenWarnings(grant, config);
        const token = await issued.create(grant, lifetime, clientOf(res).name);
        return { ...token, ...(warnings.length > 0 && { warnings }) };
      },
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Revoke tokens and their download links',
      isChange: true,
      body: z.strictObject({
        tokens: z
          .array(z.string())
          .min(1)
          .describe('IDs, SHA-256 hashes, or names for all of their tokens and job tokens'),
      }),
      answer: revokedTokensSchema,
      handle: async ({ body }) => {
        const active = (await jobNames.list()).map(({ name }) => name);
        const findJobs = (text: string): string[] => active.filter((name) => name.toLowerCase() === text.toLowerCase());
        const revoked = await issued.revoke(body.tokens, (text) => findJobs(text).length > 0);
        const jobs = [...new Set(body.tokens.flatMap(findJobs))];
        if (jobs.length > 0) await jobNames.revoke(jobs, config.access.jobTokens.lifetime);
        const owners = new Set<string | undefined>([...revoked.map(({ name }) => name), ...jobs]);
        return { revoked, jobs, remaining: (await issued.list()).filter(({ by }) => owners.has(by)) };
      },
    }),
    ...ownTokenRoutes(parts),
    route({
      method: 'post',
      path: '/session',
      summary: "Put the client's token into a cookie, for the web UI",
      role: 'read',
      answer: z.object({ key: z.string().describe('The cookie counts only with this in the header Larder-Session') }),
      handle: async ({ req, res }) => {
        const { isAnonymous, refusal, expiresAt } = clientOf(res);
        const token = tokenIn(req);
        if (refusal) throw refusal;
        if (!token || sessionKeyIn(req) !== undefined)
          throw new LarderError('UNAUTHENTICATED', 'a session begins with a token, not with another session');
        if (isAnonymous) throw new LarderError('UNAUTHENTICATED', 'this mirror does not know the token');
        res.set('Cache-Control', 'no-store');
        return { key: await beginSession(res, token, expiresAt) };
      },
    }),
    route({
      method: 'post',
      path: '/sign-out',
      summary: "Revoke the client's own token, if it comes from a sign-in, and remove its cookie",
      role: 'read',
      isForSignIns: true,
      answer: z.object({}),
      handle: async ({ req, res }) => {
        const { id, name } = clientOf(res);
        if (await issued.signOut(id)) req.app.locals.audit.recordToken('signed out', req, name);
        endSession(res);
        return {};
      },
    }),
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
