import * as z from 'zod';
import { TOOL_HOST, type Tool } from '../../address/tool.ts';
import { parseVersion } from '../../address/version.ts';
import { type Route, route } from '../../http/route.ts';
import { ifStored, sendStored, type TransferParts, uploadIn } from '../../http/transfer.ts';
import { toolDetailsSchema } from './details.ts';
import { assetName, toolLayout } from './layout.ts';
import type { MirroredTool } from './mirrored-tool.ts';
import { toolIn } from './params.ts';
import { releaseSchema } from './release.ts';

const TOOL = `/files/tools/${TOOL_HOST}/:owner/:name` as const;

const nothing = z.object({});

/** Carries releases and their files from one mirror to another. A file is compared with its release, so that comes first. */
export function toolTransferRoutes({ open, openSealed, files }: TransferParts<Tool, MirroredTool>): Route[] {
  return [
    route({
      method: 'get',
      path: `${TOOL}/:version.release.json`,
      summary: 'Export the release of a tool',
      role: 'admin',
      answer: releaseSchema,
      handle: async ({ params }) =>
        (await ifStored(openSealed(toolIn(params)).release(parseVersion(params.version)))).value,
    }),
    route({
      method: 'get',
      path: `${TOOL}/:version.json`,
      summary: 'List the files of a version of a tool, and which of them are stored',
      role: 'admin',
      answer: toolDetailsSchema,
      handle: ({ params }) => ifStored(openSealed(toolIn(params)).describe(parseVersion(params.version))),
    }),
    route({
      method: 'put',
      path: `${TOOL}/:version.release.json`,
      summary: 'Import the release of a tool',
      role: 'admin',
      isChange: 'without body',
      body: releaseSchema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await open(toolIn(params)).importRelease(parseVersion(params.version), body);
        return {};
      },
    }),
    route({
      method: 'get',
      path: `${TOOL}/:version/:file`,
      summary: 'Export a file of a tool',
      role: 'admin',
      answer: 'application/octet-stream',
      handle: async ({ params, res }) => {
        const [tool, version] = [toolIn(params), parseVersion(params.version)];
        const found = await ifStored(openSealed(tool).findFile(version, params.file));
        const path = `${toolLayout.directoryOf(`${tool}`)}/${assetName(version, params.file)}`;
        await sendStored(files, res, path, found, 'application/octet-stream');
      },
    }),
    route({
      method: 'put',
      path: `${TOOL}/:version/:file`,
      summary: 'Import a file of a tool',
      role: 'admin',
      isChange: true,
      body: 'application/octet-stream',
      answer: nothing,
      handle: async ({ params, req }) => {
        const file = await open(toolIn(params)).findFile(parseVersion(params.version), params.file, uploadIn(req));
        await file.store();
        return {};
      },
    }),
  ];
}
