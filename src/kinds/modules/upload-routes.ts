import * as z from 'zod';
import { parseVersion } from '../../address/version.ts';
import { type Route, route } from '../../http/route.ts';
import { ifStored, sendStored } from '../../http/transfer.ts';
import {
  agree,
  digestIn,
  digestQuery,
  ignoreAbsent,
  receiveUpload,
  setOutcome,
  uploaded,
  withRefusals,
} from '../../http/uploads.ts';
import { packagePath } from './layout.ts';
import { moduleIn } from './params.ts';
import type { ModuleTransferParts } from './transfer-routes.ts';

const PACKAGE = '/packages/:hostname/:namespace/:name/:system/:version.tar.gz';

/** Reads and stores the package of a version. `import --trust` stores a package here that has no record. */
export function moduleUploadRoutes(parts: ModuleTransferParts): Route[] {
  return [
    route({
      method: 'get',
      path: PACKAGE,
      summary: 'Read a stored package',
      isDeprecated: true,
      role: 'admin',
      answer: 'application/gzip',
      handle: async ({ params, res }) => {
        const [module, version] = [moduleIn(params), parseVersion(params.version)];
        const mirrored = parts.openSealed(module);
        const located = await ifStored(mirrored.locate(version));
        const name = 'package' in located ? located.package : `${module.path}/${version}`;
        await sendStored(
          parts.files,
          res,
          packagePath(module.hostname, name),
          await mirrored.findVersion(version),
          'application/gzip',
        );
      },
    }),
    route({
      method: 'put',
      path: PACKAGE,
      summary: 'Store a package',
      isDeprecated: true,
      role: 'admin',
      isChange: true,
      query: digestQuery.extend({ subdir: z.string().max(2_048).default('') }),
      body: 'application/gzip',
      answer: uploaded.extend({ module: z.string(), sha256: z.string() }),
      handle: async ({ params, query, req, res }) => {
        const module = moduleIn({
          ...params,
          namespace: params.namespace.toLowerCase(),
          name: params.name.toLowerCase(),
        });
        const version = parseVersion(params.version);
        const mirrored = parts.openSealed(module);
        const known = (await mirrored.findVersion(version).catch(ignoreAbsent))?.sha256;
        const sha256 = agree(query.sha256 ?? digestIn(req), known);
        await receiveUpload(req, parts.scratch, 'gzip', sha256, async (upload) => {
          if (known) return;
          await mirrored.importVersion(version, {
            package: `${module.path}/${version}`,
            subdir: query.subdir,
            sha256,
            anyCase: true,
          });
          await (await mirrored.findPackage(version, upload)).store();
        });
        return { outcome: setOutcome(res, !known), module: `${module}`, version, sha256 };
      },
    }),
  ].map(withRefusals);
}
