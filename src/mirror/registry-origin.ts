import { Module, type Provider } from '../address/address.ts';
import type { HostState } from '../cache/metadata-cache.ts';
import { hasCode } from '../errors.ts';
import { discover, discoveryUrl, type Services, serviceUrl } from '../upstream/discovery.ts';
import { apiOf, filesOf } from '../upstream/health.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { canBeBackdated, datesHint, fetchDates, hasDates } from '../upstream/publication-dates.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { VersionList } from '../upstream/version-list.ts';
import type { DateSource, Origin } from './origin.ts';

/** What is needed to ask a registry. */
export interface RegistryParts {
  readonly upstreamClient: UpstreamClient;
  /** Returns the services of a registry, from the cache if it can. */
  readonly discover: (upstream: Upstream) => Promise<Services>;
}

/** A provider or a module at a registry, whose API is found by service discovery. */
export abstract class RegistryOrigin<A extends Provider | Module> implements Origin {
  private readonly service: 'providers' | 'modules';

  constructor(
    protected readonly parts: RegistryParts,
    readonly upstream: Upstream,
    protected readonly address: A,
  ) {
    this.service = address instanceof Module ? 'modules' : 'providers';
  }

  abstract versions(earlier: VersionList | undefined, upstream?: Upstream): Promise<VersionList>;

  get listHost(): HostState {
    return this.parts.upstreamClient.health.of(apiOf(this.upstream.hostname, this.service));
  }

  /** After a start the file host of this address is not known yet, so those of the whole registry count too. */
  get releaseHosts(): HostState {
    const { hostname } = this.upstream;
    return this.parts.upstreamClient.health.of(apiOf(hostname, this.service), filesOf(this.address), filesOf(hostname));
  }

  get dates(): DateSource | undefined {
    const { parts, upstream, address } = this;
    if (!hasDates(upstream)) return undefined;
    return {
      canBeBackdated: canBeBackdated(upstream),
      hint: datesHint(upstream),
      fetch: async () => fetchDates(parts.upstreamClient, upstream, await parts.discover(upstream), address),
    };
  }

  /**
   * Asks the registry something. Believes "not found" only while its discovery document is there, because load balancers
   * say the same of a registry that is down.
   * @param question gets the URL of the registry's API
   */
  protected async ask<T>(question: (base: string) => Promise<T>): Promise<T> {
    const { upstream, service } = this;
    const { upstreamClient, discover: findServices } = this.parts;
    const api = apiOf(upstream.hostname, service);
    upstreamClient.health.relate(api, discoveryUrl(upstream)); // until the services are known
    const base = serviceUrl(await findServices(upstream), `${service}.v1`, upstream.hostname);
    upstreamClient.health.relate(api, new URL(base));
    return question(base).catch(async (error) => {
      if (hasCode(error, 'NOT_FOUND')) await discover(upstreamClient, upstream);
      throw error;
    });
  }
}
