import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { archiveName } from '../address/address.ts';
import { hasCode, ignoreNotFound, LarderError } from '../errors.ts';
import type { ItemProgress } from '../jobs/jobs.ts';
import { isArtifact } from '../storage/listing.ts';
import type { Server } from './admin-client.ts';
import { carry, reportCarried, type State } from './carry.ts';
import { hasStored, serverCommand } from './command.ts';
import { upgradeExportedPath } from './export-format-1.ts';
import { archiveAt, ExportReader, moduleAt } from './export-reader.ts';
import { importBlocks } from './import-blocks.ts';
import { type BlockPreview, previewBlocks, subjectAt } from './import-preview.ts';

interface ImportOptions {
  readonly sha256?: string;
  readonly trust?: true;
  readonly dryRun?: true;
}

const MODULE_RECORD = /^modules(?:\/[^/]+){4}\/\d+\.[^/]+\.json$/;
const PACKAGE = /^modules(?:\/[^/]+){5}\.tar\.gz$/;
const BUNDLE = /^repositories\/[\w.~+@%:/[\]-]+\.bundle$/;
/** The directory of a provider that is not in a zip, or its program in the layout before Terraform 0.13. */
const UNPACKED = /^(?:[^/]+\/){3}\d+\.\d[^/]*\/[a-z\d]+_[a-z\d]+$|^(?:[^/]+\/)?terraform-provider-[^/]+_v\d[^/]*$/;
const SKIPPED_UNPACKED = 'it is skipped: an unpacked provider cannot be verified; import the zip of its release';

export const importCommand = serverCommand<ImportOptions>(
  'import <directory>',
  'store what is in a directory of `larder export`, `tofu providers mirror` or `terraform providers mirror`',
  'larder import /mnt/usb',
  async (server, [directory = ''], options) => {
    const reader = await ExportReader.open(directory, options.sha256);
    // First, because a version whose block has been lifted may come with the same export.
    const blocks = await importBlocks(server, reader.manifest, options.dryRun);
    const preview = options.dryRun && (await previewBlocks(server, blocks.changes));
    const items = await new Importer(server, reader, options, preview).addAll();
    for (const [item, reason] of Object.entries(reader.manifest.absent))
      items.push({ item, state: 'failed', reason: `it was not exported: ${reason}` });
    if (items.length === 0 && !reader.manifest.blocks)
      throw new LarderError('NOT_FOUND', `${directory} holds no providers, modules or repositories`);
    const report = reportCarried(items, blocks.problems, options.dryRun);
    return {
      ...report,
      value: { ...(report.value as object), blocks: blocks.changes },
      rows: [...blocks.rows, ...report.rows],
      notes: blocks.notes,
      isChanged: !options.dryRun && (hasStored(items) || blocks.rows.length > 0),
    };
  },
)
  .option('--sha256 <hex>', 'of its larder-export.json; nothing is taken that this does not list')
  .option('--trust', 'also take archives and packages that neither a record nor a registry vouches for')
  .option('--dry-run', 'compare the directory with its manifest and the mirror, and store nothing');

class Importer {
  /** The paths that the records of modules have named so far. */
  private readonly packages = new Set<string>();
  /** The route at which the mirror has each item, by path. */
  private readonly targets = new Map<string, string>();

  constructor(
    private readonly server: Server,
    private readonly reader: ExportReader,
    private readonly options: ImportOptions,
    private readonly preview: BlockPreview | undefined,
  ) {}

  async addAll(): Promise<ItemProgress[]> {
    const { paths, manifest } = this.reader;
    const items: ItemProgress[] = [];
    for (const path of paths)
      if (MODULE_RECORD.test(path)) items.push(await this.take(path, () => this.addVersion(path)));
    for (const path of paths) {
      if (isArtifact(path) && !this.packages.has(path)) items.push(await this.take(path, () => this.add(path)));
      else if (UNPACKED.test(path)) items.push({ item: path, state: 'failed', reason: SKIPPED_UNPACKED });
    }
    const checked = hasStored(items) && !this.options.dryRun ? await this.confirmAll(items) : items;
    for (const path of Object.keys(manifest.earlier ?? {})) {
      const isItem = MODULE_RECORD.test(path) || (isArtifact(path) && !path.startsWith('modules/'));
      if (!isItem || paths.has(path)) continue;
      checked.push(await carry(path, () => this.requireEarlier(path)));
    }
    return checked;
  }

