import * as z from 'zod';
import { rights } from '../settings/schema.ts';

export const tokenName = z
  .string()
  .trim()
  .regex(/^\P{C}{1,200}$/u, 'write one line of at most 200 characters');
export const tokenAddresses = rights.addresses.refine(
  (list) => list?.length !== 0,
  'name a pattern, or leave the list out',
);
