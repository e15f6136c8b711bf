import * as z from 'zod';
import { parsePlatform } from '../address/address.ts';

export const file = z.strictObject({ path: z.string(), text: z.string() });
export const platforms = z.array(z.string().transform(parsePlatform)).describe('Such as linux_amd64');
export const patterns = z.array(z.string()).describe('Such as "registry.terraform.io/hashicorp/aws ~> 5.0"');
export const problems = z.array(z.object({ file: z.string(), line: z.number().optional(), message: z.string() }));
export const startedJob = z.object({ job: z.string().describe('The ID of the job') });
export { kind, time } from '../schemas.ts';
