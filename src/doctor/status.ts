import * as z from 'zod';
import { minuteSchema, type Traffic } from '../activity/traffic.ts';
import { within } from '../async.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import { countStored, NOTHING_STORED, type Store, storedCountsSchema } from '../inventory/inventory.ts';
import { type Infer, time } from '../schemas.ts';
import { checkAuditLog } from './audit-log.ts';
import type { Dependencies } from './doctor.ts';

const AUDIT_LOG_MS = 2_000;

export const statusSchema = z.object({
  sealed: z.boolean(),
  warnings: z.array(z.string()).describe('What fails although clients are served, such as Redis'),
  registries: z.array(
    z.object({ hostname: z.string(), lastTrouble: z.object({ at: time, message: z.string() }).optional() }),
  ),
  stored: storedCountsSchema.extend({ limit: z.number().nullable() }),
  traffic: z.array(minuteSchema),
  unknown: z
    .array(z.enum(['stored', 'traffic']))
    .describe('The fields whose figures could not be read, and mean nothing'),
});
export type Status = Infer<typeof statusSchema>;
type Figures = Status['unknown'][number];

/**
 * Says what is wrong, what is stored, when each registry was last in trouble, and what the last hour was like. Sizes are
 * in bytes. It also answers while the store fails: a warning then says which figures are missing.
 * @param listWarnings tells what is wrong with background work, and with the content of each kind
 */
export async function readStatus(
  inventory: Store,
  traffic: Traffic,
  { config: { upstreams, limits, log }, client, redis, store, isSealed }: Dependencies,
  listWarnings: () => Promise<readonly string[]>,
): Promise<Status> {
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
      lastTrouble: client.troubles.get(hostname),
    })),
    stored: { ...stored, limit: limits.disk },
    traffic: minutes,
    unknown,
  };
}

function findAuditLogFailures(file: string): Promise<string[]> {
  const tooLate = () => new LarderError('STORAGE', `the disk of ${file} does not answer`);
  return within(AUDIT_LOG_MS, checkAuditLog(file), tooLate).then(
    () => [],
    (error) => [`the audit log fails: ${explain(error)}`],
  );
}
