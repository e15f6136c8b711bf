import type { Request } from 'express';
import * as z from 'zod';
import { type Dependencies, diagnose } from '../doctor/doctor.ts';
import type { Arrival } from '../doctor/public-url.ts';
import { type Route, route } from '../http/route.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import type { Infer } from '../schemas.ts';
import { checkSchema } from '../upstream/doctor/examination.ts';
import type { AdminParts } from './parts.ts';

const PROXY_HEADERS = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip'];

const diagnosisSchema = z.object({ checks: z.array(checkSchema) });
export type Diagnosis = Infer<typeof diagnosisSchema>;

export function doctorRoutes(parts: AdminParts): Route[] {
  const dependencies: Dependencies = {
    ...parts,
    listOffered: (address) => parts.mirrors.for(OPERATOR).open({ kind: 'module', address }).versions(),
    describeModule: (module, version) => parts.mirrors.for(OPERATOR).openModule(module).describe(version),
  };
  const targets = z.array(z.string()).max(100).describe('Private addresses and URLs of repositories, for credentials');
  return [
    route({
      method: 'post',
      path: '/doctor',
      summary: 'Check upstreams, sign-in, git, Redis, the store, the audit log, the certificate and publicUrl',
      role: 'admin',
      body: z.strictObject({ targets: targets.default([]) }).prefault({}),
      answer: diagnosisSchema,
      handle: async ({ body, req }) => ({ checks: await diagnose(dependencies, body.targets, arrivalOf(req)) }),
    }),
  ];
}

function arrivalOf(req: Request): Arrival {
  const hasProxyHeaders = PROXY_HEADERS.some((name) => name in req.headers);
  return { host: req.get('host'), askedAt: req.get('larder-url'), hasProxyHeaders };
}
