/**
 * Records the addresses that a repository has moved to, when a response of GitHub has another name for it. The rules of
 * those addresses apply to it too. Each new address gets a note of the old one, whose blocks apply to it. A note stays
 * until its tool is purged.
 */
import * as z from 'zod';
import { ifValid } from '../../address/address.ts';
import { TOOL_HOST, Tool } from '../../address/tool.ts';
import { LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Catalog } from '../../storage/catalog.ts';
import { movesPath } from './layout.ts';

/** Addresses such as `github.com/acme/deployer`. */
export const movesSchema = z.array(z.string().regex(/^github\.com\/[\w-]{1,100}\/[\w.-]{1,100}$/));

const noteSchema = z.object({ movedTo: movesSchema, movedFrom: movesSchema.default([]) });
export type Moves = z.infer<typeof noteSchema>;

/** Returns the address for GitHub's `OWNER/NAME` of a repository, or nothing if it is the tool's own address. */
export function movesOf(tool: Tool, fullName: unknown): string[] {
  const { data = [] } = movesSchema.safeParse([`${TOOL_HOST}/${fullName}`.toLowerCase()]);
  return data.filter((address) => address !== `${tool}`);
}

/** @throws INTEGRITY, STORAGE */
export async function readMoves(catalog: Catalog, tool: Tool): Promise<Moves> {
  const path = movesPath(tool);
  const text = (await catalog.find(path)) && (await catalog.readText(path));
  if (text === undefined) return { movedTo: [], movedFrom: [] };
  const note = parseDisposable(noteSchema, text);
  if (note) return note;
  const hint = `restore it from a backup, or run larder purge ${tool}`;
  throw new LarderError('INTEGRITY', `${path} is damaged, so the other names of ${tool} are not known`, { hint });
}

/** Records that a tool has moved to these addresses. @throws INTEGRITY, STORAGE */
export async function noteMoves(catalog: Catalog, tool: Tool, addresses: readonly string[]): Promise<void> {
  if (addresses.length === 0) return;
  await addToNote(catalog, tool, 'movedTo', addresses);
  // GitHub allows names that no tool can have, such as `.github`. Clients cannot request those, so skip them.
  const tools = addresses.flatMap((address) => ifValid(() => Tool.parse(address)) ?? []);
  for (const moved of tools) await addToNote(catalog, moved, 'movedFrom', [`${tool}`]);
}

async function addToNote(catalog: Catalog, tool: Tool, list: keyof Moves, addresses: readonly string[]): Promise<void> {
  const note = await readMoves(catalog, tool);
  const all = [...new Set([...note[list], ...addresses])];
  if (all.length > note[list].length)
    await catalog.writeText(movesPath(tool), JSON.stringify({ ...note, [list]: all }));
}
