import * as z from 'zod';
import { Module, type Provider } from '../address/address.ts';
import { hasCode, type LarderError } from '../common/errors.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { discover, type ServiceId, type Services, serviceUrl } from '../upstream/registry/discovery.ts';
import { canBeBackdated, datesHint, fetchDates, hasDates } from '../upstream/registry/publication-dates.ts';
import type { VersionList } from '../upstream/registry/version-list.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { DateSource, Origin } from './origin.ts';
import type { RegistryHosts, Service } from './registry-hosts.ts';

/** Is added to the list of versions of a private address, for other Larders. Other clients ignore it. */
export const PRIVATE_MARK = { larder: { private: true } } as const;

const markedSchema = z.object({ larder: z.object({ private: z.literal(true) }) });

/** The dependencies for requests to a registry. */
export interface RegistryParts {
  readonly upstreamClient: UpstreamClient;
  readonly registryHosts: RegistryHosts;
  /** Returns the services of a registry, from the cache if it can. @param needed as for `discoverCached` */
  readonly discover: (upstream: Upstream, needed?: ServiceId) => Promise<Services>;
}

/** A provider or a module at a registry, whose API is found by service discovery. */
export abstract class RegistryOrigin<A extends Provider | Module, P extends RegistryParts> implements Origin {
  private readonly service: Service;

  constructor(
    protected readonly parts: P,
    readonly upstream: Upstream,
    protected readonly address: A,
  ) {
    this.service = address instanceof Module ? 'modules' : 'providers';
  }

  /** Reads the registry's response with the versions. Returns undefined if it is no such list. */
  protected abstract parseVersions(json: unknown): VersionList | undefined;

  versions(earlier: VersionList | undefined, upstream: Upstream = this.upstream): Promise<VersionList> {
    const { upstreamClient } = this.parts;
    const { path } = this.address;
    const read = (json: unknown): VersionList => {
      const list = this.parseVersions(json);
      if (!list) throw this.invalid(`a list of versions for ${path}`, upstream);
      return markedSchema.safeParse(json).success ? { ...list, isPrivate: true } : list;
    };
    return this.ask((base) => upstreamClient.getList(upstream, new URL(`${path}/versions`, base), earlier, read));
  }

  get listHost(): URL {
    return this.parts.registryHosts.apiOf(this.upstream, this.service);
  }

  get releaseHosts(): readonly URL[] {
    return [this.listHost];
  }

  get fileHost(): URL | undefined {
    return this.parts.registryHosts.filesOf(this.address);
  }

  get dates(): DateSource | undefined {
    const { parts, upstream, address } = this;
    if (!hasDates(upstream)) return undefined;
    return {
      canBeBackdated: canBeBackdated(upstream),
      hint: datesHint(upstream),
      fetch: async (options) =>
        fetchDates(parts.upstreamClient, { ...upstream, ...options }, await parts.discover(upstream), address),
    };
  }

  /**
   * Sends a request to the registry's API. After "not found", it fetches the discovery document again and fails if that
   * fails, because a load balancer may also respond with 404 while the registry is down.
   * @param request gets the base URL of the API
   */
  protected async ask<T>(request: (base: string) => Promise<T>): Promise<T> {
    const { upstream, service } = this;
    const { upstreamClient, registryHosts, discover: findServices } = this.parts;
    const id = `${service}.v1` as const;
    const base = serviceUrl(await findServices(upstream, id), id, upstream.hostname);
    registryHosts.noteApi(upstream, service, new URL(base));
    return request(base).catch(async (error) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
      const current = (await discover(upstreamClient, upstream))[id] ?? base;
      if (current === base) throw error;
      return request(current); // the API has moved since the document was cached
    });
  }

  protected invalid(what: string, upstream: Upstream = this.upstream): LarderError {
    return this.parts.upstreamClient.invalid(upstream, `${upstream.hostname} did not answer with ${what}`);
  }
}
