import { createWriteStream } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { archiveName, type Platform, type Provider } from '../address/address.ts';
import { isVersion, type Version } from '../address/version.ts';
import { explain, hasCode, ignoreNotFound, LarderError } from '../errors.ts';
import type { InventoryEntry } from '../inventory/inventory.ts';
import type { ItemProgress } from '../jobs/jobs.ts';
import type { ExportedVersion } from '../kinds/modules/mirrored-module.ts';
import type { Release } from '../kinds/providers/registry.ts';
import type { BlockList } from '../policy/block-list.ts';
import { parseProviderAddress } from '../terraform/sources.ts';
import {
  hashBytes,
  hashFile,
  type Manifest,
  parseManifest,
  readManifestFile,
  writeManifest,
  writeWhole,
} from '../transfer/manifest.ts';
import type { Server } from './admin-client.ts';
import { carry, reportCarried, type State } from './carry.ts';
import { serverCommand } from './command.ts';
import { isOldExport } from './export-format-1.ts';
import { nameOf, select } from './export-selection.ts';
import { type Carried, readBundleRefs, readCarried, selectStored } from './export-since.ts';
import { type NeedOptions, withPlatforms } from './needs.ts';

export const exportCommand = withPlatforms(
  serverCommand<NeedOptions & { dryRun?: true; since?: string }>(
    'export <directory> [patterns...]',
    'write what is stored to a directory: for `larder import`, for any web server as a network mirror, for filesystem_mirror',
    "larder export /mnt/usb 'registry.terraform.io/hashicorp/*'",
    async (server, [directory = '', ...args], { dryRun = false, since, ...options }) => {
      const present = await readManifest(directory);
      const carried: Carried = since === undefined ? { earlier: {}, refs: {} } : await readCarried(since);
      const blocks = await server.json<BlockList>('/admin/files/blocks.json').catch(ignoreNotFound);
      const inventory = await server.json<InventoryEntry[]>('/admin/inventory');
      const { entries, missing, problems } = await select(server, inventory, args, options);
      const items = missing.map(({ item, reason }): ItemProgress => ({ item, state: 'failed', reason }));

      // What an earlier run has left out stays absent until it is exported, or is no longer stored.
      const stored = new Set(inventory.map(nameOf));
      const absent = new Map(Object.entries(present.absent).filter(([item]) => stored.has(item)));
      for (const { item, reason } of missing) absent.set(item, reason);
      for (const entry of entries) absent.set(nameOf(entry), 'the export was interrupted; run it again');
      const exporter = new Exporter(server, directory, present, carried, dryRun);
      const isStored = selectStored(inventory);
      // Blocks are worth a transfer by themselves, but a mistyped pattern begins no directory.
      const hasOnlyBlocks = args.length === 0 && (since !== undefined || Boolean(blocks?.blocks.length));
      const save = async (): Promise<void> => {
        if (dryRun || (entries.length === 0 && !hasOnlyBlocks)) return;
        await writeManifest(directory, { ...exporter.describe(isStored), absent: Object.fromEntries(absent), blocks });
      };

      await save();
      const notes = blocks ? [] : ['the export has no blocks, because the server is older than 0.4'];
      for (const entry of entries) {
        const item = nameOf(entry);
        // In a series, the block stands for the version. Otherwise every export would fail until it is purged.
        const isExcused = (error: unknown): error is LarderError =>
          since !== undefined && blocks !== undefined && hasCode(error, 'BLOCKED');
        let block: string | undefined;
        const result = await carry(item, () =>
          exporter.add(entry).catch((error) => {
            if (isExcused(error)) block = error.message;
            throw error;
          }),
        );
        if (result.reason && !block) absent.set(item, result.reason);
        else absent.delete(item);
        if (block) notes.push(`${block}; the export has the block in its place`);
        else items.push(result);
      }
      await save();
      return { ...reportCarried(items, problems, dryRun), notes };
    },
  ),
)
  .option('--client <name>', 'terraform or opentofu, when a path in place of a pattern selects what its files need')
  .option('--since <manifest>', 'leave out what the export with this larder-export.json, or one before it, has carried')
  .option('--dry-run', 'show what would be copied, and write nothing');

async function readManifest(root: string): Promise<Manifest> {
  const bytes = await readManifestFile(root);
  if (!isOldExport(root, bytes)) return parseManifest(root, bytes);
  const hint = 'name another directory';
  throw new LarderError('INVALID_REQUEST', `${root} is a store or an export of Larder 0.1`, { hint });
}

/** Copies through routes that ask no upstream and count as no use. */
class Exporter {
  /** The digest of each file that is written or found. */
  private readonly files: Manifest['files'];
  private readonly refs: Carried['refs'];

  /**
   * @param present the manifest that the directory has already
   * @param carried what the other side has
   */
  constructor(
    private readonly server: Server,
    private readonly root: string,
    private readonly present: Manifest,
    private readonly carried: Carried,
    private readonly isDryRun: boolean,
  ) {
    this.files = { ...present.files };
    this.refs = { ...present.refs };
  }

  /** Returns what the manifest says about the files. */
  describe(isStored: (path: string) => boolean): Omit<Manifest, 'absent'> {
    const { files, present, carried } = this;
    const all = Object.entries({ ...present.earlier, ...carried.earlier });
    const earlier = Object.fromEntries(all.filter(([path]) => !files[path] && isStored(path)));
    const refs = [
      ...Object.entries({ ...present.refs, ...carried.refs }).filter(([path]) => earlier[path]),
      ...Object.entries(this.refs).filter(([path]) => files[path]),
    ];
    return { files, earlier, refs: Object.fromEntries(refs), since: carried.since ?? present.since };
  }

