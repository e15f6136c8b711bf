import type { Response } from 'express';
import * as z from 'zod';
import type { Archive, Program } from '../../address/archive.ts';
import { formatOf } from '../../address/format.ts';
import { parseVersion } from '../../address/version.ts';
import { ignoreNotFound } from '../../errors.ts';
import type { Route } from '../../http/route.ts';
import { route } from '../../http/route.ts';
import type { TransferParts } from '../../http/transfer.ts';
import { ifStored, sendStored, uploadIn } from '../../http/transfer.ts';
import { archivePath } from './layout.ts';
import type { MirroredProvider } from './mirrored-provider.ts';
import { archiveIn, programIn } from './params.ts';
import { releaseSchema } from './release.ts';

const PROVIDER = '/files/providers/:hostname/:namespace/:type';

const nothing = z.object({});

export type ProviderTransferParts = TransferParts<Program, MirroredProvider>;

/** The routes for `export` and `import`. An archive is compared with its release, so the release is imported first. */
export function providerTransferRoutes(parts: ProviderTransferParts): Route[] {
  const { open, openSealed } = parts;
  return [
    route({
      method: 'get',
      path: `${PROVIDER}/:version.release.json`,
      summary: 'Export the release of a provider',
      role: 'admin',
      answer: releaseSchema,
      handle: async ({ params }) => {
        const [provider, version] = [programIn(params), parseVersion(params.version)];
        const stored = await ifStored(openSealed(provider).release(version)).catch(ignoreNotFound);
        return (stored ?? (await open(provider).release(version))).value;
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
    route({
      method: 'put',
      path: `${PROVIDER}/:version.release.json`,
      summary: 'Import the release of a provider',
      isChange: 'without body',
      role: 'admin',
      body: releaseSchema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await open(programIn(params)).importRelease(parseVersion(params.version), body);
        return {};
      },
    }),
    route({
      method: 'get',
      path: `${PROVIDER}/:file`,
      summary: 'Export the archive of a provider',
      role: 'admin',
      answer: 'application/zip',
      handle: ({ params, res }) => sendArchive(parts, res, archiveIn(params)),
    }),
    route({
      method: 'put',
      path: `${PROVIDER}/:file`,
      summary: 'Import the archive of a provider',
      role: 'admin',
      isChange: true,
      body: 'application/octet-stream',
      answer: nothing,
      handle: async ({ params, req }) => {
        const { program, version, build } = archiveIn(params);
        const archive = await open(program).findArchive(version, build, uploadIn(req));
        await archive.store();
        return {};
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
  const found = await ifStored(openSealed(program).findArchive(version, build));
  await sendStored(files, res, archivePath(archive), found, formatOf(build).mediaType);
}
