import * as z from 'zod';

export const patterns = z.array(z.string()).describe('Such as "registry.terraform.io/hashicorp/aws ~> 5.0"');
export const startedJob = z.object({ job: z.string().describe('The ID of the job') });
export { kind, time } from '../schemas.ts';
