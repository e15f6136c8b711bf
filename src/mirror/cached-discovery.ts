import type { MetadataCache } from '../cache/metadata-cache.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { discover, discoveryKey, discoveryUrl, type ServiceId, type Services } from '../upstream/registry/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';

interface DiscoveryCaches {
  readonly metadata: MetadataCache;
  /**
   * A cache in memory only, for a registry whose configured URL holds a secret. The URLs of its services repeat that
   * secret, so they must not be stored.
   */
  readonly unstored: MetadataCache;
  readonly freshMs: number;
}

/**
 * Returns the services of a registry from the cache, or fetches its discovery document.
 * @param needed a cached document that lacks this service expires within seconds
 * @throws as `discover`
 */
export async function discoverCached(
  client: UpstreamClient,
  upstream: Upstream,
  { metadata, unstored, freshMs }: DiscoveryCaches,
  needed?: ServiceId,
): Promise<Services> {
  const key = discoveryKey(upstream);
  const cache = client.network.secrets.hide(key) === key ? metadata : unstored;
  const load = (): Promise<Services> => discover(client, upstream);
  const isDoubtful = (services: Services): boolean => needed !== undefined && !services[needed];
  const hosts = client.health.of(() => [discoveryUrl(upstream)]);
  return (await cache.read(key, freshMs, load, { isDoubtful, hosts })).value;
}
