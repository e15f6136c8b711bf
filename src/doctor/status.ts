import * as z from 'zod';
import { minuteSchema, type Traffic } from '../activity/traffic.ts';
import { TOOL_HOST } from '../address/tool.ts';
import { within } from '../async.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import { countStored, NOTHING_STORED, type Store, storedCountsSchema } from '../inventory/inventory.ts';
import { type Infer, time } from '../schemas.ts';
import { listClis } from '../settings/clis.ts';
import { checkAuditLog } from './audit-log.ts';
import type { Dependencies } from './doctor.ts';

/** The status shows a failure of this age or less in place of the note that the upstream is slow. */
const RECENT_FAILURE_MS = 60_000;

const AUDIT_LOG_MS = 2_000;

const hostSchema = z.object({
  hostname: z.string(),
  lastTrouble: z.object({ at: time, message: z.string() }).optional(),
});

export const statusSchema = z.object({
  sealed: z.boolean(),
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
type Figures = Status['unknown'][number];

/**
 * Says what is wrong, what is stored, when each host was last in trouble, and what the last hour was like. Sizes are
 * in bytes. It also answers while the store fails: a warning then says which figures are missing.
 * @param listWarnings tells what is wrong with background work, and with the content of each kind
 */
export async function readStatus(
  inventory: Store,
  traffic: Traffic,
  { config, client, redis, store, isSealed }: Dependencies,
  listWarnings: () => Promise<readonly string[]>,
): Promise<Status> {
  const { upstreams, limits, log } = config;
  const unknown: Figures[] = [];
  const unknownWarnings: string[] = [];
  const fromStore = async <T>(figures: Figures, read: () => Promise<T>, none: T): Promise<T> => {
    let reason = 'the store is unreachable';
    try {
      if (!store.failure) return await read();
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      reason = explain(error);
    }
    unknown.push(figures);
    unknownWarnings.push(
      `the figures of ${figures === 'stored' ? 'what is stored' : figures} are not known: ${reason}`,
    );
    return none;
  };
  const stored = await fromStore('stored', () => countStored(inventory), NOTHING_STORED);
  const minutes = await fromStore('traffic', () => traffic.list(), []);
  const redisWarnings = redis?.guard.failure ? [redis.guard.failure] : [];
  const auditLogWarnings = log.audit ? await findAuditLogFailures(log.audit) : [];
  const troubles = findTroubles(client);
  return {
    sealed: isSealed(),
    warnings: [
      ...redisWarnings,
      ...store.warnings(),
      ...auditLogWarnings,
      ...(await listWarnings()),
      ...client.health.describe(),
      ...unknownWarnings,
    ],
    registries: Object.keys(upstreams.hosts).map((hostname) => ({
      hostname,
      lastTrouble: troubles.get(hostname),
    })),
    otherHosts: listOtherHosts(config, troubles),
    stored: { ...stored, limit: limits.disk },
    traffic: minutes,
    unknown,
  };
}

/** Returns the last failure of each upstream. One that is slow or silent is in trouble before any request has failed. */
function findTroubles({ troubles, health }: Dependencies['client']): Dependencies['client']['troubles'] {
  const found = new Map(troubles);
  for (const { name, registry, message } of health.listLate()) {
    const upstream = registry === 'git' ? `git ${name}` : registry;
    const hasJustFailed = Date.now() - Date.parse(troubles.get(upstream)?.at ?? '') < RECENT_FAILURE_MS;
    if (!hasJustFailed) found.set(upstream, { at: new Date().toISOString(), message });
  }
  return found;
}

function listOtherHosts(
  { clis, tools, git }: Dependencies['config'],
  troubles: Dependencies['client']['troubles'],
): Status['otherHosts'] {
  const troubledGitHosts = [...troubles.keys()].flatMap((key) => /^git (.+)/.exec(key)?.[1] ?? []);
  const describe = (serves: 'CLIs' | 'tools' | 'git', hostnames: string[]) =>
    Array.from(new Set(hostnames), (hostname) => {
      return { hostname, serves, lastTrouble: troubles.get(serves === 'git' ? `git ${hostname}` : hostname) };
    });
  return [
    ...describe(
      'CLIs',
      listClis(clis).map(({ hostname }) => hostname),
    ),
    ...describe('tools', tools.releases.length > 0 ? [TOOL_HOST] : []),
    ...describe('git', [...Object.keys(git), ...troubledGitHosts]),
  ];
}

function findAuditLogFailures(file: string): Promise<string[]> {
  const tooLate = () => new LarderError('STORAGE', `the disk of ${file} does not answer`);
  return within(AUDIT_LOG_MS, checkAuditLog(file), tooLate).then(
    () => [],
    (error) => [`the audit log fails: ${explain(error)}`],
  );
}
