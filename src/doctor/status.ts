import type { Traffic } from '../activity/traffic.ts';
import { within } from '../async.ts';
import type { Background } from '../background.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import { packagesOf } from '../inventory/stored-files.ts';
import type { Catalog } from '../storage/catalog.ts';
import { checkAuditLog } from './audit-log.ts';
import type { Dependencies } from './doctor.ts';

const AUDIT_LOG_MS = 2_000;

type Figures = 'stored' | 'traffic';

export type Status = Awaited<ReturnType<typeof readStatus>>;

/**
 * Says what is wrong, what is stored, when each registry was last in trouble, and what the last hour was like. Sizes are
 * in bytes. It also answers while the store fails: a warning then says which figures are missing.
 */
export async function readStatus(
  catalog: Catalog,
  traffic: Traffic,
  { config: { upstreams, limits, log }, client, redis, store, isSealed }: Dependencies,
  background: Background,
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
  const nothing = { providers: 0, modules: 0, repositories: 0, files: 0, bytes: 0 };
  const stored = await fromStore('stored', () => countStored(catalog), nothing);
  const minutes = await fromStore('traffic', () => traffic.list(), []);
  const ofRedis = redis?.guard.failure ? [redis.guard.failure] : [];
  const ofAuditLog = log.audit ? await findAuditLogFailures(log.audit) : [];
  return {
    sealed: isSealed(),
    warnings: [
      ...ofRedis,
      ...store.warnings(),
      ...ofAuditLog,
      ...background.failures(),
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

async function countStored(
  catalog: Catalog,
): Promise<Record<'providers' | 'modules' | 'repositories' | 'files' | 'bytes', number>> {
  const { bytes, directories } = await catalog.survey();
  const counts = { providers: 0, modules: 0, repositories: 0, files: 0, bytes };
  const counting = Array.from(directories, async ([directory, { artifacts }]) => {
    counts.files += artifacts;
    if (directory.startsWith('repositories/')) counts.repositories += artifacts;
    if (directory.startsWith('providers/') && artifacts > 0) counts.providers += 1;
    if (!directory.startsWith('modules/')) return;
    if ((await packagesOf(catalog, directory, await catalog.recall(directory))).length > 0) counts.modules += 1;
  });
  await Promise.all(counting);
  return counts;
}
