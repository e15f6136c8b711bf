import type { Platform, Provider } from '../../address/address.ts';
import type { Build } from '../../address/format.ts';
import type { Version } from '../../address/version.ts';
import type { Incoming } from '../../cache/artifact.ts';
import type { Origin } from '../../mirror/origin.ts';
import { RegistryOrigin, type RegistryParts } from '../../mirror/registry-origin.ts';
import type { ListedVersion } from '../../upstream/registry/version-list.ts';
import { type ArchiveRequest, ProviderRegistryClient, parseVersions, verifyRelease } from './registry-client.ts';
import type { Release } from './release.ts';

/** Where releases and their archives come from: a registry, or the publisher of a CLI. */
export interface ProviderOrigin extends Origin {
  /** Returns a release whose digests and signature are verified. @throws NOT_FOUND, INTEGRITY */
  release(listed: ListedVersion): Promise<Release>;
  /** Verifies a release that another mirror has exported, without calling the origin. @throws INTEGRITY */
  verifyImported(version: Version, release: Release): Promise<void>;
  openArchive(listed: ListedVersion, build: Build, request: ArchiveRequest): Promise<Incoming>;
  /** Returns the size of an archive in bytes, without downloading it. */
  archiveSize(listed: ListedVersion, build: Build): Promise<number>;
}

/** A provider at its registry. Its archives are all zips, so a build is a platform. */
export class ProviderAtRegistry extends RegistryOrigin<Provider, RegistryParts> implements ProviderOrigin {
  protected readonly parseVersions = parseVersions;

  /** SHA256SUMS and its signature are at the file host. */
  override get releaseHosts(): readonly URL[] {
    const files = this.parts.registryHosts.likelyFilesOf(this.address);
    return files ? [this.listHost, files] : [this.listHost];
  }

  release(listed: ListedVersion): Promise<Release> {
    return this.ask((base) => this.registry(base).release(listed));
  }

  verifyImported(version: Version, release: Release): Promise<void> {
    return verifyRelease(this.upstream, `${this.address} ${version}`, release);
  }

  openArchive(listed: ListedVersion, platform: Platform, request: ArchiveRequest): Promise<Incoming> {
    return this.ask((base) => this.registry(base).openArchive(listed, platform, request));
  }

  archiveSize(listed: ListedVersion, platform: Platform): Promise<number> {
    return this.ask((base) => this.registry(base).archiveSize(listed, platform));
  }

  private registry(base: string): ProviderRegistryClient {
    return new ProviderRegistryClient(
      this.parts.upstreamClient,
      this.upstream,
      base,
      this.parts.registryHosts,
      this.address,
    );
  }
}