  /** Imports one item. A dry run gets the verdict that the item would have under the blocks of the export. */
  private take(path: string, add: () => Promise<State>): Promise<ItemProgress> {
    const { preview } = this;
    if (!preview) return carry(path, add);
    return carry(path, async () => {
      const state = await add().catch((error): State => {
        if (!hasCode(error, 'BLOCKED') || !preview.isLifted(path)) throw error;
        return preview.isStored(path) ? 'present' : 'stored';
      });
      const block = preview.findBlock(path);
      if (block) throw new LarderError('BLOCKED', `it would be blocked: ${block.reason}`);
      return state;
    });
  }

  /** Looks for each item again, because later ones may have taken its room. */
  private async confirmAll(items: readonly ItemProgress[]): Promise<ItemProgress[]> {
    const checked: ItemProgress[] = [];
    for (const progress of items) {
      const { item, state } = progress;
      const target = this.targets.get(item);
      const confirm = async (target: string): Promise<State> => {
        if (await this.findTag(target)) return state as State;
        throw new LarderError('STORAGE', 'it was removed again to make room', { hint: 'raise limits.disk' });
      };
      checked.push(target && state !== 'failed' ? await carry(item, () => confirm(target)) : progress);
    }
    return checked;
  }

  /** Checks that the mirror has what this export leaves out. What is blocked cannot be checked, and no client misses it. */
  private async requireEarlier(path: string): Promise<State> {
    const { preview } = this;
    if (preview?.findBlock(path)) return 'present';
    const isThere = await this.hasEarlier(path).catch((error) => {
      if (hasCode(error, 'BLOCKED')) return preview?.isLifted(path) ? preview.isStored(path) : true;
      if (!hasCode(error, 'INTEGRITY') || !BUNDLE.test(path)) throw error;
      throw new LarderError('INTEGRITY', "the mirror's copy is damaged, and this export leaves it out", {
        hint: `run larder verify; if that cannot repair it, ${exportAgain(path)}`,
      });
    });
    if (isThere) return 'present';
    throw this.skipped(path);
  }

  private async hasEarlier(path: string): Promise<boolean> {
    if (BUNDLE.test(path)) {
      const names = this.reader.manifest.refs?.[path] ?? [];
      const target = `/admin/files/${path.replace(/bundle$/, 'refs')}`;
      return (await this.server.json<{ isStored: boolean }>(target, 'POST', { names })).isStored;
    }
    if (MODULE_RECORD.test(path)) {
      const { module, version } = moduleAt(path);
      return Boolean(await this.findTag(`/admin/packages/${module}/${version}.tar.gz`));
    }
    const tag = await this.findTag(`/admin/files/providers/${path}`);
    if (tag && tag !== `"${this.reader.findEarlier(path)?.sha256}"`) throw otherBytes();
    return tag !== undefined;
  }

  /** @param item the record, when the path is that of a module's package */
  private skipped(path: string, item: string = path): LarderError {
    const at = this.reader.findEarlier(path)?.at;
    const transfer = at ? `the export of ${at}` : 'an earlier export';
    return new LarderError('NOT_FOUND', `the mirror lacks it, and it was in ${transfer}`, {
      hint: `import that one, or ${exportAgain(item)}`,
    });
  }

  /** Imports the record of a module, and then its package. */
  private async addVersion(path: string): Promise<State> {
    const { module, version } = moduleAt(path);
    const { record, packagePath } = await this.reader.readVersion(path);
    this.packages.add(packagePath);
    const isLeftOut = this.reader.findEarlier(packagePath) !== undefined;
    if (!isLeftOut) await this.reader.verify(packagePath);
    const target = `/admin/packages/${module}/${version}.tar.gz`;
    this.targets.set(path, target);
    const isStored = (): Promise<unknown> => this.findTag(target);
    if (await isStored()) return 'present';
    if (this.options.dryRun) return 'stored';
    await this.server.json(`/admin/files/modules/${module}/${version}.json`, 'PUT', record);
    // Modules may share a package.
    if (await isStored()) return 'stored';
    if (isLeftOut) throw this.skipped(packagePath, path);
    await this.upload(packagePath, `/admin/files/${upgradeExportedPath(packagePath)}`);
    return 'stored';
  }

