import { Router } from 'express';
import { isVersion, newestOf, parseVersion, type Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import type { WithVersion } from '../../http/open.ts';
import { beginEarly, sendArtifact, sendJson } from '../../http/send.ts';
import { PRIVATE_MARK } from '../../mirror/registry-origin.ts';
import { BINDING_HEADER, writeBindingHeader } from './chain.ts';
import type { MirroredModule } from './mirrored-module.ts';
import { type ModuleParams, moduleIn, type OpenModule } from './params.ts';

/**
 * The module registry protocol. Clients download modules from the mirror, wherever their registry keeps them.
 * @see https://opentofu.org/docs/internals/module-registry-protocol/
 */
export function moduleRegistry(open: OpenModule, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<ModuleParams>('/versions', async (req, res) => {
    const module = await open(res, moduleIn(req.params));
    const { value, stale } = await module.offer();
    const modules = [{ versions: value.versions.map(({ version }) => ({ version })) }];
    sendJson(req, res, { modules, ...(module.isPrivate && PRIVATE_MARK) }, stale);
  });

  // Trivy requests the newest version by leaving the version out.
  router.get<ModuleParams & Partial<WithVersion>>('{/:version}/download', async (req, res) => {
    const module = await open(res, moduleIn(req.params));
    const version = req.params.version ? parseVersion(req.params.version) : await newestVersion(module);
    const found = await module.locate(version);
    if ('elsewhere' in found) return void res.status(204).set('X-Terraform-Get', found.elsewhere).end();
    // The link has the address and version even for a shared package, so that their rules apply to the download.
    const path = `/registry/${module.address.hostname}/v1/modules/${module.address.path}/${version}/package.tar.gz`;
    const url = access.origin(req) + (await access.link(res, path));
    const subdir = found.subdir && `//${toHeader(found.subdir)}`;
    const sha256 = found.sha256 ?? (await module.recoverSha256(version, found.package));
    const checksum = sha256 ? `?checksum=sha256:${sha256}` : ''; // which clients verify
    if (found.binding) res.set(BINDING_HEADER, writeBindingHeader(found.binding));
    // As a header, because not all clients read a location from a JSON body.
    res.status(204).set('X-Terraform-Get', `${url}${subdir}${checksum}`).end();
    if (!sha256) beginEarly(req, () => module.findVersion(version));
  });

  router.get<ModuleParams & { package: string }>('/:package/package.tar.gz', async (req, res) => {
    const module = await open(res, moduleIn(req.params));
    const { package: name } = req.params;
    const download = await (isVersion(name) ? module.findVersion(name) : module.findPackage(name));
    await sendArtifact(req, res, download, 'application/gzip');
  });

  return router;
}

/** Writes a directory as UTF-8 bytes, because the CLIs do not decode `%20` in it. */
function toHeader(subdir: string): string {
  return Buffer.from(subdir.replace(/\p{Cc}/gu, encodeURI)).toString('latin1');
}

/** Returns the version that the CLIs install without a constraint. @throws NOT_FOUND */
async function newestVersion(module: MirroredModule): Promise<Version> {
  const versions = (await module.offer()).value.versions.map(({ version }) => version);
  const newest = newestOf(versions, []);
  if (newest) return newest;
  throw new LarderError('NOT_FOUND', `${module.address} has no version, or only prereleases`);
}
