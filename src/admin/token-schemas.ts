import * as z from 'zod';
import { time } from '../schemas.ts';
import { rights } from '../settings/schema.ts';

export const tokenName = z
  .string()
  .trim()
  .regex(/^\P{C}{1,200}$/u, 'write one line of at most 200 characters');
export const usesSince = time
  .optional()
  .describe('Uses before this time may be missing from lastUsedAt. Missing when the uses cannot be read');
export const tokenAddresses = rights.addresses.refine(
  (list) => list?.length !== 0,
  'name a pattern, or leave the list out',
);
