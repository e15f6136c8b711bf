import type { IncomingMessage } from 'node:http';
import * as z from 'zod';
import { parseVersion } from '../../address/version.ts';
import type { Mirror } from '../../mirror/mirror.ts';
import { exportedVersionSchema } from '../../mirror/mirrored-module.ts';
import { releaseSchema } from '../../upstream/provider-registry.ts';
import { archiveIn, moduleIn, providerIn } from '../params.ts';
import { type Route, route } from './route.ts';

const PROVIDER = '/files/providers/:hostname/:namespace/:type';
const MODULE = '/files/modules/:hostname/:namespace/:name/:system';

const nothing = z.object({});

/**
 * Carries releases, archives and packages from one mirror to another. An archive is compared with its release, so that
 * one comes first.
 */
export function fileRoutes({ openProvider, openModule }: Mirror): Route[] {
  return [
    route({
      method: 'get',
      path: `${PROVIDER}/:version.release.json`,
      summary: 'Export the release of a provider',
      role: 'admin',
      answer: releaseSchema,
      handle: async ({ params }) => {
        const { value } = await openProvider(providerIn(params)).release(parseVersion(params.version));
        return value;
      },
    }),
    route({
      method: 'put',
      path: `${PROVIDER}/:version.release.json`,
      summary: 'Import the release of a provider',
      role: 'admin',
      body: releaseSchema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await openProvider(providerIn(params)).importRelease(parseVersion(params.version), body);
        return {};
      },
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
      role: 'admin',
      body: exportedVersionSchema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await openModule(moduleIn(params)).importVersion(parseVersion(params.version), body);
        return {};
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

function uploadIn(req: IncomingMessage) {
  return { body: req, offset: 0, size: Number(req.headers['content-length']) || undefined };
}
