import * as z from 'zod';
import { time } from '../http/schemas.ts';
import { rights } from '../settings/schema.ts';

export const tokenName = z
  .string()
  .trim()
  .regex(/^\P{C}{1,200}$/u, 'write one line of at most 200 characters');
export const tokenAddresses = rights.addresses.refine(
  (list) => list?.length !== 0,
  'name a pattern, or leave the list out',
);

export const issuedToken = z.object({
  id: z.string(),
  name: z.string(),
  ...rights,
  by: z.string().optional().describe('Who has created it; missing for a sign-in'),
  label: z.string().optional().describe("What a person's own token is used for"),
  createdAt: time,
  expiresAt: time,
});
export const createdToken = issuedToken.extend({ token: z.string().describe('The secret, which cannot be had again') });
