import { type Response, Router } from 'express';
import { parsePlatform } from '../../address/address.ts';
import { archiveName } from '../../address/archive.ts';
import { parseVersion } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import type { WithFile, WithVersion } from '../../http/open.ts';
import { beginEarly, isFromLarder, sendArtifact, sendJson } from '../../http/send.ts';
import { PRIVATE_MARK } from '../../mirror/registry-origin.ts';
import { describeWithheld } from '../../mirror/withheld.ts';
import { toBinarySignature } from '../../upstream/registry/signature.ts';
import { archiveIn, type OpenProvider, type ProviderParams, programIn } from './params.ts';
import type { Checksums } from './release.ts';
import { NO_CHECKSUMS } from './signed-checksums.ts';

/** The URL has a platform only when that platform has a SHA256SUMS of its own. */
type ChecksumsParams = ProviderParams & WithVersion & { platform?: string };

/**
 * The provider registry protocol, for clients that a `host` block leads here. SHA256SUMS, signature and keys are the
 * registry's own, so that clients verify them as usual and write complete lock files; only the URLs are the mirror's.
 * @see https://opentofu.org/docs/internals/provider-registry-protocol/
 */
export function providerRegistry(open: OpenProvider, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<ProviderParams>('/versions', async (req, res) => {
    const provider = await open(res, programIn(req.params));
    const offer = await provider.offer();
    const lacking = await provider.selectWithoutChecksums(offer);
    // An inner mirror needs all versions for its `network_mirror` clients. The CLIs show no warning with an empty list.
    const listsAll = isFromLarder(req) || lacking.length === offer.value.versions.length;
    if (lacking.length > 0) provider.validity.until(0); // the response depends on the client
    const versions = offer.value.versions
      .filter(({ version }) => listsAll || !lacking.includes(version))
      .map(({ version, protocols, platforms }) => ({ version, protocols, platforms: platforms.map(split) }));
    const leftOut = lacking.map((version) => ({ version, refusal: new LarderError('NOT_FOUND', NO_CHECKSUMS) }));
    const warnings = [...new Set([...offer.value.warnings, ...describeWithheld(leftOut)])];
    sendJson(req, res, { versions, warnings, ...(provider.isPrivate && PRIVATE_MARK) }, offer.stale);
  });

  router.get<ProviderParams & WithVersion & { os: string; arch: string }>(
    '/:version/download/:os/:arch',
    async (req, res) => {
      const provider = await open(res, programIn(req.params));
      const version = parseVersion(req.params.version);
      const platform = parsePlatform(`${req.params.os}_${req.params.arch}`);
      const { value: release, stale } = await provider.release(version, platform);
      const { hostname, path } = provider.address;
      const urlOf = async (file: string) =>
        access.origin(req) + (await access.link(res, `/registry/${hostname}/v1/providers/${path}/${version}/${file}`));
      const own = release.packages[platform]?.checksums;
      const shasums = own ? `${platform}/SHA256SUMS` : 'SHA256SUMS';
      const document = {
        protocols: release.protocols,
        ...split(platform),
        filename: release.packages[platform]?.filename,
        download_url: await urlOf(archiveName({ program: provider.address, version, build: platform })),
        shasums_url: await urlOf(shasums),
        shasums_signature_url: await urlOf(`${shasums}.sig`),
        shasum: release.packages[platform]?.sha256,
        signing_keys: (own ?? release).signingKeys,
        packages: release.registryHashes,
      };
      sendJson(req, res, document, stale);
      if (!stale) beginEarly(req, () => provider.findArchive(version, platform));
    },
  );

  const readChecksums = async (params: ChecksumsParams, res: Response): Promise<Checksums> => {
    const provider = await open(res, programIn(params));
    const platform = params.platform && parsePlatform(params.platform);
    const { value: release } = await provider.release(parseVersion(params.version), platform);
    return (platform && release.packages[platform]?.checksums) || release;
  };

  router.get<ChecksumsParams>('/:version{/:platform}/SHA256SUMS', async (req, res) => {
    res.type('text/plain').send((await readChecksums(req.params, res)).shasums);
  });

  router.get<ChecksumsParams>('/:version{/:platform}/SHA256SUMS.sig', async (req, res) => {
    const { signature = '' } = await readChecksums(req.params, res);
    res.type('application/octet-stream').send(await toBinarySignature(Buffer.from(signature, 'base64')));
  });

  router.get<ProviderParams & WithVersion & WithFile>('/:version/:file', async (req, res) => {
    const { program, version, build } = archiveIn(req.params);
    await sendArtifact(req, res, await (await open(res, program)).findArchive(version, build));
  });

  return router;
}

function split(platform: string): { os: string; arch: string } {
  const [os = '', arch = ''] = platform.split('_');
  return { os, arch };
}
