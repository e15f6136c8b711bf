import * as z from 'zod';
import { minuteSchema, type Traffic } from '../activity/traffic.ts';
import { TOOL_HOST } from '../address/tool.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import { withinResponsive } from '../common/responsive-time.ts';
import {
  countStored,
  describeWithdrawn,
  NOTHING_STORED,
  type Store,
  storedCountsSchema,
} from '../inventory/inventory.ts';
import type { Blocks } from '../policy/rules/blocks.ts';
import { type Infer, time } from '../schemas.ts';
import { listClis } from '../settings/clis.ts';
import type { Config } from '../settings/schema.ts';
import { describeRedis } from '../settings/summary.ts';
import type { HostHealth } from '../upstream/health/health.ts';
import { checkAuditLog } from './audit-log.ts';
import type { Dependencies } from './doctor.ts';

const AUDIT_LOG_MS = 2_000;

const hostSchema = z.object({
  hostname: z.string(),
  isAsked: z.boolean().optional().describe('Whether this replica has sent it a request since its start'),
  lastTrouble: z.object({ at: time, message: z.string() }).optional(),
});

export const statusSchema = z.object({
  sealed: z.boolean(),
  store: z.object({
    id: z.string().optional().describe('For the setting storeId; missing for a new store that cannot be written'),
    announcement: z.string().optional().describe('For a day after a start has found the store empty'),
  }),
  redis: z.string().nullable().optional().describe('The Redis servers that this replica uses, or null if it uses none'),
  warnings: z.array(z.string()).describe('What fails although clients are served, such as Redis'),
  registries: z.array(hostSchema),
  otherHosts: z
    .array(hostSchema.extend({ serves: z.enum(['CLIs', 'tools', 'git']) }))
    .describe('The hosts that are no registries. A git host is listed if it is in the settings or has been in trouble'),
  stored: storedCountsSchema.extend({ limit: z.number().nullable() }),
  traffic: z.array(minuteSchema),
  unknown: z
    .array(z.enum(['stored', 'traffic']))
    .describe('The fields whose figures could not be read, and mean nothing'),
});
export type Status = Infer<typeof statusSchema>;
type HostStatus = Status['registries'][number];
type Figures = Status['unknown'][number];

/**
 * Says what is wrong, what is stored, when each host was last in trouble, and what the last hour was like. Sizes are
 * in bytes. It also answers while the store fails: a warning then says which figures are missing.
 * @param listWarnings tells what is wrong with background work, and with the content of each kind
 */
export async function readStatus(
  inventory: Store,
  blocks: Blocks,
  traffic: Traffic,
  { config, upstreamClient, redis, stateStore, isSealed }: Dependencies,
  listWarnings: () => Promise<readonly string[]>,
): Promise<Status> {
  const { limits, log } = config;
  const unknown = new Map<Figures, string>(); // each with its warning
  const fromStore = async <T>(figures: Figures, read: () => Promise<T>, none: T): Promise<T> => {
    let reason = 'the store is unreachable';
    try {
      if (!stateStore.failure) return await read();
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      reason = explain(error);
    }
    const name = figures === 'stored' ? 'what is stored' : figures;
    unknown.set(figures, `the figures of ${name} are not known: ${reason}`);
    return none;
  };
  const readStored = async () => ({
    stored: await countStored(inventory),
    withdrawn: await describeWithdrawn(inventory, (subject) => blocks.find(subject) !== undefined),
  });
  const { stored, withdrawn } = await fromStore('stored', readStored, { stored: NOTHING_STORED, withdrawn: [] });
  const minutes = await fromStore('traffic', () => traffic.list(), []);
  const redisWarnings = redis?.guard.failure ? [redis.guard.failure] : [];
  const auditLogWarnings = log.audit ? await findAuditLogFailures(log.audit) : [];
  await upstreamClient.health.readPauses();
  const hosts = describeHosts(config, upstreamClient.health);
  return {
    sealed: isSealed(),
    store: { id: stateStore.storeId, announcement: stateStore.announceIfNew() },
    redis: describeRedis(config.redis) ?? null,
    warnings: [
      ...redisWarnings,
      ...stateStore.warnings(),
      ...auditLogWarnings,
      ...(await listWarnings()),
      ...upstreamClient.health.describe(),
      ...withdrawn,
      ...unknown.values(),
    ],
    ...hosts,
    stored: { ...stored, limit: limits.disk },
    traffic: minutes,
    unknown: [...unknown.keys()],
  };
}

function describeHosts(config: Config, health: HostHealth): Pick<Status, 'registries' | 'otherHosts'> {
  const troubles = health.listLastTroubles();
  const describe = (hostname: string, serves?: 'CLIs' | 'tools' | 'git'): HostStatus => {
    const gitHost = serves === 'git' ? hostname : undefined;
    const last = troubles.find(({ upstream }) => hostname === (gitHost ? upstream.gitHost : upstream.hostname));
    return {
      hostname,
      isAsked: health.hasAsked({ hostname, gitHost }),
      lastTrouble: last && { at: new Date(last.at).toISOString(), message: last.message },
    };
  };
  const describeOthers = (serves: 'CLIs' | 'tools' | 'git', hostnames: string[]): Status['otherHosts'] =>
    Array.from(new Set(hostnames), (hostname) => ({ ...describe(hostname, serves), serves }));
  const cliHosts = listClis(config.clis).map(({ hostname }) => hostname);
  const toolHosts = config.tools.releases.length > 0 ? [TOOL_HOST] : [];
  const gitHosts = [...Object.keys(config.git), ...troubles.flatMap(({ upstream }) => upstream.gitHost ?? [])];
  return {
    registries: Object.keys(config.upstreams.hosts).map((hostname) => describe(hostname)),
    otherHosts: [
      ...describeOthers('CLIs', cliHosts),
      ...describeOthers('tools', toolHosts),
      ...describeOthers('git', gitHosts),
    ],
  };
}

function findAuditLogFailures(file: string): Promise<string[]> {
  const tooLate = () => new LarderError('STORAGE', `the disk of ${file} does not answer`);
  return withinResponsive(AUDIT_LOG_MS, checkAuditLog(file), tooLate).then(
    () => [],
    (error) => [`the audit log fails: ${explain(error)}`],
  );
}
