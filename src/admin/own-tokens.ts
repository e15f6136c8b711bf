import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { clientOf } from '../http/access.ts';
import { type Route, route } from '../http/route.ts';
import { createdTokenSchema, issuedTokenSchema } from '../policy/identity/issued-tokens.ts';
import { checkReadable } from '../policy/rules/rules.ts';
import type { Infer } from '../schemas.ts';
import { duration } from '../settings/units.ts';
import type { AdminParts } from './parts.ts';
import { tokenAddresses, tokenName, usesSince } from './token-schemas.ts';

/** Keeps state/tokens.json small: any person can add to it, and every replica reads all of it after each change. */
const MAX_ADDRESSES_LENGTH = 2_000;

const ownTokenListSchema = z.object({
  tokens: z.array(issuedTokenSchema),
  usesSince,
  longestLifetime: z.string().describe('Such as 30d'),
});
export type OwnTokenList = Infer<typeof ownTokenListSchema>;

/** The routes with which people manage their own tokens. Each needs the token of a sign-in to the web UI or a command. */
export function ownTokenRoutes({ issued, counts, config }: AdminParts): Route[] {
  const common = { path: '/own-tokens', role: 'read' } as const;
  const longestMs = (): number => {
    if (config.access.login) return config.access.login.lifetime;
    const hint = 'an operator can set access.login, or run larder create-token';
    throw new LarderError('FORBIDDEN', 'this mirror signs no people in', { hint });
  };
  return [
    route({
      ...common,
      method: 'get',
      summary: 'List the other tokens of the person who has signed in, the newest first',
      answer: ownTokenListSchema,
      handle: async ({ res }) => ({
        longestLifetime: formatDuration(longestMs()),
        ...(await counts.tokenUses.addTo(await issued.listOwn(clientOf(res).id))),
      }),
    }),
    route({
      ...common,
      method: 'post',
      summary: 'Create a token that reads within the rights of the person who has signed in',
      isChange: true,
      body: z.strictObject({
        label: tokenName.describe('What it is used for'),
        addresses: tokenAddresses
          .refine(
            (list = []) => list.join().length <= MAX_ADDRESSES_LENGTH,
            // A function, because the first `toLocaleString` loads locale data, which would slow every start.
            {
              error: () =>
                `the patterns are over the limit of ${MAX_ADDRESSES_LENGTH.toLocaleString('en')} characters; name fewer or shorter ones`,
            },
          )
          .describe('By default all that the person may read'),
        lifetime: duration.optional().describe('By default and at most access.login.lifetime'),
      }),
      status: 201,
      answer: createdTokenSchema,
      handle: ({ body: { label, addresses, lifetime = longestMs() }, res }) => {
        if (lifetime <= 0 || lifetime > longestMs()) {
          const message = `the lifetime must be above 0s and at most ${formatDuration(longestMs())}`;
          throw new LarderError('INVALID_REQUEST', message, { hint: 'access.login.lifetime sets this limit' });
        }
        for (const address of addresses ?? []) checkReadable(address, config);
        res.set('Cache-Control', 'no-store');
        return issued.createOwn(clientOf(res).id, label, addresses, lifetime);
      },
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Revoke tokens of the person who has signed in',
      isChange: true,
      body: z.strictObject({ ids: z.array(z.string()).min(1) }),
      answer: z.object({ revoked: z.array(issuedTokenSchema) }),
      handle: async ({ body, res }) => ({ revoked: await issued.revokeOwn(clientOf(res).id, body.ids) }),
    }),
  ];
}

/** Writes milliseconds as a setting does, in the largest unit that divides them. */
function formatDuration(ms: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 });
  const [unit, size] = units.find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / size}${unit}`;
}
