import { Pattern } from '../../address/pattern.ts';
import type { BlocksInForce } from '../../admin/blocks.ts';
import { hasCode, ignoreNotFound } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import type { BlockList, PassedBlock } from '../../policy/rules/block-list.ts';
import type { ImportedBlocks } from '../../policy/rules/inherited-blocks.ts';
import type { Problem } from '../../terraform/input.ts';
import { MANIFEST_FILE, type Manifest } from '../../transfer/manifest.ts';
import type { Server } from '../client/admin-client.ts';

interface BlockReport {
  readonly changes?: ImportedBlocks;
  readonly rows: readonly string[][];
  readonly notes: readonly string[];
  readonly problems: readonly Problem[];
  /** One note for each block that the mirror has not got, because it would disclose it. */
  readonly leftOut?: readonly string[] | undefined;
}

/** Gives the mirror the blocks of an export, and says what has changed. @throws a refusal of the server */
export async function importBlocks(server: Server, { blocks, since }: Manifest, dryRun = false): Promise<BlockReport> {
  if (!blocks) return { rows: [], notes: [], problems: [] };
  const disclosed = await listDisclosed(server, blocks);
  const list = { ...blocks, blocks: blocks.blocks.filter((block) => !disclosed.includes(block)) };
  let changes: ImportedBlocks;
  try {
    changes = await server.json<ImportedBlocks>('/admin/files/blocks.json', 'PUT', { ...list, dryRun });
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
  const leftOut = disclosed.map(
    ({ pattern }) =>
      `the block ${pattern} is left out, because the mirror has none of that private content and would show the block to anonymous clients; upgrade the mirror, and import it again`,
  );
  if (ignored === 'older')
    notes.push(`the blocks stay as they are, because the later export of ${previous} has been imported`);
  if (ignored === 'own' && blocks.blocks.length > 0)
    notes.push('the blocks stay as they are, because this mirror wrote the export');
  if (!ignored && since && (previous ?? '') < since)
    notes.push(`this export follows the one of ${since}, which was skipped here`);
  return { changes, rows, notes, problems: [], leftOut };
}

/** Gives the mirror the blocks that were left out and concern what it has imported since. Returns the report of both steps. */
export async function completeBlocks(server: Server, manifest: Manifest, first: BlockReport): Promise<BlockReport> {
  if (!first.leftOut?.length || !first.changes) return first;
  const second = await importBlocks(server, manifest);
  const added = [...first.changes.added, ...(second.changes?.added ?? [])];
  return {
    ...first,
    changes: { ...first.changes, added },
    rows: [...first.rows, ...second.rows],
    leftOut: second.leftOut,
  };
}

/**
 * Lists the private blocks that a mirror must not get. Up to 0.4, it shows all blocks to anonymous clients, so it gets
 * only those that it has already, and those on addresses that it stores.
 */
async function listDisclosed(server: Server, { blocks }: BlockList): Promise<PassedBlock[]> {
  const privateOnes = blocks.filter(({ isPrivate }) => isPrivate);
  if (privateOnes.length === 0 || (await hidesPrivateBlocks(server))) return [];
  const known = (await server.json<BlocksInForce>('/admin/blocks').catch(ignoreNotFound))?.blocks ?? [];
  const inventory = await server.json<InventoryEntry[]>('/admin/inventory');
  return privateOnes.filter(({ pattern: text }) => {
    const pattern = new Pattern(text);
    return !known.some((block) => block.pattern === text) && !inventory.some(({ address }) => pattern.matches(address));
  });
}

/** Whether the route for blocks knows the field that marks a private one. */
async function hidesPrivateBlocks(server: Server): Promise<boolean> {
  const { paths } = await server.json<{ paths: Record<string, unknown> }>('/admin/openapi.json');
  const routes = Object.entries(paths).filter(([path]) => path.endsWith('/files/blocks.json'));
  return JSON.stringify(routes).includes('"isPrivate"');
}
