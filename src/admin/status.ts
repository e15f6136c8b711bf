import type { Request } from 'express';
import * as z from 'zod';
import { explain } from '../common/errors.ts';
import { type Dependencies, diagnose, diagnosisSchema } from '../doctor/doctor.ts';
import type { Arrival } from '../doctor/public-url.ts';
import { readStatus, statusSchema } from '../doctor/status.ts';
import { type Route, route } from '../http/route.ts';
import { listInventory } from '../inventory/inventory.ts';
import { overviewSchema, summarize } from '../inventory/overview.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import { describeExpiring } from '../policy/identity/issued-tokens.ts';
import type { Infer } from '../schemas.ts';
import { keepAlive } from './keep-alive.ts';
import type { AdminParts } from './parts.ts';

const PROXY_HEADERS = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip'];

const resumedSchema = z.object({ ended: z.array(z.object({ host: z.string(), message: z.string() })) });
export type Resumed = Infer<typeof resumedSchema>;

export function statusRoutes(parts: AdminParts): Route[] {
  const { allKinds, inventory, counts, background, artifacts, issued, mirrors, upstreamClient } = parts;
  const { blocks } = parts.policy;
  const listWarnings = async (): Promise<string[]> => [
    ...parts.overload.listWarnings(),
    ...background.failures(),
    ...(await listFailedSchedules(parts)),
    ...(await artifacts.disputes.describe()),
    ...((await issued.listExpiring()) ?? []).map(describeExpiring),
    ...(await Promise.all(allKinds.map((kind) => kind.listWarnings?.() ?? []))).flat(),
  ];
  const dependencies: Dependencies = {
    ...parts,
    listOffered: (address) => mirrors.for(OPERATOR).open({ kind: 'module', address }).versions(),
    describeModule: (module, version) => mirrors.for(OPERATOR).openModule(module).describe(version),
  };
  const targets = z
    .array(z.string())
    .max(100)
    .describe('Addresses and URLs of repositories, to check their credentials and downloads');
  const hosts = z.array(z.string()).max(100).describe('As the status names them; by default all hosts');
  return [
    route({
      method: 'get',
      path: '/status',
      summary: 'Get the state of the store and the registries, and the traffic of the last hour',
      role: 'admin',
      answer: statusSchema,
      handle: () => readStatus(inventory, blocks, counts.traffic, parts, listWarnings),
    }),
    route({
      method: 'get',
      path: '/overview',
      summary: 'Get the traffic of the last 30 days, the most used addresses, and who uses old or blocked versions',
      role: 'admin',
      answer: overviewSchema,
      handle: async () => {
        const [period, usage, stored] = await Promise.all([
          counts.days.readPeriod(),
          counts.usage.read(),
          listInventory(inventory, []),
        ]);
        return summarize({ period, usage, stored, findBlock: (subject) => blocks.find(subject)?.reason });
      },
    }),
    route({
      method: 'post',
      path: '/doctor',
      summary: 'Check upstreams, sign-in, git, Redis, the store, the audit log, the certificate and publicUrl',
      role: 'admin',
      body: z.strictObject({ targets: targets.default([]) }).prefault({}),
      answer: diagnosisSchema,
      handle: ({ body, req, res }) => keepAlive(res, diagnose(dependencies, body.targets, arrivalOf(req))),
    }),
    route({
      method: 'post',
      path: '/resume',
      summary: 'End the pauses that upstream hosts have asked for, at all replicas',
      role: 'admin',
      isChange: true,
      body: z.strictObject({ hosts: hosts.default([]) }).prefault({}),
      answer: resumedSchema,
      handle: async ({ body }) => ({ ended: await upstreamClient.health.endPauses(body.hosts) }),
    }),
  ];
}

async function listFailedSchedules({ stateStore, scheduleRuns }: AdminParts): Promise<string[]> {
  if (stateStore.failure) return []; // the status already warns about the store
  return scheduleRuns.listFailures().catch((error) => [`the results of schedules are not known: ${explain(error)}`]);
}

function arrivalOf(req: Request): Arrival {
  const hasProxyHeaders = PROXY_HEADERS.some((name) => name in req.headers);
  return { host: req.get('host'), askedAt: req.get('larder-url'), hasProxyHeaders };
}
