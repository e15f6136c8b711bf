import { posix } from 'node:path';
import * as z from 'zod';
import type { Module } from '../address/address.ts';
import { isVersion, type Version } from '../address/version.ts';
import type { Artifact, Incoming } from '../cache/artifact-cache.ts';
import { hasCode, LarderError } from '../errors.ts';
import { packModule } from '../upstream/module-packer.ts';
import { ModuleRegistry } from '../upstream/module-registry.ts';
import type { ModuleLocation } from '../upstream/module-source.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { ListedVersion } from '../upstream/version-list.ts';
import { type Download, digest, Mirrored } from './mirrored.ts';

/** Where the files of a version are, at its registry and in the mirror. Cached and stored as JSON. */
interface ModuleRelease {
  readonly location: ModuleLocation;
  /** The path of its package below the registry's modules, such as `acme/net/aws/1.0.0`. */
  readonly package: string;
}

/** A version whose package is stored. */
export const exportedVersionSchema = z.object({
  package: z.string().regex(/^[^/.]+\/[^/.]+\/[^/.]+\/[^/]+$/),
  subdir: z.string(),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});
export type ExportedVersion = z.infer<typeof exportedVersionSchema>;

/** A module. Its registry is not asked about versions whose package is stored. */
export class MirroredModule extends Mirrored<Module, ModuleRegistry> {
  protected readonly kind = 'modules';

  /**
   * Returns the package of a version without making it, with its SHA-256 once it is stored; or `elsewhere`, an address
   * that cannot be mirrored.
   * @throws NOT_FOUND, SEALED
   */
  async locate(version: Version) {
    this.check(version);
    const stored = await this.findStored(version);
    if (!stored) this.refuseIfSealed(`package of ${this.address} ${version}`);
    const { location, package: name } = stored ?? (await this.release(version));
    if ('elsewhere' in location) return location;
    return { package: name, subdir: location.subdir, sha256: stored?.sha256 };
  }

  /** Returns the package of a version, which is made when it is first opened. It may be shared with other modules. */
  async findVersion(version: Version): Promise<Download> {
    this.check(version);
    const release = (await this.readRecord<ModuleRelease>(`${version}.json`)) ?? (await this.release(version));
    return this.openPackage(release.package, version);
  }

  /**
   * Returns a package by its name in the store.
   * @param name the last part of its path
   * @param upload its bytes, if another mirror has made it; `importVersion` comes first
   */
  async findPackage(name: string, upload?: Incoming): Promise<Download> {
    if (!isVersion(name) && !/^[\w-]{43}$/.test(name)) throw this.noPackage(name);
    const path = `${this.address.path}/${name}`;
    if (isVersion(name)) this.check(name);
    else await this.checkShared(path);
    return this.openPackage(path, name, upload);
  }

  /** Refuses a shared package while a refused version of this module is in it. */
  private async checkShared(path: string): Promise<void> {
    for (const record of await this.parts.files.list(this.directory)) {
      const version = record.replace(/\.json$/, '');
      const refusal = record.endsWith('.json') && isVersion(version) && this.refusal(version);
      if (refusal && (await this.readRecord<ModuleRelease>(record))?.package === path) throw refusal;
    }
  }

  /** @param name the version or package that was asked for */
  private async openPackage(path: string, name: string, upload?: Incoming): Promise<Download> {
    const { artifacts } = this.parts;
    const paths = this.filesOf(path);
    const artifact: Artifact = {
      ...paths,
      expectedSha256: async () =>
        upload && ((await this.parts.files.readText(paths.hashPath)) ?? Promise.reject(this.noPackage(name))),
      fetch: async (_offset, signal) =>
        upload ??
        this.pack(path, signal).catch((error) => {
          // The location may have expired: some are valid for seconds only.
          if (hasCode(error, 'UPSTREAM_REFUSED', 'NOT_FOUND')) return this.pack(path, signal, 0);
          throw error;
        }),
      hash: async (_file, sha256) => sha256,
    };
    const stored = await artifacts.find(artifact);
    const [open, store] = [() => artifacts.open(artifact), () => artifacts.store(artifact)];
    return { size: stored?.size, sha256: stored?.hash, open, store };
  }

