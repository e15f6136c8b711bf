import { LRUCache } from 'lru-cache';
import type { Module, Provider } from '../address/address.ts';
import { upTo } from '../remember.ts';
import { discoveryUrl } from '../upstream/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';

export type Service = 'providers' | 'modules';

/** Remembers which hosts the answers of registries have named for their APIs and for their files. */
export class RegistryHosts {
  private readonly apis = new Map<string, URL>();
  /** By address, and by hostname for the address of that registry that was used last. */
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

  /** After a start the file host of an address is not known yet, so the one that its registry named last stands for it. */
  likelyFilesOf(provider: Provider): URL | undefined {
    return this.filesOf(provider) ?? this.files.get(provider.hostname);
  }
}
