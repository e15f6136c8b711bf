/** What `export --since` leaves out, because an earlier export has carried it. */

import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { LarderError } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import { repositoryLayout } from '../../kinds/repositories/layout.ts';
import { TRANSFERS, transferAt } from '../../kinds/transfers.ts';
import type { Carried } from '../../transfer/export-writer.ts';
import {
  explainRefusedManifest,
  ignoreMissing,
  MANIFEST_FILE,
  type Manifest,
  parseManifest,
} from '../../transfer/manifest.ts';

/**
 * Lists the files of an export and of all that came before it.
 * @param path of its manifest, or of its directory
 * @throws NOT_FOUND, INVALID_REQUEST
 */
export async function readCarried(path: string): Promise<Carried> {
  const file = (await stat(path).catch(ignoreMissing))?.isDirectory() ? join(path, MANIFEST_FILE) : path;
  const bytes = await readFile(file).catch(ignoreMissing);
  const hint = `give --since the ${MANIFEST_FILE} of the last export that the other side has imported`;
  if (!bytes) throw new LarderError('NOT_FOUND', `there is no ${file}`, { hint });
  const { files, earlier, blocks, refs = {} } = parse(file, bytes, hint);
  const own = Object.entries(files).map(([path, sha256]) => [path, { sha256, at: blocks?.at }] as const);
  // Without its refs, as in an export of 0.3, the other side cannot tell whether it has a bundle.
  const all = [...Object.entries(earlier ?? {}), ...own].filter(
    ([path]) => !repositoryLayout.isArtifact(path) || refs[path],
  );
  return { earlier: Object.fromEntries(all), refs, since: blocks?.at };
}

function parse(file: string, bytes: Buffer, hint: string): Manifest {
  try {
    return parseManifest(dirname(file), bytes);
  } catch (cause) {
    const message = `${file} is no manifest that this release can continue: ${explainRefusedManifest(bytes)}`;
    throw new LarderError('INVALID_REQUEST', message, { hint, cause });
  }
}

/** Returns whether a path still belongs to something stored. What has been purged is no longer expected on the other side. */
export function selectStored(inventory: readonly InventoryEntry[]): (path: string) => boolean {
  const paths = new Set(inventory.flatMap((entry) => TRANSFERS[entry.kind].pathsOf(entry)));
  return (path) => paths.has(path) || transferAt(path).isUnlisted(path, inventory);
}
