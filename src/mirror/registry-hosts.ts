import { LRUCache } from 'lru-cache';
import type { Module, Provider } from '../address/address.ts';
import { upTo } from '../common/remember.ts';
import { discoveryUrl } from '../upstream/registry/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';

export type Service = 'providers' | 'modules';

/** Remembers the API hosts and file hosts that registries have named in their responses, for health checks. */
export class RegistryHosts {
  private readonly apis = new Map<string, URL>();
  /** File hosts by address. The entry for a registry's hostname has the file host that the registry named last. */
  private readonly files = new LRUCache<string, URL>(upTo(20_000));

  noteApi({ hostname }: Upstream, service: Service, url: URL): void {
    this.apis.set(`${service} ${hostname}`, url);
  }

  /** Until the API is discovered, this is the host of the discovery document. */
  apiOf(upstream: Upstream, service: Service): URL {
    return this.apis.get(`${service} ${upstream.hostname}`) ?? discoveryUrl(upstream);
  }

  noteFiles(provider: Provider, url: URL): void {
    for (const key of [`${provider}`, provider.hostname]) this.files.set(key, url);
  }

  filesOf(address: Provider | Module): URL | undefined {
    return this.files.get(`${address}`);
  }

  /**
   * Returns a provider's file host. If that is unknown, as after a restart, guesses the one its registry named last.
   */
  likelyFilesOf(provider: Provider): URL | undefined {
    return this.filesOf(provider) ?? this.files.get(provider.hostname);
  }
}
