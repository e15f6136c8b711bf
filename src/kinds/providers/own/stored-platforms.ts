/** Tells which archives of an own provider a store must have. A release also names platforms that were never imported. */
import * as z from 'zod';
import { archiveName, type Program } from '../../../address/archive.ts';
import type { Build } from '../../../address/format.ts';
import type { Version } from '../../../address/version.ts';
import type { Listing } from '../../../storage/listing.ts';
import { ownProviderLayout, recordName } from '../layout.ts';
import { releaseSchema } from '../release.ts';

export const ownRecordSchema = releaseSchema.extend({
  /** The platforms that were published or imported here. It is not exported, and 0.6 neither writes nor reads it. */
  storedPlatforms: z.array(z.string()).optional(),
});
export type OwnRecord = z.infer<typeof ownRecordSchema>;

/** Lists the platforms of a version whose archives are or were in the store. @param listing of the provider's directory */
export function listStoredPlatforms(program: Program, version: Version, record: OwnRecord, listing: Listing): Build[] {
  const all = Object.keys(record.packages);
  const nameOf = (build: Build): string => archiveName({ program, version, build });
  const hasFile = (build: Build): boolean =>
    listing.has(nameOf(build)) || listing.has(ownProviderLayout.hashPathOf(nameOf(build)));
  // For a record of 0.6, only the order tells: `publish` writes the record after all archives, and `import` before any.
  const recordedAt = listing.get(recordName(version))?.modifiedAt ?? 0;
  const wasPublished = all.some((build) => (listing.get(nameOf(build))?.modifiedAt ?? recordedAt) < recordedAt);
  const noted = record.storedPlatforms ?? (wasPublished || !all.some(hasFile) ? all : []);
  return all.filter((build) => noted.includes(build) || hasFile(build));
}
