import { Router } from 'express';
import { archiveName } from '../../address/address.ts';
import { parseVersion } from '../../address/version.ts';
import { hasCode } from '../../errors.ts';
import type { Access } from '../../http/access.ts';
import type { WithFile, WithVersion } from '../../http/open.ts';
import { sendArtifact, sendJson } from '../../http/send.ts';
import type { OpenProvider, ProviderParams } from './params.ts';
import { archiveIn, providerIn } from './params.ts';

/**
 * The provider network mirror protocol.
 * @see https://opentofu.org/docs/internals/provider-network-mirror-protocol/
 */
export function networkMirror(open: OpenProvider, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<ProviderParams>('/index.json', async (req, res) => {
    const provider = await open(res, providerIn(req.params));
    const { value, stale } = await provider.offer();
    sendJson(req, res, { versions: Object.fromEntries(value.versions.map(({ version }) => [version, {}])) }, stale);
  });

  router.get<ProviderParams & WithVersion>('/:version.json', async (req, res) => {
    const provider = providerIn(req.params);
    const version = parseVersion(req.params.version);
    try {
      const { value, stale } = await (await open(res, provider)).hashes(version);
      const archives = Object.entries(value).map(async ([platform, hashes]) => {
        const path = `/providers/${provider}/${archiveName({ provider, version, platform })}`;
        return [platform, { url: `../../../..${await access.link(res, path)}`, hashes }];
      });
      sendJson(req, res, { archives: Object.fromEntries(await Promise.all(archives)) }, stale);
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND', 'NOT_ALLOWED')) throw error;
      res.locals.mirrored?.validity.until(0); // it may appear at any time
      sendJson(req, res, { archives: {} }); // sends clients on to their next source; 404 would end their `init`
    }
  });

  router.get<ProviderParams & WithFile>('/:file', async (req, res) => {
    const { provider, version, platform } = archiveIn(req.params);
    await sendArtifact(req, res, await (await open(res, provider)).findArchive(version, platform));
  });

  return router;
}
