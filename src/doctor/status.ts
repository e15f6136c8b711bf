import type { Traffic } from '../activity/traffic.ts';
import { within } from '../async.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Store } from '../inventory/inventory.ts';
import { countStored, NOTHING_STORED } from '../inventory/inventory.ts';
import { checkAuditLog } from './audit-log.ts';
import type { Dependencies } from './doctor.ts';

const AUDIT_LOG_MS = 2_000;

type Figures = 'stored' | 'traffic';

export type Status = Awaited<ReturnType<typeof readStatus>>;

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
) {
  const unknown: Figures[] = [];
  const ofUnknown: string[] = [];
  const fromStore = async <T>(figures: Figures, read: () => Promise<T>, none: T): Promise<T> => {
    let reason = 'the store is unreachable';
    try {
      if (!store.failure) return await read();
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      reason = explain(error);
    }
    unknown.push(figures);
    ofUnknown.push(`the figures of ${figures === 'stored' ? 'what is stored' : figures} are not known: ${reason}`);
    return none;
  };
  const stored = await fromStore('stored', () => countStored(inventory), NOTHING_STORED);
  const minutes = await fromStore('traffic', () => traffic.list(), []);
  const ofRedis = redis?.guard.failure ? [redis.guard.failure] : [];
  const ofAuditLog = log.audit ? await findAuditLogFailures(log.audit) : [];
  return {
    sealed: isSealed(),
    warnings: [
      ...ofRedis,
      ...store.warnings(),
      ...ofAuditLog,
      ...(await listWarnings()),
      ...client.health.describe(),
      ...ofUnknown,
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
