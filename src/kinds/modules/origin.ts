import type { Module } from '../../address/address.ts';
import type { Origin } from '../../mirror/origin.ts';
import { RegistryOrigin } from '../../mirror/registry-origin.ts';
import type { ModuleLocation } from '../../upstream/module-source.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../../upstream/version-list.ts';
import { ModuleRegistry } from './registry.ts';

/** Where the versions of a module come from. */
export interface ModuleOrigin extends Origin {
  /** Returns where the files of a version are. @throws NOT_FOUND */
  location(listed: ListedVersion): Promise<ModuleLocation>;
}

/** A module at its registry. */
export class ModuleAtRegistry extends RegistryOrigin<Module> implements ModuleOrigin {
  versions(earlier: VersionList | undefined, upstream: Upstream = this.upstream): Promise<VersionList> {
    return this.ask((base) => this.registry(base, upstream).versions(this.address, earlier));
  }

  location(listed: ListedVersion): Promise<ModuleLocation> {
    return this.ask((base) => this.registry(base).location(this.address, listed));
  }

  private registry(base: string, upstream: Upstream = this.upstream): ModuleRegistry {
    return new ModuleRegistry(this.parts.upstreamClient, upstream, base);
  }
}
