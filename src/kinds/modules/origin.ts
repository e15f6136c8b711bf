import type { Module } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import type { Origin } from '../../mirror/origin.ts';
import { RegistryOrigin, type RegistryParts } from '../../mirror/registry-origin.ts';
import type { Withheld } from '../../mirror/withheld.ts';
import type { Config } from '../../settings/schema.ts';
import type { Workspace } from '../../upstream/archives/module-packer.ts';
import type { Layout } from '../../upstream/archives/repack.ts';
import type { ModulePackage } from '../../upstream/registry/module-source.ts';
import type { ListedVersion, VersionList } from '../../upstream/registry/version-list.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ModuleDetails } from './details.ts';
import { fetchModule } from './fetch-source.ts';
import type { BoundLocation } from './record.ts';
import { ModuleRegistry } from './registry.ts';

export type VersionFacts = Pick<ModuleDetails, 'commit' | 'warnings'>;

/** Where the versions of a module come from: its registry, or for an own module the tags of a git repository. */
export interface ModuleOrigin extends Origin {
  /** Whether modules at the same git revision can have one package, because it holds their whole repository. */
  readonly sharesPackages: boolean;
  /** Returns where the files of a version are. @throws NOT_FOUND */
  location(listed: ListedVersion): Promise<BoundLocation>;
  /**
   * Puts the files at a location into the workspace of `Packer.pack`.
   * @param name the version or the shared package that they are for
   * @throws NOT_FOUND when the location is no longer valid
   */
  fetchFiles(location: ModulePackage & BoundLocation, workspace: Workspace, name: string): Promise<Layout>;
  /** Returns what the page of a version shows about its origin. Calls no upstream. @throws STORAGE */
  describe?(version: Version): Promise<VersionFacts>;
  /** Is called with the versions that are withheld from a list. */
  noteWithheld?(withheld: readonly Withheld[]): void;
}

/** Fetches a module from its registry. */
export class ModuleAtRegistry extends RegistryOrigin<Module> implements ModuleOrigin {
  readonly sharesPackages = true;
  private readonly config: Config;

  constructor(parts: RegistryParts & { readonly config: Config }, upstream: Upstream, module: Module) {
    super(parts, upstream, module);
    this.config = parts.config;
  }

  versions(earlier: VersionList | undefined, upstream: Upstream = this.upstream): Promise<VersionList> {
    return this.ask((base) => this.registry(base, upstream).versions(this.address, earlier));
  }

  /** Leaves out a binding, which counts only in an own namespace. */
  async location(listed: ListedVersion): Promise<BoundLocation> {
    const { binding: _binding, ...location } = await this.askLocation(listed);
    return location;
  }

  fetchFiles(location: ModulePackage, workspace: Workspace, _name: string): Promise<Layout> {
    const { parts, upstream, config } = this;
    return fetchModule(location, { client: parts.upstreamClient, upstream, hosts: config.git, ...workspace });
  }

  protected askLocation(listed: Pick<ListedVersion, 'version' | 'published'>): Promise<BoundLocation> {
    return this.ask((base) => this.registry(base).location(this.address, listed));
  }

  private registry(base: string, upstream: Upstream = this.upstream): ModuleRegistry {
    return new ModuleRegistry(this.parts.upstreamClient, upstream, base);
  }
}
