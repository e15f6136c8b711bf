import * as z from 'zod';
import { type Dependencies, diagnose } from '../../operations/doctor/doctor.ts';
import { type Route, route } from './route.ts';

const check = z.object({
  subject: z.string(),
  name: z.string(),
  verdict: z.enum(['ok', 'failed', 'not checked']),
  detail: z.string(),
});

export function doctorRoutes(dependencies: Dependencies): Route[] {
  const targets = z.array(z.string()).max(100).describe('Private addresses and URLs of repositories, for credentials');
  return [
    route({
      method: 'post',
      path: '/doctor',
      summary: 'Check upstreams, git, Redis, the store and the certificate',
      role: 'admin',
      body: z.strictObject({ targets: targets.default([]) }).prefault({}),
      answer: z.object({ checks: z.array(check) }),
      handle: async ({ body }) => ({ checks: await diagnose(dependencies, body.targets) }),
    }),
  ];
}