  add(entry: InventoryEntry): Promise<State> {
    if (entry.kind === 'repository') return this.addRepository(`repositories/${entry.address}.bundle`);
    return entry.kind === 'provider' ? this.addProvider(entry) : this.addModule(entry);
  }

  private async addRepository(path: string): Promise<State> {
    const state = await this.download(path);
    if (!this.isDryRun && !this.isCarried(path)) this.refs[path] = await readBundleRefs(join(this.root, path));
    return state;
  }

  /** Whether the other side has a file and this directory has not. @param sha256 by default any */
  private isCarried(path: string, sha256?: string): boolean {
    const earlier = this.files[path] ? undefined : this.carried.earlier[path];
    return earlier !== undefined && (sha256 ?? earlier.sha256) === earlier.sha256;
  }

  private async addProvider({ address, version, platforms }: InventoryEntry): Promise<State> {
    const provider = parseProviderAddress(address);
    const release = await this.server.json<Release>(`/admin/files/providers/${address}/${version}.release.json`);
    const pathOf = (platform: Platform): string => `${address}/${archiveName({ provider, version, platform })}`;
    if (platforms.every((one) => this.isCarried(pathOf(one), release.packages[one]?.sha256 ?? ''))) return 'present';
    await this.writeRecord(`${address}/${version}.release.json`, release);
    const outcomes: unknown[] = [];
    for (const path of platforms.map(pathOf)) {
      outcomes.push(await this.download(path, `providers/${path}`).catch((error) => error));
    }
    const errors = outcomes.filter((outcome) => outcome instanceof Error);
    if (!this.isDryRun && errors.length < platforms.length) await this.writeMirrorFiles(provider, version, release);
    if (errors.length > 0) throw new LarderError('STORAGE', errors.map(explain).join('; '));
    return outcomes.includes('stored') ? 'stored' : 'present';
  }

  /** Writes what a web server answers to clients, relative to the archives. */
  private async writeMirrorFiles(provider: Provider, version: Version, { packages }: Release): Promise<void> {
    const directory = join(this.root, `${provider}`);
    // With what earlier exports have carried, so that this one can be copied over them.
    const earlier = Object.keys(this.carried.earlier).filter((path) => path.startsWith(`${provider}/`));
    const names = [
      ...(await readdir(directory)),
      ...earlier.map((path) => basename(path).replace(/\.release\.json$/, '.json')),
    ];
    const hashes = await this.server.json<Record<Platform, string[]>>(
      `/admin/files/providers/${provider}/${version}.json`,
    );
    const archives = Object.entries(packages).flatMap(([platform, { sha256 }]) => {
      const url = archiveName({ provider, version, platform });
      return names.includes(url) ? [[platform, { url, hashes: hashes[platform] ?? [`zh:${sha256}`] }]] : [];
    });
    await writeWhole(join(directory, `${version}.json`), JSON.stringify({ archives: Object.fromEntries(archives) }));
    const versions = [`${version}.json`, ...names]
      .map((name) => /^(.*)(?<!\.release)\.json$/.exec(name)?.[1] ?? '')
      .filter(isVersion);
    const index = { versions: Object.fromEntries(versions.map((name) => [name, {}])) };
    await writeWhole(join(directory, 'index.json'), JSON.stringify(index));
  }

  private async addModule({ address, version }: InventoryEntry): Promise<State> {
    const [hostname = ''] = address.split('/');
    const path = `modules/${address}/${version}.json`;
    const found = await this.server.json<ExportedVersion>(`/admin/files/${path}`);
    if (!found.sha256) throw new LarderError('NOT_FOUND', 'its package is not intact', { hint: 'run larder verify' });
    const state = await this.download(`modules/${hostname}/${found.package}.tar.gz`);
    if (state === 'present' && this.isCarried(path, hashBytes(JSON.stringify(found)))) return state;
    const isNew = this.files[path] === undefined && this.carried.earlier[`modules/${hostname}/${found.package}.tar.gz`];
    await this.writeRecord(path, found);
    return isNew ? 'stored' : state;
  }

  /** Downloads a file unless it is there, or on the other side. The server names its SHA-256 as the entity tag. */
  private async download(path: string, source = path): Promise<State> {
    const file = join(this.root, path);
    const found = await hashFile(file);
    const known = found ?? (this.isCarried(path) ? this.carried.earlier[path]?.sha256 : undefined);
    const unless = this.isDryRun ? '*' : known && `"${known}"`;
    const { headers, body } = await this.server.send(`/admin/files/${source}`, {
      headers: unless ? { 'if-none-match': unless } : {},
    });
    const { etag } = headers;
    const isPresent = known !== undefined && etag === `"${known}"`;
    if (isPresent && found) this.files[path] = found;
    if (isPresent || this.isDryRun) {
      await body.dump();
      return isPresent ? 'present' : 'stored';
    }
    const partial = `${file}.partial`;
    try {
      await mkdir(dirname(file), { recursive: true });
      await pipeline(body, createWriteStream(partial));
      const sha256 = await hashFile(partial);
      if (!sha256 || (etag && etag !== `"${sha256}"`))
        throw new LarderError('INTEGRITY', `${path} arrived damaged`, { hint: 'run larder verify' });
      await rename(partial, file);
      this.files[path] = sha256;
      return 'stored';
    } finally {
      await body.dump();
      await rm(partial, { force: true });
    }
  }

  private async writeRecord(path: string, value: unknown): Promise<void> {
    if (this.isDryRun) return;
    const text = JSON.stringify(value);
    await writeWhole(join(this.root, path), text);
    this.files[path] = hashBytes(text);
  }
}
