import { Router } from 'express';
import { LRUCache } from 'lru-cache';
import { hasCode } from '../common/errors.ts';
import { upTo } from '../common/remember.ts';
import { responsiveTimeoutSignal } from '../common/responsive-time.ts';
import { admitToSetup, sendLines } from '../http/setup.ts';
import type { SharedParts } from '../kinds/kind.ts';
import { discoveryUrl } from '../upstream/registry/discovery.ts';

/** Each registry is checked at most once in this time, however many CI jobs start. */
const REMEMBER_MS = 60_000;

export type UnreachableParts = Pick<SharedParts, 'config' | 'policy' | 'upstreams' | 'upstreamClient' | 'views'>;

/**
 * `GET /setup/unreachable` lists the registries that the mirror cannot reach, one on each line, for the check of the
 * set-up scripts. It gives no reasons, which may name private addresses. A sealed mirror needs no registry.
 */
export function setupUnreachable({ config, policy, upstreams, upstreamClient, views }: UnreachableParts): Router {
  const isReachable = async (hostname: string): Promise<boolean> => {
    const upstream = upstreams.get(hostname);
    const url = discoveryUrl(upstream);
    // Without service discovery there is no document to request, and a slow registry would miss the deadline.
    if (upstream.services || upstreamClient.health.of(() => [url]).findTrouble()?.kind === 'slow') return true;
    return upstreamClient.hasJson(upstream, url, responsiveTimeoutSignal(config.limits.metadataDeadline)).catch(
      (error) => Boolean(upstream.forwardsToken) && hasCode(error, 'UPSTREAM_REFUSED'), // it wants a client's token
    );
  };
  const results = new LRUCache<string, boolean>({ ...upTo(1_000), ttl: REMEMBER_MS, fetchMethod: isReachable });
  return Router().get('/setup/unreachable', admitToSetup(policy), async (_req, res) => {
    const hostnames = views.forMaintenance().isSealed() ? [] : Object.keys(config.upstreams.hosts);
    const unreachable = hostnames.map(async (hostname) => ((await results.fetch(hostname)) ? [] : [hostname]));
    sendLines(res, (await Promise.all(unreachable)).flat());
  });
}
