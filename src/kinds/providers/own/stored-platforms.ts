/** Tells which archives of an own provider a store must have. A release also names platforms that were never imported. */
import * as z from 'zod';
import { archiveName, type Program } from '../../../address/archive.ts';
import type { Build } from '../../../address/format.ts';
import type { Version } from '../../../address/version.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { Listing } from '../../../storage/listing.ts';
import type { SharedParts } from '../../kind.ts';
import { ownProviderLayout, recordName, recordPath } from '../layout.ts';
import { releaseSchema } from '../release.ts';

export const ownRecordSchema = releaseSchema.extend({
  /** The platforms that were published or imported here. It is not exported, and 0.6 neither writes nor reads it. */
  storedPlatforms: z.array(z.string()).optional(),
});
export type OwnRecord = z.infer<typeof ownRecordSchema>;
export type RecordStore = Pick<SharedParts, 'files' | 'catalog'>;

/** Lists the platforms of a version whose archives are or were in the store. @param listing of the provider's directory */
export function listStoredPlatforms(program: Program, version: Version, record: OwnRecord, listing: Listing): Build[] {
  const all = Object.keys(record.packages);
  const nameOf = (build: Build): string => archiveName({ program, version, build });
  const hasFile = (build: Build): boolean =>
    listing.has(nameOf(build)) || listing.has(ownProviderLayout.hashPathOf(nameOf(build)));
  // A record of 0.6 lists none, so file times decide: `publish` writes the record after all archives, and `import` before any.
  const recordedAt = listing.get(recordName(version))?.modifiedAt ?? 0;
  const wasPublished = all.some((build) => (listing.get(nameOf(build))?.modifiedAt ?? recordedAt) < recordedAt);
  const noted = record.storedPlatforms ?? (wasPublished || !all.some(hasFile) ? all : []);
  return all.filter((build) => noted.includes(build) || hasFile(build));
}

/** Adds platforms to those that the record of a version lists as stored. The caller holds the record's lock. @throws STORAGE */
export async function noteStoredPlatforms(
  { files, catalog }: RecordStore,
  program: Program,
  version: Version,
  builds: readonly Build[],
  confirmLock: () => void,
): Promise<void> {
  const path = recordPath(program, version, ownProviderLayout);
  const listing = await catalog.list(ownProviderLayout.directoryOf(`${program}`));
  const record = parseDisposable(ownRecordSchema, await files.readText(path));
  if (!record) return; // it has just been purged
  const storedPlatforms = [...new Set([...listStoredPlatforms(program, version, record, listing), ...builds])];
  if (storedPlatforms.length === record.storedPlatforms?.length) return;
  confirmLock();
  await catalog.writeText(path, JSON.stringify({ ...record, storedPlatforms }));
}

/** Downloads from a private namespace are stored in `own-providers/` too. Unlike published releases, they list protocols. */
export function isFromRegistry({ storedPlatforms, protocols }: OwnRecord): boolean {
  return !storedPlatforms && protocols.length > 0;
}
