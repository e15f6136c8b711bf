import type { IncomingMessage } from 'node:http';
import type { Response } from 'express';
import * as z from 'zod';
import { type Archive, archiveName } from '../address/address.ts';
import { parseVersion } from '../address/version.ts';
import { hasCode, ignoreNotFound, LarderError } from '../errors.ts';
import { type Route, route } from '../http/route.ts';
import { sendArtifact } from '../http/send.ts';
import type { Download } from '../mirror/mirrored.ts';
import type { Files } from '../storage/files.ts';
import type { Mirror } from './mirrors.ts';
import { exportedVersionSchema } from './modules/mirrored-module.ts';
import { archiveIn, moduleIn, providerIn } from './params.ts';
import { releaseSchema } from './providers/registry.ts';

const PROVIDER = '/files/providers/:hostname/:namespace/:type';
const MODULE = '/files/modules/:hostname/:namespace/:name/:system';

const nothing = z.object({});

export interface FileParts {
  readonly mirror: Mirror;
  /** Asks no upstream. */
  readonly sealed: Mirror;
  readonly files: Files;
}

/**
 * Carries releases, archives and packages from one mirror to another. An archive is compared with its release, so that
 * one comes first.
 */
export function fileRoutes(parts: FileParts): Route[] {
  const { openProvider, openModule } = parts.mirror;
  return [
    route({
      method: 'get',
      path: `${PROVIDER}/:version.release.json`,
      summary: 'Export the release of a provider',
      role: 'admin',
      answer: releaseSchema,
      handle: async ({ params }) => {
        const [provider, version] = [providerIn(params), parseVersion(params.version)];
        const stored = await ifStored(parts.sealed.openProvider(provider).release(version)).catch(ignoreNotFound);
        return (stored ?? (await openProvider(provider).release(version))).value;
      },
    }),
    route({
      method: 'get',
      path: `${PROVIDER}/:version.json`,
      summary: 'Export the hashes of the stored archives of a version, by platform',
      role: 'admin',
      answer: z.record(z.string(), z.array(z.string())),
      handle: async ({ params }) => {
        const provider = parts.sealed.openProvider(providerIn(params));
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
        await openProvider(providerIn(params)).importRelease(parseVersion(params.version), body);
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
        const { provider, version, platform } = archiveIn(params);
        const archive = await openProvider(provider).findArchive(version, platform, uploadIn(req));
        await archive.store();
        return {};
      },
    }),
    route({
      method: 'get',
      path: `${MODULE}/:version.json`,
      summary: 'Export the version of a module',
      role: 'admin',
      answer: z.union([exportedVersionSchema.partial({ sha256: true }), z.object({ elsewhere: z.string() })]),
      handle: ({ params }) => openModule(moduleIn(params)).locate(parseVersion(params.version)),
    }),
    route({
      method: 'put',
      path: `${MODULE}/:version.json`,
      summary: 'Import the version of a module',
      isChange: 'without body',
      role: 'admin',
      body: exportedVersionSchema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await openModule(moduleIn(params)).importVersion(parseVersion(params.version), body);
        return {};
      },
    }),
    route({
      method: 'get',
      path: `${MODULE}/:package.tar.gz`,
      summary: 'Export the package of a module',
      role: 'admin',
      answer: 'application/gzip',
      handle: async ({ params, res }) => {
        const module = moduleIn(params);
        const found = await parts.sealed.openModule(module).findPackage(params.package);
        await sendStored(parts.files, res, `modules/${module}/${params.package}.tar.gz`, found);
      },
    }),
    route({
      method: 'put',
      path: `${MODULE}/:package.tar.gz`,
      summary: 'Import the package of a module',
      role: 'admin',
      isChange: true,
      body: 'application/octet-stream',
      answer: nothing,
      handle: async ({ params, req }) => {
        const found = await openModule(moduleIn(params)).findPackage(params.package, uploadIn(req));
        await found.store();
        return {};
      },
    }),
  ];
}

/** @throws NOT_FOUND unless it is stored */
export async function sendArchive({ sealed, files }: FileParts, res: Response, archive: Archive): Promise<void> {
  const { provider, version, platform } = archive;
  const found = await ifStored(sealed.openProvider(provider).findArchive(version, platform));
  await sendStored(files, res, `providers/${provider}/${archiveName(archive)}`, found);
}

/** Sends a file of the store. This does not count as use, or an export would make everything look needed. */
export async function sendStored(files: Files, res: Response, path: string, found: Download): Promise<void> {
  const absent = new LarderError('NOT_FOUND', `${path} is not stored, or has not been verified`);
  if (found.size === undefined) throw absent;
  const open: Download['open'] = async () => {
    const file = await files.open(path);
    if (!file) throw absent;
    return {
      size: file.size,
      read: (range) => {
        res.removeHeader('Cache-Status'); // by which the metrics count downloads
        return file.read(range);
      },
      close: () => file.close(),
    };
  };
  const { size, sha256, store } = found;
  await sendArtifact(
    res.req,
    res,
    { size, sha256, store, open },
    path.endsWith('.zip') ? 'application/zip' : 'application/gzip',
  );
}

/** Awaits the answer of a mirror that asks no upstream. @throws NOT_FOUND instead of SEALED */
export function ifStored<T>(answer: Promise<T>): Promise<T> {
  return answer.catch((error) => {
    throw hasCode(error, 'SEALED') ? new LarderError('NOT_FOUND', 'it is not stored') : error;
  });
}

function uploadIn(req: IncomingMessage) {
  return { body: req, offset: 0, size: Number(req.headers['content-length']) || undefined };
}
