import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import { canonicalModuleVersion } from '../../address/version.ts';
import type { LarderError } from '../../common/errors.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { anyCase, listOf } from '../../upstream/json.ts';
import { parseLocation, readLocationHeader } from '../../upstream/registry/module-source.ts';
import { inEitherSpelling, type ListedVersion, type VersionList } from '../../upstream/registry/version-list.ts';
import { isOwnFile, type Upstream } from '../../upstream/upstream.ts';

import { readBindingHeader, saysPrivate } from './chain.ts';
import type { BoundLocation } from './record.ts';

/**
 * The module registry protocol, as a client of one registry.
 * @see https://opentofu.org/docs/internals/module-registry-protocol/
 */
export class ModuleRegistry {
  /** @param base the URL of the registry's service `modules.v1` */
  constructor(
    private readonly client: UpstreamClient,
    private readonly upstream: Upstream,
    private readonly base: string,
  ) {}

  /** @throws NOT_FOUND when the registry has no such module */
  async versions(module: Module, earlier?: VersionList): Promise<VersionList> {
    return this.client.getList(this.upstream, new URL(`${module.path}/versions`, this.base), earlier, (json) => {
      const parsed = versionsDocument.safeParse(json);
      if (!parsed.success) throw this.invalid(`a list of versions for ${module.path}`);
      const versions = parsed.data.modules[0].versions.flatMap(({ version: published }) => {
        const version = canonicalModuleVersion(published);
        return version === undefined ? [] : [{ version, published, protocols: [], platforms: [] }];
      });
      return { versions, warnings: [], ...(saysPrivate(json) && { isPrivate: true }) };
    });
  }

  /**
   * Returns the location of a version, from JSON or else from a header. Resolves a relative one against the requested
   * URL, as clients do, even after a redirect.
   */
  location(module: Module, listed: Pick<ListedVersion, 'version' | 'published'>): Promise<BoundLocation> {
    return inEitherSpelling(listed, (version) => this.locate(module, version));
  }

  private async locate(module: Module, version: string): Promise<BoundLocation> {
    const document = new URL(`${module.path}/${version}/download`, this.base);
    const { headers, json } = await this.client.call(this.upstream, document);
    const { location, use_registry_credentials: credentials } = json ?? {};
    const text = location || readLocationHeader(headers);
    if (typeof text !== 'string') throw this.invalid(`a location for ${module.path} ${version}`);
    const binding = readBindingHeader(headers, document);
    if (!location || typeof credentials !== 'boolean')
      return { ...parseLocation(text, document), ...(binding && { binding }) };
    // With this property, the location is a plain URL of an archive.
    const url = this.client.resolveUrl(text, document);
    return { ...parseLocation(url.href, document), needsToken: credentials && isOwnFile(this.upstream, document, url) };
  }

  private invalid(what: string): LarderError {
    return this.client.invalid(this.upstream, `${this.upstream.hostname} did not answer with ${what}`);
  }
}

const listedModule = anyCase(z.object({ versions: listOf(z.object({ version: z.string() })) }));
const versionsDocument = anyCase(z.object({ modules: z.tuple([listedModule], z.unknown()) }));
