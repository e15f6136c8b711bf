import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import { parseVersion } from '../../address/version.ts';
import type { Route } from '../../http/route.ts';
import { fileRoutes, recordRoutes, sendStored, type TransferParts } from '../../http/transfer.ts';
import { packagePath } from './layout.ts';
import type { MirroredModule } from './mirrored-module.ts';
import { moduleIn } from './params.ts';
import { exportedVersionSchema } from './record.ts';

const MODULE = '/files/modules/:hostname/:namespace/:name/:system';
const PACKAGE_TYPE = 'application/gzip';

export type ModuleTransferParts = TransferParts<Module, MirroredModule>;

/** The admin routes that export and import versions and packages. */
export function moduleTransferRoutes(parts: ModuleTransferParts): Route[] {
  const { open, openSealed } = parts;
  return [
    ...recordRoutes({
      path: `${MODULE}/:version.json`,
      noun: 'the version of a module',
      schema: exportedVersionSchema,
      answer: z.union([exportedVersionSchema.partial({ sha256: true }), z.object({ elsewhere: z.string() })]),
      export: async (params) => {
        const module = open(moduleIn(params));
        const location = await module.locate(parseVersion(params.version));
        // The records of other modules get no new field, so that `--since` does not export them again.
        return module.isPrivate || location.binding ? { ...location, isPrivate: module.isPrivate } : location;
      },
      import: (params, record) => open(moduleIn(params)).importVersion(parseVersion(params.version), record),
      check: (params, record) => open(moduleIn(params)).checkImport(parseVersion(params.version), record),
    }),
    ...fileRoutes({
      path: `${MODULE}/:package.tar.gz`,
      noun: 'the package of a module',
      mediaType: PACKAGE_TYPE,
      send: async (params, res) => {
        const module = moduleIn(params);
        const found = await openSealed(module).findPackage(params.package);
        const path = packagePath(module.hostname, `${module.path}/${params.package}`);
        await sendStored(parts.files, res, path, found, PACKAGE_TYPE);
      },
      receive: (params, upload) => open(moduleIn(params)).findPackage(params.package, upload),
    }),
  ];
}
