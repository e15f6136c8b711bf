import { posix } from 'node:path';
import { type Response, Router } from 'express';
import { archiveName } from '../../address/archive.ts';
import { parseVersion } from '../../address/version.ts';
import { hasCode } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import type { WithFile, WithVersion } from '../../http/open.ts';
import { sendArtifact, sendJson } from '../../http/send.ts';
import { isOpenTofuBefore112 } from '../../http/user-agent.ts';
import { MIRROR_AT_ROOT } from './mirror-at-root.ts';
import { archiveIn, type OpenProvider, type ProviderParams, programIn } from './params.ts';
import { zipHashFirst } from './release.ts';

/**
 * The provider network mirror protocol.
 * @see https://opentofu.org/docs/internals/provider-network-mirror-protocol/
 */
export function networkMirror(open: OpenProvider, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<ProviderParams>('/index.json', async (req, res) => {
    const provider = await open(res, programIn(req.params));
    const { value, stale } = await provider.offer();
    sendJson(req, res, { versions: Object.fromEntries(value.versions.map(({ version }) => [version, {}])) }, stale);
  });

  router.get<ProviderParams & WithVersion>('/:version.json', async (req, res) => {
    const program = programIn(req.params);
    const version = parseVersion(req.params.version);
    const list = isOpenTofuBefore112(req) ? zipHashOnly : zipHashFirst;
    res.vary('User-Agent');
    try {
      const { value, stale } = await (await open(res, program)).hashes(version);
      const archives = Object.entries(value).map(async ([build, hashes]) => {
        const path = `/providers/${program}/${archiveName({ program, version, build })}`;
        return [build, { url: relativeLink(res, await access.link(res, path)), hashes: list(hashes) }];
      });
      sendJson(req, res, { archives: Object.fromEntries(await Promise.all(archives)) }, stale);
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND', 'NOT_ALLOWED')) throw error;
      res.locals.mirrored?.validity.until(0); // the version may appear at any time, so this is not cached
      sendJson(req, res, { archives: {} }); // clients then try their next source, whereas 404 would end their `init`
    }
  });

  router.get<ProviderParams & WithFile>('/:file', async (req, res) => {
    const { program, version, build } = archiveIn(req.params);
    await sendArtifact(req, res, await (await open(res, program)).findArchive(version, build));
  });

  return router;
}

/**
 * Makes the link to an archive relative to the requested `VERSION.json`. Without a ticket it is a bare file name, which
 * also works when a proxy serves `/providers/` under another path.
 */
function relativeLink({ req }: Response, link: string): string {
  if (link.startsWith('/providers/')) return posix.basename(link);
  return (MIRROR_AT_ROOT.test(req.originalUrl) ? '../../..' : '../../../..') + link;
}

/**
 * Leaves the `h1:` out of the hashes of an archive, which always have a `zh:`. OpenTofu inflates the whole archive to
 * check a listed `h1:`. Before 1.12 it gains nothing by that, because it computes the `h1:` of a lock file itself.
 */
function zipHashOnly(hashes: readonly string[]): string[] {
  return hashes.filter((hash) => hash.startsWith('zh:'));
}
