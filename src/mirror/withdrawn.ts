/**
 * Records which stored versions of an address their publisher has withdrawn. The record is a file in the store, so it
 * is also available after a restart, during an outage of the origin and while the mirror is sealed.
 */
import * as z from 'zod';
import type { Version } from '../address/version.ts';
import { LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { Catalog } from '../storage/catalog.ts';
import { WITHDRAWN_FILE } from '../storage/listing.ts';

const noteSchema = z.object({ versions: z.array(z.string()) });

/** Returns the withdrawn versions of the address with this directory. @throws INTEGRITY, STORAGE */
export async function readWithdrawn(catalog: Catalog, directory: string): Promise<readonly Version[]> {
  const path = `${directory}/${WITHDRAWN_FILE}`;
  const text = (await catalog.find(path)) && (await catalog.readText(path));
  if (text === undefined) return [];
  const note = parseDisposable(noteSchema, text);
  if (note) return note.versions;
  const hint = 'it is written again with the next list of the origin; on a sealed mirror, restore or remove it';
  throw new LarderError('INTEGRITY', `${path} is damaged, so it is not known which versions are withdrawn`, { hint });
}

/**
 * Adds versions to the record, and returns all that it now has. A damaged record is replaced only if `listed` is given.
 * @param listed all versions that the origin lists now; they are removed from the record
 * @throws INTEGRITY, STORAGE
 */
export async function noteWithdrawn(
  catalog: Catalog,
  directory: string,
  withdrawn: readonly Version[],
  listed?: ReadonlySet<Version>,
): Promise<readonly Version[]> {
  const noted = await readWithdrawn(catalog, directory).catch((error: LarderError) => {
    if (error.code !== 'INTEGRITY' || !listed) throw error;
  });
  const versions = [...new Set([...(noted ?? []), ...withdrawn])].filter((version) => !listed?.has(version));
  if (noted && `${noted}` === `${versions}`) return versions;
  const path = `${directory}/${WITHDRAWN_FILE}`;
  await (versions.length > 0 ? catalog.writeText(path, JSON.stringify({ versions })) : catalog.remove(path));
  return versions;
}
