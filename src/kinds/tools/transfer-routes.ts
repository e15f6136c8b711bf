import { TOOL_HOST, type Tool } from '../../address/tool.ts';
import { parseVersion } from '../../address/version.ts';
import { type Route, route } from '../../http/route.ts';
import { fileRoutes, ifStored, recordRoutes, sendStored, type TransferParts } from '../../http/transfer.ts';
import { toolDetailsSchema } from './details.ts';
import { assetPath } from './layout.ts';
import type { MirroredTool } from './mirrored-tool.ts';
import { toolIn } from './params.ts';
import { releaseSchema } from './release.ts';

const TOOL = `/files/tools/${TOOL_HOST}/:owner/:name` as const;
const FILE_TYPE = 'application/octet-stream';

/** The admin routes that export and import releases and their files. */
export function toolTransferRoutes({ open, openSealed, files }: TransferParts<Tool, MirroredTool>): Route[] {
  return [
    ...recordRoutes({
      path: `${TOOL}/:version.release.json`,
      noun: 'the release of a tool',
      schema: releaseSchema,
      export: async (params) => {
        const tool = openSealed(toolIn(params));
        const { value: release } = await ifStored(tool.release(parseVersion(params.version)));
        return { ...release, isPrivate: tool.isPrivate }; // the record may be older than the setting
      },
      import: (params, release) => open(toolIn(params)).importRelease(parseVersion(params.version), release),
    }),
    route({
      method: 'get',
      path: `${TOOL}/:version.json`,
      summary: 'List the files of a version of a tool, and which of them are stored',
      role: 'admin',
      answer: toolDetailsSchema,
      handle: ({ params }) => ifStored(openSealed(toolIn(params)).describe(parseVersion(params.version))),
    }),
    ...fileRoutes({
      path: `${TOOL}/:version/:file`,
      noun: 'a file of a tool',
      mediaType: FILE_TYPE,
      send: async (params, res) => {
        const [tool, version] = [toolIn(params), parseVersion(params.version)];
        const found = await ifStored(openSealed(tool).findFile(version, params.file));
        await sendStored(files, res, assetPath(tool, version, params.file), found, FILE_TYPE);
      },
      receive: (params, upload) => open(toolIn(params)).findFile(parseVersion(params.version), params.file, upload),
    }),
  ];
}
