import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import { parseVersion } from '../../address/version.ts';
import type { Route } from '../../http/route.ts';
import { route } from '../../http/route.ts';
import type { TransferParts } from '../../http/transfer.ts';
import { sendStored, uploadIn } from '../../http/transfer.ts';
import { packagePath } from './layout.ts';
import type { MirroredModule } from './mirrored-module.ts';
import type { CarriedBindings } from './own/carried-bindings.ts';
import { moduleIn } from './params.ts';
import { exportedVersionSchema } from './record.ts';

const MODULE = '/files/modules/:hostname/:namespace/:name/:system';

const nothing = z.object({});

export type ModuleTransferParts = TransferParts<Module, MirroredModule>;

/** Carries versions and packages from one mirror to another. A package is compared with its version's record, so that comes first. */
export function moduleTransferRoutes(parts: ModuleTransferParts, bindings: CarriedBindings): Route[] {
  const { open, openSealed } = parts;
  return [
    route({
      method: 'get',
      path: `${MODULE}/:version.json`,
      summary: 'Export the version of a module',
      role: 'admin',
      answer: z.union([exportedVersionSchema.partial({ sha256: true }), z.object({ elsewhere: z.string() })]),
      handle: async ({ params }) => {
        const module = open(moduleIn(params));
        const version = parseVersion(params.version);
        return { ...(await module.locate(version)), binding: await bindings.export(module.address, version) };
      },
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
        const module = open(moduleIn(params));
        const version = parseVersion(params.version);
        await bindings.import(module.address, version, body);
        await module.importVersion(version, body);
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
        const found = await openSealed(module).findPackage(params.package);
        await sendStored(
          parts.files,
          res,
          packagePath(module.hostname, `${module.path}/${params.package}`),
          found,
          'application/gzip',
        );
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
        const found = await open(moduleIn(params)).findPackage(params.package, uploadIn(req));
        await found.store();
        return {};
      },
    }),
  ];
}
