/**
 * Notes the addresses that a repository has moved to, after GitHub has answered for it under another name. The rules of
 * those addresses apply to it too. The note stays until the tool is purged.
 */
import * as z from 'zod';
import { TOOL_HOST, type Tool } from '../../address/tool.ts';
import { LarderError } from '../../errors.ts';
import { parseDisposable } from '../../json.ts';
import type { Catalog } from '../../storage/catalog.ts';
import { movesPath } from './layout.ts';

/** Addresses such as `github.com/acme/deployer`. */
export const movesSchema = z.array(z.string().regex(/^github\.com\/[\w-]{1,100}\/[\w.-]{1,100}$/));

const noteSchema = z.object({ movedTo: movesSchema });

/** Returns the address of a repository that GitHub calls `OWNER/NAME`, unless that is the tool's own. */
export function movesOf(tool: Tool, fullName: unknown): string[] {
  const { data = [] } = movesSchema.safeParse([`${TOOL_HOST}/${fullName}`.toLowerCase()]);
  return data.filter((address) => address !== `${tool}`);
}

/** @throws INTEGRITY, STORAGE */
export async function readMoves(catalog: Catalog, tool: Tool): Promise<string[]> {
  const path = movesPath(tool);
  const text = (await catalog.find(path)) && (await catalog.readText(path));
  if (text === undefined) return [];
  const note = parseDisposable(noteSchema, text);
  if (note) return note.movedTo;
  const hint = `restore it from a backup, or run larder purge ${tool}`;
  throw new LarderError('INTEGRITY', `${path} is damaged, so it is not known where ${tool} has moved to`, { hint });
}

/** Adds addresses to the note. @throws INTEGRITY, STORAGE */
export async function noteMoves(catalog: Catalog, tool: Tool, addresses: readonly string[]): Promise<void> {
  if (addresses.length === 0) return;
  const noted = await readMoves(catalog, tool);
  const movedTo = [...new Set([...noted, ...addresses])];
  if (movedTo.length > noted.length) await catalog.writeText(movesPath(tool), JSON.stringify({ movedTo }));
}
