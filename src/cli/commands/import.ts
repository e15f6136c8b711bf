import { hasCode, LarderError } from '../../common/errors.ts';
import type { ItemProgress } from '../../jobs/jobs.ts';
import { listPromised } from '../../kinds/providers/transfer.ts';
import { TRANSFERS, transferAt } from '../../kinds/transfers.ts';
import type { TransferState } from '../../transfer/admin-api.ts';
import { ExportReader } from '../../transfer/export-reader.ts';
import { Importer } from '../../transfer/importer.ts';
import { hashBytes, listPaths, MANIFEST_FILE, parseManifest, readManifestFile } from '../../transfer/manifest.ts';
import type { Server } from '../client/admin-client.ts';
import { hasStored, serverCommand } from '../command.ts';
import { carry, reportCarried } from '../transfer/carry.ts';
import { upgradeManifest } from '../transfer/export-format-1.ts';
import { completeBlocks, importBlocks } from '../transfer/import-blocks.ts';
import { type BlockPreview, previewBlocks } from '../transfer/import-preview.ts';

interface ImportOptions {
  readonly sha256?: string;
  readonly trust?: true;
  readonly dryRun?: true;
}

export const importCommand = serverCommand<ImportOptions, ExportReader>(
  'import <directory>',
  {
    summary: 'Add the releases in a directory to the cache.',
    arguments: { directory: 'written by larder export, tofu providers mirror or terraform providers mirror' },
    examples: ['larder import ./transfer'],
    exitsWith1: 'an item could not be imported',
    prepare: ([directory = ''], { sha256 }) => openExport(directory, sha256),
  },
  async (server, reader, options) => {
    // First, because a version whose block has been lifted may come with the same export.
    let blocks = await importBlocks(server, reader.manifest, options.dryRun);
    const preview = options.dryRun && (await previewBlocks(server, blocks.changes));
    const task = new Import(server, reader, options, preview);
    const items = await task.run();
    const notes = [...task.importer.notes];
    if (!options.dryRun) blocks = await completeBlocks(server, reader.manifest, blocks);
    for (const [item, reason] of Object.entries(reader.manifest.absent))
      items.push({ item, state: 'failed', reason: `it was not exported: ${reason}` });
    if (items.length === 0 && !reader.manifest.blocks) throw holdsNothing(reader.root);
    const report = reportCarried('import', items, blocks.problems, options.dryRun);
    return {
      ...report,
      value: { ...(report.value as object), blocks: blocks.changes, notes },
      rows: [...blocks.rows, ...report.rows],
      notes: [...blocks.notes, ...(blocks.leftOut ?? []), ...notes],
      isChanged: !options.dryRun && (hasStored(items) || blocks.rows.length > 0),
    };
  },
)
  .option('--sha256 <hex>', 'the expected SHA-256 of larder-export.json; only the files that it lists are imported')
  .option('--trust', 'also import files whose checksums cannot be verified')
  .option('--dry-run', 'check the directory and show what would be imported, but change nothing');

/** @param sha256 of the manifest; with it, no other file is read than those that the manifest lists */
async function openExport(root: string, sha256: string | undefined): Promise<ExportReader> {
  const [found, bytes] = [await listPaths(root), await readManifestFile(root)];
  if (sha256 !== undefined && (!bytes || hashBytes(bytes) !== sha256.toLowerCase()))
    throw new LarderError('INTEGRITY', `${root} has no ${MANIFEST_FILE} with the SHA-256 ${sha256}`);
  const manifest = (await upgradeManifest(root, bytes, found)) ?? parseManifest(root, bytes);
  const expected = bytes ? Object.keys(manifest.files) : await listPromised(root, found);
  if (!bytes && found.length === 0 && !manifest.blocks) throw holdsNothing(root);
  return new ExportReader(root, manifest, new Set([...found, ...expected].sort()), sha256 !== undefined);
}

function holdsNothing(directory: string): LarderError {
  return new LarderError('NOT_FOUND', `${directory} holds no providers, modules or repositories`);
}

/** One run of `import`. */
class Import {
  private readonly items: ItemProgress[] = [];
  readonly importer: Importer;

  constructor(
    server: Server,
    private readonly reader: ExportReader,
    options: ImportOptions,
    private readonly preview: BlockPreview | undefined,
  ) {
    this.importer = new Importer(server, reader, options, async (item, add) => {
      this.items.push(await carry(item, () => this.take(item, add)));
    });
  }

  async run(): Promise<ItemProgress[]> {
    const { items, importer } = this;
    const { paths, manifest } = this.reader;
    for (const transfer of Object.values(TRANSFERS)) {
      const own = [...paths].filter((path) => transferAt(path) === transfer);
      await transfer.importAll(own, importer);
    }
    items.sort((a, b) => (a.item < b.item ? -1 : 1));
    const checked = hasStored(items) && !importer.isDryRun ? await this.confirmAll(items) : items;
    for (const path of Object.keys(manifest.earlier ?? {})) {
      if (paths.has(path) || !transferAt(path).isItem(path)) continue;
      checked.push(await carry(path, () => this.requireEarlier(path)));
    }
    return checked;
  }

  /** Imports one item. A dry run gets the verdict that the item would have under the blocks of the export. */
  private async take(path: string, add: () => Promise<TransferState>): Promise<TransferState> {
    const { preview } = this;
    if (!preview) return add();
    const state = await add().catch((error): TransferState => {
      if (!hasCode(error, 'BLOCKED') || !preview.isLifted(path)) throw error;
      return preview.isStored(path) ? 'present' : 'stored';
    });
    const block = preview.findBlock(path);
    if (block) throw new LarderError('BLOCKED', `it would be blocked: ${block.reason}`);
    return state;
  }

  /** Looks for each item again, because later ones may have taken its room. */
  private async confirmAll(items: readonly ItemProgress[]): Promise<ItemProgress[]> {
    const checked: ItemProgress[] = [];
    for (const progress of items) {
      const { item, state } = progress;
      const target = this.importer.targets.get(item);
      const confirm = async (target: string): Promise<TransferState> => {
        if (await this.importer.findTag(target)) return state as TransferState;
        throw new LarderError('STORAGE', 'it was removed again to make room', { hint: 'raise limits.disk' });
      };
      checked.push(target && state !== 'failed' ? await carry(item, () => confirm(target)) : progress);
    }
    return checked;
  }

  /** Checks that the mirror has what this export leaves out. What is blocked cannot be checked, and no client misses it. */
  private async requireEarlier(path: string): Promise<TransferState> {
    const { preview, importer } = this;
    const transfer = transferAt(path);
    if (preview?.findBlock(path)) return 'present';
    const isThere = await transfer.hasEarlier(path, importer).catch((error) => {
      if (!hasCode(error, 'BLOCKED')) throw error;
      return preview?.isLifted(path) ? preview.isStored(path) : true;
    });
    if (isThere) return 'present';
    throw importer.explainSkippedExport(path, transfer.subjectAt(path).address);
  }
}
