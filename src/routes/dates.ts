import { Router } from 'express';
import { parseHostname } from '../address/address.ts';
import { clientOf } from '../http/access.ts';
import { openForRequest } from '../http/open.ts';
import { sendJson } from '../http/send.ts';
import type { Mirrors } from '../kinds/mirrors.ts';

/**
 * The versions of a provider or a module with their dates of publication, for Renovate and for other Larders.
 * @see https://docs.renovatebot.com/modules/datasource/custom/
 */
export function dates(mirrors: Mirrors): Router {
  const router = Router({ mergeParams: true });

  router.get<{ hostname: string; name: string[] }>('/*name', async (req, res) => {
    const hostname = parseHostname(req.params.hostname);
    const [first = '', ...rest] = req.params.name;
    // Renovate's name for a module is its `source`, which may begin with the hostname.
    const name = /[.:]/.test(first) && parseHostname(first) === hostname ? rest : req.params.name;
    const subject = mirrors.identify([hostname, ...name].join('/'));
    const mirrored = await openForRequest(res, mirrors.for(clientOf(res)).open(subject));
    const { value, stale } = await mirrored.offer();
    const withheld = new Set(value.withheld.map(({ version }) => version));
    const versions = value.versions.map(({ version }) => version).filter((version) => !withheld.has(version));
    const { hasDates, dates } = await mirrored.readDates(versions);
    const releases = versions.map((version) => {
      const time = dates[version];
      return { version, releaseTimestamp: time ? new Date(time).toISOString() : undefined };
    });
    sendJson(req, res, { hasDates, releases }, stale);
  });

  return router;
}
