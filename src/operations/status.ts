import type { Catalog } from '../storage/catalog.ts';
import type { Dependencies } from './doctor/doctor.ts';
import { packagesOf } from './stored-files.ts';
import type { Traffic } from './traffic.ts';

export type Status = Awaited<ReturnType<typeof readStatus>>;

/** Says what is stored, when each registry was last in trouble, and what the last hour was like. Sizes are in bytes. */
export async function readStatus(
  catalog: Catalog,
  traffic: Traffic,
  { config: { upstreams, limits }, client: { troubles }, redis, sealState, isSealed }: Dependencies,
) {
  return {
    sealed: isSealed(),
    warnings: [redis?.guard.failure, sealState.failure].filter((warning) => warning !== undefined),
    registries: Object.keys(upstreams.hosts).map((hostname) => ({ hostname, lastTrouble: troubles.get(hostname) })),
    stored: { ...(await countStored(catalog)), limit: limits.disk },
    traffic: await traffic.list(),
  };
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
