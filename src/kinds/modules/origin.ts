import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import { canonicalModuleVersion, type Version } from '../../address/version.ts';
import type { Origin } from '../../mirror/origin.ts';
import { RegistryOrigin, type RegistryParts } from '../../mirror/registry-origin.ts';
import type { Withheld } from '../../mirror/withheld.ts';
import type { Config } from '../../settings/schema.ts';
import type { Workspace } from '../../upstream/archives/module-packer.ts';
import type { Layout } from '../../upstream/archives/repack.ts';
import { anyCase, listOf } from '../../upstream/json.ts';
import { type ModulePackage, parseLocation, readLocationHeader } from '../../upstream/registry/module-source.ts';
import { inEitherSpelling, type ListedVersion, type VersionList } from '../../upstream/registry/version-list.ts';
import { isOwnFile } from '../../upstream/upstream.ts';
import { readBindingHeader } from './chain.ts';
import type { ModuleDetails } from './details.ts';
import { fetchModule } from './fetch-source.ts';
import type { BoundLocation } from './record.ts';

const listedModule = anyCase(z.object({ versions: listOf(z.object({ version: z.string() })) }));
const versionsDocument = anyCase(z.object({ modules: z.tuple([listedModule], z.unknown()) }));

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

export interface OriginParts extends RegistryParts {
  readonly config: Config;
}

/**
 * Fetches a module from its registry.
 * @see https://opentofu.org/docs/internals/module-registry-protocol/
 */
export class ModuleAtRegistry<P extends OriginParts = OriginParts>
  extends RegistryOrigin<Module, P>
  implements ModuleOrigin
{
  readonly sharesPackages = true;

  /** Leaves out a binding, which counts only in an own namespace. */
  async location(listed: ListedVersion): Promise<BoundLocation> {
    const { binding: _binding, ...location } = await this.askLocation(listed);
    return location;
  }

  fetchFiles(location: ModulePackage, workspace: Workspace, _name: string): Promise<Layout> {
    const { parts, upstream } = this;
    return fetchModule(location, { client: parts.upstreamClient, upstream, hosts: parts.config.git, ...workspace });
  }

  protected parseVersions(json: unknown): VersionList | undefined {
    const versions = versionsDocument.safeParse(json).data?.modules[0].versions.flatMap(({ version: published }) => {
      const version = canonicalModuleVersion(published);
      return version === undefined ? [] : [{ version, published, protocols: [], platforms: [] }];
    });
    return versions && { versions, warnings: [] };
  }

  /**
   * Returns the location of a version, from JSON or else from a header. Resolves a relative one against the requested
   * URL, as clients do, even after a redirect.
   */
  protected askLocation(listed: Pick<ListedVersion, 'version' | 'published'>): Promise<BoundLocation> {
    return this.ask((base) => inEitherSpelling(listed, (version) => this.locate(base, version)));
  }

  private async locate(base: string, version: string): Promise<BoundLocation> {
    const { parts, upstream, address } = this;
    const document = new URL(`${address.path}/${version}/download`, base);
    const { headers, json } = await parts.upstreamClient.call(upstream, document);
    const { location, use_registry_credentials: credentials } = json ?? {};
    const text = location || readLocationHeader(headers);
    if (typeof text !== 'string') throw this.invalid(`a location for ${address.path} ${version}`);
    const binding = readBindingHeader(headers, document);
    if (!location || typeof credentials !== 'boolean')
      return { ...parseLocation(text, document), ...(binding && { binding }) };
    // With this property, the location is a plain URL of an archive.
    const url = parts.upstreamClient.resolveUrl(text, document);
    return { ...parseLocation(url.href, document), needsToken: credentials && isOwnFile(upstream, document, url) };
  }
}