  /** Imports an archive, a bundle, or a package that has no record. */
  private add(path: string): Promise<State> {
    if (BUNDLE.test(path)) return this.addRepository(path);
    return PACKAGE.test(path) ? this.addPackage(path) : this.addArchive(path);
  }

  private async addArchive(path: string): Promise<State> {
    const archive = archiveAt(path);
    if (!archive) throw new LarderError('INVALID_ADDRESS', 'it is skipped: no archive of a provider has such a path');
    const { provider, version } = archive;
    const target = `${provider}/${archiveName(archive)}`;
    const [sha256, release] = [await this.reader.verify(path), await this.reader.findRelease(path, archive)];
    this.targets.set(path, `/admin/files/providers/${target}`);
    const tag = await this.findTag(`/admin/files/providers/${target}`);
    if (tag === `"${sha256}"`) return 'present';
    if (tag) throw otherBytes();
    if (this.options.dryRun) return 'stored';
    if (release) await this.server.json(`/admin/files/providers/${provider}/${version}.release.json`, 'PUT', release);
    await this.upload(path, `/admin/files/providers/${target}`).catch((error) => {
      if (release || !hasCode(error, 'SEALED', 'NOT_FOUND', 'UPSTREAM_UNREACHABLE')) throw error;
      this.requireTrust(error.message);
      return this.upload(path, `/admin/archives/${target}?sha256=${sha256}`);
    });
    return 'stored';
  }

  private async addPackage(path: string): Promise<State> {
    const sha256 = await this.reader.verify(path);
    if (this.reader.paths.has(path.replace(/tar\.gz$/, 'json')) || !/\/\d+\.\d[^/]*$/.test(path))
      throw new LarderError('NOT_FOUND', "it is skipped: the module's VERSION.json is missing or damaged", {
        hint: 'export it again',
      });
    const { module, version } = moduleAt(path);
    const target = `/admin/packages/${module}/${version}.tar.gz`;
    this.targets.set(path, target);
    if (await this.findTag(target)) return 'present';
    this.requireTrust('it has no record');
    if (!this.options.dryRun) await this.upload(path, `${target}?sha256=${sha256}`);
    return 'stored';
  }

  private async addRepository(path: string): Promise<State> {
    const target = `/admin/files/${path}`;
    this.targets.set(path, target);
    const [sha256, tag] = [await this.reader.verify(path), await this.findTag(target)];
    if (tag === `"${sha256}"`) return 'present';
    if (this.options.dryRun) return 'stored';
    await this.upload(path, target);
    // The mirror writes its own bundle, and only when the refs have changed.
    return tag && tag === (await this.findTag(target)) ? 'present' : 'stored';
  }

  private requireTrust(reason: string): void {
    if (this.options.trust) return;
    throw new LarderError('INTEGRITY', `it cannot be verified: ${reason}`, { hint: '--trust takes it as it is' });
  }

  /** Returns the entity tag of a file; undefined when it is not stored. @throws a refusal of the server */
  private async findTag(target: string): Promise<string | undefined> {
    // The answer to HEAD would have no reason for a refusal.
    const answer = await this.server.send(target, { headers: { 'if-none-match': '*' } }).catch(ignoreNotFound);
    await answer?.body.dump();
    return answer?.headers['etag']?.toString();
  }

  private async upload(path: string, target: string): Promise<void> {
    const file = join(this.reader.root, path);
    const headers = { 'content-length': `${(await stat(file)).size}`, 'content-type': 'application/octet-stream' };
    const { body } = await this.server.send(target, { method: 'PUT', headers, body: createReadStream(file) });
    await body.dump();
  }
}

function exportAgain(path: string): string {
  return `export ${subjectAt(path).address} without --since and import that`;
}

function otherBytes(): LarderError {
  return new LarderError('INTEGRITY', 'the mirror has it with other bytes', { hint: 'purge those first' });
}
