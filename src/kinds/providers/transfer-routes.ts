import type { Response } from 'express';
import * as z from 'zod';
import type { Archive, Program } from '../../address/archive.ts';
import { formatOf } from '../../address/format.ts';
import { parseVersion } from '../../address/version.ts';
import { ignoreNotFound, LarderError } from '../../common/errors.ts';
import { type Route, route } from '../../http/route.ts';
import { fileRoutes, ifStored, recordRoutes, sendStored, type TransferParts } from '../../http/transfer.ts';
import type { ProviderNamespaces } from '../../policy/rules/provider-namespaces.ts';
import { archivePath } from './layout.ts';
import type { MirroredProvider } from './mirrored-provider.ts';
import { PublishedProvider, RESTORE_HINT } from './own/published-provider.ts';
import { archiveIn, programIn } from './params.ts';
import { type ExportedRelease, exportedReleaseSchema, unwrapRelease } from './release.ts';

const PROVIDER = '/files/providers/:hostname/:namespace/:type';

export type ProviderTransferParts = TransferParts<Program, MirroredProvider>;

export function providerTransferRoutes(parts: ProviderTransferParts, namespaces: ProviderNamespaces): Route[] {
  const { open, openSealed } = parts;
  const requirePrivacy = (provider: Program, exported: ExportedRelease): void => {
    if (!('private' in exported) || open(provider).isPrivate) return;
    const own = namespaces.find(`${provider}`);
    const hint = `remove anonymous: read from ${own?.name} in providers.namespaces`;
    if (own)
      throw new LarderError('INVALID_REQUEST', `${provider} is private, but its namespace here is not`, { hint });
  };
  return [
    ...recordRoutes({
      path: `${PROVIDER}/:version.release.json`,
      noun: 'the release of a provider',
      schema: exportedReleaseSchema,
      export: async (params) => {
        const [provider, version] = [programIn(params), parseVersion(params.version)];
        const stored = await ifStored(openSealed(provider).release(version)).catch(ignoreNotFound);
        const { value } = stored ?? (await open(provider).release(version));
        return namespaces.isPrivate(`${provider}`) ? { packages: value.packages, private: value } : value;
      },
      import: async (params, exported) => {
        const provider = programIn(params);
        requirePrivacy(provider, exported);
        if ('private' in exported) await namespaces.notePrivate(`${provider}`);
        await open(provider).importRelease(parseVersion(params.version), unwrapRelease(exported));
      },
      check: async (params, exported) => {
        const [mirrored, version] = [open(programIn(params)), parseVersion(params.version)];
        requirePrivacy(mirrored.address, exported);
        if (mirrored instanceof PublishedProvider) await mirrored.isNew(version, unwrapRelease(exported));
      },
    }),
    route({
      method: 'get',
      path: `${PROVIDER}/:version.json`,
      summary: 'Export the hashes of the stored archives of a version, by platform',
      role: 'admin',
      answer: z.record(z.string(), z.array(z.string())),
      handle: async ({ params }) => {
        const provider = openSealed(programIn(params));
        return (await ifStored(provider.hashes(parseVersion(params.version)))).value;
      },
    }),
    ...fileRoutes({
      path: `${PROVIDER}/:file`,
      noun: 'the archive of a provider',
      mediaType: 'application/zip',
      send: (params, res) => sendArchive(parts, res, archiveIn(params)),
      receive: async (params, upload) => {
        const { program, version, build } = archiveIn(params);
        const mirrored = open(program);
        if (mirrored instanceof PublishedProvider) await mirrored.recheck(version, build);
        return mirrored.findArchive(version, build, upload);
      },
    }),
  ];
}

/** Sends a stored archive, and fetches none. @throws NOT_FOUND */
export async function sendArchive(
  { openSealed, files }: ProviderTransferParts,
  res: Response,
  archive: Archive,
): Promise<void> {
  const { program, version, build } = archive;
  const mirrored = openSealed(program);
  const path = archivePath(archive, mirrored.layout);
  const isPublished = mirrored instanceof PublishedProvider;
  // `import` asks in this way whether it can skip the archive. `verify` moves other damaged files aside, but not these.
  if (isPublished && res.req.get('if-none-match') === '*') await mirrored.recheck(version, build);
  const found = await ifStored(mirrored.findArchive(version, build));
  if (isPublished && found.size === undefined)
    throw new LarderError('NOT_FOUND', `${path} is missing or damaged`, { hint: RESTORE_HINT });
  await sendStored(files, res, path, found, formatOf(build).mediaType);
}