  /** Keeps what the `locate` of another mirror says about a version, unless it is stored. Its package may follow. */
  async importVersion(version: Version, { package: name, subdir, sha256 }: ExportedVersion): Promise<void> {
    if (await this.findStored(version)) return;
    const { path, hashPath } = this.filesOf(name);
    if (!(await this.parts.artifacts.find({ path, hashPath }))) {
      await this.parts.files.remove(path); // an unverified copy
      await this.parts.files.writeText(hashPath, sha256);
    }
    await this.writeRecord(`${version}.json`, { location: { subdir }, package: name });
  }

  protected async listStored(): Promise<ListedVersion[]> {
    const names = await this.parts.files.list(this.directory);
    const versions = names.flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []).filter(isVersion);
    const stored = await Promise.all(versions.map((version) => this.findStored(version)));
    return versions
      .filter((_, index) => stored[index])
      .map((version) => ({ version, published: version, protocols: [], platforms: [] }));
  }

  protected registry(base: string, upstream: Upstream): ModuleRegistry {
    return new ModuleRegistry(this.parts.client, upstream, base);
  }

  /** Returns undefined unless the package of the version is stored. */
  private async findStored(version: Version): Promise<(ModuleRelease & { sha256: string }) | undefined> {
    const release = await this.readRecord<ModuleRelease>(`${version}.json`);
    const stored = release && (await this.parts.artifacts.find(this.filesOf(release.package)));
    return stored && { ...release, sha256: stored.hash };
  }

  private async release(version: Version, freshMs = this.parts.freshness.versions): Promise<ModuleRelease> {
    const load = async () => {
      const listed = await this.find(version);
      const location = await this.ask((registry) => registry.location(this.address, listed));
      const release = { location, package: await this.packageOf(version, location) };
      await this.writeRecord(`${version}.json`, release);
      return release;
    };
    const isComplete = ({ location }: ModuleRelease) => 'source' in location || 'elsewhere' in location; // not imported
    return (await this.readRelease(version, `${version}.json`, freshMs, load, isComplete)).value;
  }

  /**
   * Returns the path of a version's package. Modules in one repository share a package, so that the mirror fetches the
   * repository once. The package belongs to the module that was asked for first. Its
   * location is recorded separately, because that module may have moved when the package is made.
   */
  private async packageOf(version: Version, location: ModuleLocation): Promise<string> {
    const source = 'source' in location && 'git' in location.source ? location.source : undefined;
    const isFixed = source?.ref?.includes(version) || /^[0-9a-f]{40}$/.test(source?.ref ?? ''); // a branch changes
    if (!isFixed) return `${this.address.path}/${version}`;
    const id = digest(JSON.stringify(source));
    const { hostname, path } = this.address;
    const { metadata, files } = this.parts;
    const key = `repository ${hostname} ${id}`;
    const { value } = await metadata.read(key, Number.POSITIVE_INFINITY, async () => `${path}/${id}`);
    const release: ModuleRelease = { location, package: value };
    await files.writeText(`modules/${hostname}/${value}.json`, JSON.stringify(release));
    return value;
  }

  /** Returns where a package and its hash are stored. */
  private filesOf(name: string): Pick<Artifact, 'path' | 'hashPath'> {
    const path = `modules/${this.address.hostname}/${name}.tar.gz`;
    return { path, hashPath: `${path}.sha256` };
  }

  private noPackage(name: string): LarderError {
    return new LarderError('NOT_FOUND', `${this.address} has no package ${JSON.stringify(name.slice(0, 100))}`);
  }

  private async pack(path: string, signal: AbortSignal, freshMs?: number) {
    const { client, packing, repositories } = this.parts;
    const name = posix.basename(path);
    const release = isVersion(name)
      ? await this.release(name, freshMs)
      : await this.readRecord<ModuleRelease>(`${path}.json`, `modules/${this.address.hostname}`);
    if (!release || 'elsewhere' in release.location) throw this.noPackage(name);
    const { location } = release;
    const file = await packModule(location, {
      ...packing,
      hosts: repositories.hosts,
      signal,
      fetchArchive: async (url) => (await client.open(this.upstream, url, 0, signal, location.needsToken)).body,
      admit: (url) => client.admitProgram(this.upstream, url),
    });
    return { body: file.createReadStream(), offset: 0, size: (await file.stat()).size };
  }
}
