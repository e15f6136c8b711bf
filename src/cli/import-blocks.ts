import { hasCode } from '../errors.ts';
import type { ImportedBlocks } from '../policy/inherited-blocks.ts';
import type { Problem } from '../terraform/input.ts';
import { MANIFEST_FILE, type Manifest } from '../transfer/manifest.ts';
import type { Server } from './admin-client.ts';

interface BlockReport {
  readonly changes?: ImportedBlocks;
  readonly rows: readonly string[][];
  readonly notes: readonly string[];
  readonly problems: readonly Problem[];
}

/** Gives the mirror the blocks of an export, and says what has changed. @throws a refusal of the server */
export async function importBlocks(server: Server, { blocks, since }: Manifest, dryRun = false): Promise<BlockReport> {
  if (!blocks) return { rows: [], notes: [], problems: [] };
  let changes: ImportedBlocks;
  try {
    changes = await server.json<ImportedBlocks>('/admin/files/blocks.json', 'PUT', { ...blocks, dryRun });
  } catch (error) {
    // An empty list is not missed. If the server is no Larder at all, the import of the files reports that.
    if (blocks.blocks.length === 0 && hasCode(error, 'NOT_FOUND', 'UPSTREAM_INVALID'))
      return { rows: [], notes: [], problems: [] };
    if (!hasCode(error, 'NOT_FOUND')) throw error;
    const message = 'its blocks were not imported, because the server is older than 0.4';
    return { rows: [], notes: [], problems: [{ file: MANIFEST_FILE, message }] };
  }
  const { added, lifted, ignored, previous } = changes;
  const verb = dryRun ? 'would be' : 'is';
  const rows = [
    ...added.map(({ pattern, origin, reason }) => [pattern, `${verb} blocked, as at ${origin}: ${reason}`]),
    ...lifted.map(({ pattern, origin }) => [pattern, `${verb} no longer blocked, as at ${origin}`]),
  ];
  const notes = [];
  if (ignored === 'older')
    notes.push(`the blocks stay as they are, because the later export of ${previous} has been imported`);
  if (ignored === 'own' && blocks.blocks.length > 0)
    notes.push('the blocks stay as they are, because this mirror wrote the export');
  if (!ignored && since && (previous ?? '') < since)
    notes.push(`this export follows the one of ${since}, which was skipped here`);
  return { changes, rows, notes, problems: [] };
}
