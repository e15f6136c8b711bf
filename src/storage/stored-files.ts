import type { Platform } from '../address/address.ts';
import type { KindName } from '../address/pattern.ts';
import type { Catalog } from './catalog.ts';
import { type Content, isInLayout, type Layout } from './layout.ts';
import type { Listing, Summary } from './listing.ts';

/** An artifact in the store, such as an archive, a package or a bundle. */
export interface StoredFile {
  readonly kind: KindName;
  readonly path: string;
  readonly hashPath: string;
  /** In bytes. */
  readonly size: number;
  /** When a client last downloaded the file, or else when it was stored, in milliseconds since the epoch. */
  readonly usedAt: number;
  /** When it was written to the store, in milliseconds since the epoch. */
  readonly cachedAt: number;
  readonly platform?: Platform | undefined;
  readonly isOnlyCopy?: true | undefined;
  /**
   * The versions that use this file. Modules can share a package. The list is empty if a package's records are gone.
   */
  readonly contents: readonly Content[];
}

/** An artifact that the store had and no upstream has. */
export interface LostFile extends Content {
  readonly path: string;
  readonly platform: Platform;
  /** How to get it back. */
  readonly hint: string;
}

/**
 * Lists the stored files of one kind, using its layout. A kind needs a subclass only if a file's path does not show
 * which versions the file belongs to. Every asynchronous method throws STORAGE.
 */
export class StoredFiles {
  /** Whether the result of `listIn` depends only on the listing, so that callers may cache it. */
  readonly isSelfContained: boolean = true;

  constructor(
    readonly layout: Layout,
    protected readonly catalog: Catalog,
  ) {}

  /** Lists every directory of this kind that has files. */
  async listDirectories(): Promise<[directory: string, summary: Summary][]> {
    const { directories } = await this.catalog.survey();
    return [...directories].filter(([directory]) => isInLayout(this.layout, directory));
  }

  /** Lists all artifacts, also empty ones. */
  async list(): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    for (const [directory] of await this.listDirectories())
      for (const file of this.describeAll(directory, await this.catalog.recall(directory))) files.push(file);
    return files;
  }

  /** Lists the artifacts of the addresses in one directory. */
  async listIn(directory: string, listing: Listing): Promise<StoredFile[]> {
    return this.describeAll(directory, listing);
  }

  /** Counts the addresses in one directory that have an artifact. */
  async countIn(_directory: string, { artifacts }: Summary): Promise<number> {
    return Math.min(artifacts, 1);
  }

  /** Lists the records, which hold an origin's metadata for each version. */
  async listRecords(): Promise<(Content & { path: string })[]> {
    const records: (Content & { path: string })[] = [];
    for (const [directory] of await this.listDirectories()) {
      for (const name of (await this.catalog.recall(directory)).keys()) {
        const path = `${directory}/${name}`;
        const parsed = this.layout.isArtifact(name) ? undefined : this.layout.parse(path);
        if (parsed) records.push({ kind: parsed.kind, address: parsed.address, version: parsed.version, path });
      }
    }
    return records;
  }

  /** Lists the artifacts that are missing or empty and cannot be fetched again. */
  async listLost(): Promise<LostFile[]> {
    return [];
  }

  /**
   * Lists the versions that are bound to their first content by something other than a record. Only `purge --rebind`
   * removes such a binding.
   */
  async listBound(): Promise<Content[]> {
    return [];
  }

  /** @param _versions some of the versions that `listBound` returned */
  async unbind(_versions: readonly Content[]): Promise<void> {}

  /** Returns undefined unless the listing has an artifact with this name. */
  protected describe(directory: string, name: string, listing: Listing): StoredFile | undefined {
    const path = `${directory}/${name}`;
    const entry = listing.get(name);
    const parsed = entry && this.layout.isArtifact(name) ? this.layout.parse(path) : undefined;
    if (!entry || !parsed) return undefined;
    const { kind, address, version, platform } = parsed;
    const hashPath = this.layout.hashPathOf(path);
    const hash = listing.get(hashPath.slice(directory.length + 1));
    const usedAt = this.catalog.lastUse(path, (hash ?? entry).modifiedAt);
    const { size, modifiedAt: cachedAt } = entry;
    const contents = [{ kind, address, version }];
    return { kind, path, hashPath, size, usedAt, cachedAt, platform, isOnlyCopy: this.layout.isOnlyCopy, contents };
  }

  private describeAll(directory: string, listing: Listing): StoredFile[] {
    return [...listing.keys()].flatMap((name) => this.describe(directory, name, listing) ?? []);
  }
}

/** Lists the artifacts of all kinds. @throws STORAGE */
export async function listStoredFiles(kinds: readonly StoredFiles[]): Promise<StoredFile[]> {
  return (await Promise.all(kinds.map((kind) => kind.list()))).flat();
}

/**
 * Removes artifacts. Each hash file is removed first, so that a leftover hash file cannot mark a later file as
 * verified. Downloads in progress can finish.
 * @throws STORAGE
 */
export function removeStored(catalog: Catalog, files: readonly StoredFile[]): Promise<void> {
  return catalog.removeAll(files.flatMap(({ hashPath, path }) => [hashPath, path]));
}
