import * as z from 'zod';
import { parsePlatform } from '../address/address.ts';
import { KIND_NAMES } from '../address/pattern.ts';

export const file = z.strictObject({ path: z.string(), text: z.string() });
export const platforms = z.array(z.string().transform(parsePlatform)).describe('Such as linux_amd64');
export const patterns = z.array(z.string()).describe('Such as "registry.terraform.io/hashicorp/aws ~> 5.0"');
export const problems = z.array(z.object({ file: z.string(), line: z.number().optional(), message: z.string() }));
export const startedJob = z.object({ job: z.string().describe('The ID of the job') });
export const time = z.iso.datetime();
export const kind = z.enum(KIND_NAMES);
export const paging = z.object({
  offset: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(20_000).default(25),
});
export const paged = z.object({ total: z.number(), offset: z.number(), limit: z.number() });
