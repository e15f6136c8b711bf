import { posix } from 'node:path';
import type { Module } from '../../address/address.ts';
import { isVersion, type Version } from '../../address/version.ts';
import type { Place } from '../../cache/stored-artifacts.ts';
import { parseDisposable } from '../../common/json.ts';
import type { StoreParts } from '../../mirror/request-store.ts';
import { computeSha256 } from '../../storage/files.ts';
import { moduleLayout, packagePath, recordName } from './layout.ts';
import { type ExportedVersion, type ModuleRelease, moduleReleaseSchema, SHA256 } from './record.ts';
import type { ModuleRecord, StoredPackages } from './stored-packages.ts';

export interface StoredModuleParts extends StoreParts {
  readonly packages: StoredPackages;
}

/** The record of a version whose package is stored, with the SHA-256 of that package. */
export type StoredRelease = ModuleRelease & { readonly sha256: string };

/** The stored records and packages of one module, for one request. Applies no rules and calls no origin. */
export class StoredModule {
  private readonly directory: string;

  constructor(
    private readonly parts: StoredModuleParts,
    private readonly address: Module,
  ) {
    this.directory = moduleLayout.directoryOf(`${address}`);
  }

  /** Returns undefined unless the package of the version is stored. @throws INTEGRITY for a damaged record */
  async find(version: Version): Promise<StoredRelease | undefined> {
    for (const directory of this.recordDirectories()) {
      const release = await this.parts.packages.readRecord(this.recordOf(version, directory));
      if (!release || (directory !== this.directory && !release.anyCase)) continue;
      const stored = await this.parts.artifacts.stored.find(this.placeOf(release.package));
      if (stored && (release.twinSha256 ?? stored.sha256) === stored.sha256)
        return { ...release, sha256: stored.sha256 };
    }
  }

  /**
   * Replaces a damaged record by its copy from the metadata cache, if the store has the package that the copy names. Not
   * for an own module: its copy may be of another commit than its package.
   */
  async restoreRecord(version: Version, copy: ModuleRelease | undefined): Promise<void> {
    const { catalog } = this.parts;
    const record = this.recordOf(version);
    if (!copy || copy.location.binding || parseDisposable(moduleReleaseSchema, await catalog.readText(record))) return;
    if (await catalog.find(this.placeOf(copy.package).path)) await catalog.writeText(record, JSON.stringify(copy));
  }

  /** Whether the package with the name of a version has its hash file, and the version has no record. */
  async hasLostRecord(version: Version): Promise<boolean> {
    const { catalog } = this.parts;
    // In this order, because a request that stores the package meanwhile writes the record before the hash.
    return (
      (await catalog.find(this.hashPathOf(version))) !== undefined && !(await catalog.confirm(this.recordOf(version)))
    );
  }

  /** Moves the hash file of a version's package to `damaged/`, so that it is not served until it is fetched again. */
  async distrust(version: Version): Promise<void> {
    const { catalog } = this.parts;
    const hashPath = this.hashPathOf(version);
    await catalog.setAside(hashPath).catch(async (error) => {
      if (await catalog.confirm(hashPath)) throw error; // otherwise another request has just moved it
    });
  }

  /** Lists the versions whose packages are stored. */
  async listVersions(): Promise<Version[]> {
    const { artifacts, catalog } = this.parts;
    const versions = new Set<Version>();
    for (const { content, path } of await this.listRecords()) {
      catalog.relate(this.directory, posix.dirname(path));
      const [file, digest] = await Promise.all([catalog.find(path), catalog.find(moduleLayout.hashPathOf(path))]);
      if (digest?.size === 64 && artifacts.stored.seemsIntact(path, file)) versions.add(content.version);
    }
    return [...versions];
  }

  async listRecords(): Promise<ModuleRecord[]> {
    const { catalog, packages } = this.parts;
    const read = async (directory: string): Promise<ModuleRecord[]> => {
      const records = await packages.readRecords(directory, await catalog.list(directory));
      return records.filter(({ anyCase }) => anyCase || directory === this.directory);
    };
    return (await Promise.all(this.recordDirectories().map(read))).flat();
  }

  recordOf(version: Version, directory: string = this.directory): string {
    return `${directory}/${recordName(version)}`;
  }

  placeOf(name: string): Place {
    const { catalog } = this.parts;
    const path = packagePath(this.address.hostname, name);
    const hashPath = moduleLayout.hashPathOf(path);
    catalog.relate(this.directory, posix.dirname(path));
    return { path, hashPath, recordedSha256: async () => SHA256.exec((await catalog.readText(hashPath)) ?? '')?.[0] };
  }

  /** Writes the record and the hash of an imported version that is not stored. Its package is uploaded afterwards. */
  async importVersion(version: Version, exported: ExportedVersion): Promise<void> {
    const { package: name, subdir, sha256, anyCase, binding } = exported;
    const { artifacts, catalog, files } = this.parts;
    const place = this.placeOf(name);
    await catalog.confirm(place.hashPath);
    if (!(await artifacts.stored.find(place))) {
      // A package without a hash file may lie here, and the new hash file would make it count as verified. If it has other
      // bytes, it is moved to damaged/ and not deleted, because the upload may still fail.
      const copy = await files.open(place.path);
      const actual = copy && (await computeSha256(copy).finally(() => copy.close()));
      if (actual && actual !== sha256) await catalog.setAside(place.path);
      await catalog.writeText(place.hashPath, sha256);
    }
    const isTwin = !anyCase && name !== `${this.address.path}/${version}` && isVersion(posix.basename(name));
    const record = { location: { subdir, binding }, package: name, anyCase, twinSha256: isTwin ? sha256 : undefined };
    await catalog.writeText(this.recordOf(version), JSON.stringify(record));
  }

  private hashPathOf(version: Version): string {
    return this.placeOf(`${this.address.path}/${version}`).hashPath;
  }

  /** Records with `anyCase` are in the lower-case directory, and count for every spelling of the address. */
  private recordDirectories(): string[] {
    this.parts.catalog.relate(this.directory, this.directory.toLowerCase());
    return [...new Set([this.directory, this.directory.toLowerCase()])];
  }
}
