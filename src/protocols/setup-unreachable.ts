import { Router } from 'express';
import { LRUCache } from 'lru-cache';
import { SingleFlight, unlessLate } from '../async.ts';
import { hasCode } from '../errors.ts';
import { admitToSetup, sendLines } from '../http/setup.ts';
import type { SharedParts } from '../kinds/kind.ts';
import { upTo } from '../remember.ts';
import { discover, discoveryUrl } from '../upstream/discovery.ts';

/** A registry that has responded is not asked again for this long, however many jobs start. */
const REACHED_MS = 60_000;

export type UnreachableParts = Pick<SharedParts, 'config' | 'policy' | 'upstreams' | 'upstreamClient' | 'views'>;

/**
 * `GET /setup/unreachable` lists the registries that the mirror cannot reach, one on each line, for the check of the
 * set-up scripts. It gives no reasons, which may name private addresses. A sealed mirror needs no registry.
 */
export function setupUnreachable({ config, policy, upstreams, upstreamClient, views }: UnreachableParts): Router {
  const reached = new LRUCache<string, true>({ ...upTo(1_000), ttl: REACHED_MS });
  const asking = new SingleFlight<unknown>();
  const isReachable = async (hostname: string): Promise<boolean> => {
    const upstream = upstreams.get(hostname);
    const trouble = upstreamClient.health.of(() => [discoveryUrl(upstream)]).findTrouble();
    if (trouble?.kind === 'failing') return false;
    if (trouble?.kind === 'slow' || reached.has(hostname)) return true;
    // Not from the cache, which still has the document when the registry has long been gone.
    const request = asking.run(hostname, () => discover(upstreamClient, upstream));
    const hasResponded = await unlessLate(config.limits.metadataDeadline, request).catch(
      (error) => upstream.forwardsToken && hasCode(error, 'UPSTREAM_REFUSED'), // it wants a client's token
    );
    if (hasResponded) reached.set(hostname, true);
    return Boolean(hasResponded);
  };
  return Router().get('/setup/unreachable', admitToSetup(policy), async (_req, res) => {
    const hostnames = views.forMaintenance().isSealed() ? [] : Object.keys(config.upstreams.hosts);
    const unreachable = hostnames.map(async (hostname) => ((await isReachable(hostname)) ? [] : [hostname]));
    sendLines(res, (await Promise.all(unreachable)).flat());
  });
}
