import { hasCode, ignoreNotFound, LarderError } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import type { ItemProgress } from '../../jobs/jobs.ts';
import { TRANSFERS } from '../../kinds/transfers.ts';
import type { BlockList } from '../../policy/rules/block-list.ts';
import { type Carried, ExportWriter } from '../../transfer/export-writer.ts';
import { type Manifest, parseManifest, readManifestFile, writeManifest } from '../../transfer/manifest.ts';
import { clientOption, type NeedOptions, platformOption } from '../arguments/needs.ts';
import { serverCommand } from '../command.ts';
import { carry, reportCarried } from '../transfer/carry.ts';
import { isOldExport } from '../transfer/export-format-1.ts';
import { nameOf, select } from '../transfer/export-selection.ts';
import { readCarried, selectStored } from '../transfer/export-since.ts';

export const exportCommand = serverCommand<NeedOptions & { dryRun?: true; since?: string }>(
  'export <directory> [patterns...]',
  {
    summary: 'Copy cached releases to a directory.',
    details:
      'You can import the directory into another mirror, serve it with any web server as a network_mirror, or use it as a filesystem_mirror.',
    arguments: {
      directory: 'where to write the export',
      patterns: 'addresses such as hashicorp/aws, or the path of a project; by default everything',
    },
    examples: ["larder export ./transfer 'registry.terraform.io/hashicorp/*'"],
    exitsWith1: 'an item could not be exported',
  },
  async (server, [directory = '', ...args], { dryRun = false, since, ...options }) => {
    const present = await readManifest(directory);
    const carried: Carried = since === undefined ? { earlier: {}, refs: {} } : await readCarried(since);
    const blocks = await server.json<BlockList>('/admin/files/blocks.json').catch(ignoreNotFound);
    // With what is lost, so that the export fails for it and does not pass for a whole backup.
    const inventory = await server.json<InventoryEntry[]>('/admin/inventory?lost=true');
    const { entries, missing, problems } = await select(server, inventory, args, options);
    const items = missing.map(({ item, reason }): ItemProgress => ({ item, state: 'failed', reason }));

    // What an earlier run has left out stays absent until it is exported, or is no longer stored.
    const stored = new Set(inventory.map(nameOf));
    const absent = new Map(Object.entries(present.absent).filter(([item]) => stored.has(item)));
    for (const { item, reason } of missing) absent.set(item, reason);
    for (const entry of entries) absent.set(nameOf(entry), 'the export was interrupted; run it again');
    const writer = new ExportWriter(server, directory, present, carried, dryRun);
    const isStored = selectStored(inventory);
    // Blocks are worth a transfer by themselves, but a mistyped pattern begins no directory.
    const hasOnlyBlocks = args.length === 0 && (since !== undefined || Boolean(blocks?.blocks.length));
    const save = async (): Promise<void> => {
      if (dryRun || (entries.length === 0 && !hasOnlyBlocks)) return;
      await writeManifest(directory, { ...writer.describe(isStored), absent: Object.fromEntries(absent), blocks });
    };

    await save();
    const notes = blocks ? [] : ['the export has no blocks, because the server is older than 0.4'];
    for (const entry of entries) {
      const item = nameOf(entry);
      // In a series, the block stands for the version. Otherwise every export would fail until it is purged.
      const isReplaced = (error: unknown): error is LarderError =>
        since !== undefined && blocks !== undefined && hasCode(error, 'BLOCKED');
      let excuse: string | undefined;
      const result = await carry(item, () =>
        TRANSFERS[entry.kind].export(entry, writer).catch((error) => {
          if (isReplaced(error)) excuse = `${error.message}; the export has the block in its place`;
          // Such as the repository of own modules, whose packages are carried.
          if (entry.kind === 'repository' && hasCode(error, 'NOT_ALLOWED') && !args.includes(item))
            excuse = `${item} is left out, because clients cannot clone it`;
          throw error;
        }),
      );
      if (result.reason && !excuse) absent.set(item, result.reason);
      else absent.delete(item);
      if (excuse) notes.push(excuse);
      else items.push(result);
    }
    await save();
    return { ...reportCarried('export', items, problems, dryRun), notes };
  },
)
  .addOption(platformOption())
  .addOption(clientOption('the CLI that your project uses, when you export by path'))
  .option('--since <manifest>', 'export only what is new since the export that wrote this larder-export.json')
  .option('--dry-run', 'show what would be copied, and write nothing');

async function readManifest(root: string): Promise<Manifest> {
  const bytes = await readManifestFile(root);
  if (!isOldExport(root, bytes)) return parseManifest(root, bytes);
  const hint = 'name another directory';
  throw new LarderError('INVALID_REQUEST', `${root} is a store or an export of Larder 0.1`, { hint });
}
