import type { Response } from 'express';
import { TOOL_HOST, Tool } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import type { MirroredTool } from './mirrored-tool.ts';

export type ToolParams = { owner: string; name: string };

/** Opens a tool for the client of a request. */
export type OpenTool = (res: Response, tool: Tool) => Promise<MirroredTool>;

/** @throws INVALID_ADDRESS */
export function toolIn({ owner, name }: ToolParams): Tool {
  return Tool.parse(`${TOOL_HOST}/${owner}/${name}`);
}

/** @throws NOT_FOUND for a tag that is no version */
export function versionIn(tool: Tool, tag: string): Version {
  const version = tool.versionOf(tag);
  if (version) return version;
  const message = `the tag ${JSON.stringify(tag.slice(0, 100))} of ${tool} is not mirrored`;
  throw new LarderError('NOT_FOUND', message, { hint: 'only tags like v1.2.3 or 1.2.3 are' });
}

/** Returns where the mirror serves a file. Tags and names have no characters that a path would have to escape. */
export function downloadPath(tool: Tool, tag: string, file: string): string {
  return `/tools/${tool}/releases/download/${tag}/${file}`;
}
