/** Lets `warm`, `gaps` and `export` work with a server of 0.3. */
import { kindOf, TOOL_FILE_KINDS } from '../../terraform/file-kinds.ts';
import type { ConfigFile } from '../../terraform/input.ts';
import type { ItemSubject } from '../../terraform/needs.ts';
import { isBefore04 } from '../../transfer/admin-api.ts';
import type { NeedsRequest } from '../arguments/needs.ts';
import type { Server } from './admin-client.ts';

/** What `export` has to know about an item. */
export type ItemVersion = Pick<ItemSubject, 'address' | 'version'>;

/**
 * Reads the address and the version from the name of an item, because a server of 0.3 returns only names for `gaps`.
 * For an item without a version, `version` is the start of its constraints or its git ref, which fits no stored version.
 */
export function parseItemName(item: string): ItemVersion {
  const [address = '', version] = item.split(' ');
  return { address, version };
}

/** Leaves out the files that a server of 0.3 would report as unknown. It mirrors no tools, so they become a note. */
export async function fitToServer(
  server: Server,
  request: NeedsRequest,
): Promise<{ needs: NeedsRequest; notes: string[] }> {
  const { files = [] } = request;
  const unknown = files.filter(isReadSince04);
  if (unknown.length === 0 || !(await isBefore04(server))) return { needs: request, notes: [] };
  const names = unknown.slice(0, 3).map(({ path }) => path);
  const others = unknown.length > names.length ? ' and others' : '';
  return {
    needs: { ...request, files: files.filter((file) => !isReadSince04(file)) },
    notes: [`the server is older than 0.4, so it does not read the tools in ${names.join(', ')}${others}`],
  };
}

function isReadSince04({ path }: ConfigFile): boolean {
  const kind = kindOf(path);
  return kind !== undefined && kind !== 'cliVersion' && TOOL_FILE_KINDS.includes(kind);
}
