/** A dry run of `import` leaves the mirror's blocks as they are. This tells what the blocks of the export would change. */
import { archiveName } from '../address/address.ts';
import { Pattern, type Subject } from '../address/pattern.ts';
import type { InventoryEntry } from '../inventory/inventory.ts';
import type { Block } from '../policy/blocks.ts';
import type { BlockChanges } from '../policy/inherited-blocks.ts';
import type { Server } from './admin-client.ts';
import { archiveAt, moduleAt } from './export-reader.ts';
import { selectStored } from './export-since.ts';

type Rule = Pick<Block, 'pattern' | 'reason'> & { readonly host?: string | undefined };

/** Its methods take the path of an archive, a bundle, or a module's record or package in an export. */
export interface BlockPreview {
  /** Returns the block that would cover it after the import. */
  findBlock(path: string): Rule | undefined;
  /** Whether a block that the import would lift covers it. */
  isLifted(path: string): boolean;
  /** Asks the inventory, which also lists what is blocked. */
  isStored(path: string): boolean;
}

/** Returns undefined when no block would change. @throws a refusal of the server */
export async function previewBlocks(server: Server, changes?: BlockChanges): Promise<BlockPreview | undefined> {
  const { added = [], lifted = [] } = changes ?? {};
  if (added.length === 0 && lifted.length === 0) return undefined;
  const { blocks } = await server.json<{ blocks: Block[] }>('/admin/blocks');
  const isStored = selectStored(await server.json<InventoryEntry[]>('/admin/inventory'));
  const keyOf = ({ pattern, origin }: Pick<Block, 'pattern' | 'origin'>): string => JSON.stringify([pattern, origin]);
  const liftedKeys = new Set(lifted.map(keyOf));
  const findLifted = createFinder(lifted);
  return {
    findBlock: createFinder([...blocks.filter((block) => !liftedKeys.has(keyOf(block))), ...added]),
    isLifted: (path) => findLifted(path) !== undefined,
    isStored: (path) => {
      const archive = path.endsWith('.bundle') ? undefined : archiveAt(path);
      return isStored(archive ? `${archive.provider}/${archiveName(archive)}` : path.replace(/tar\.gz$/, 'json'));
    },
  };
}

/** Returns what a file of an export belongs to. @throws INVALID_ADDRESS */
export function subjectAt(path: string): Subject {
  if (path.endsWith('.bundle'))
    return { kind: 'repository', address: path.slice('repositories/'.length, -'.bundle'.length) };
  const archive = archiveAt(path);
  if (archive) return { kind: 'provider', address: `${archive.provider}`, version: archive.version };
  const { module, version } = moduleAt(path);
  return { kind: 'module', address: `${module}`, version };
}

function createFinder(blocks: readonly Rule[]): (path: string) => Rule | undefined {
  const parsed = blocks.map((block) => ({ block, pattern: new Pattern(block.pattern) }));
  return (path) => {
    const subject = subjectAt(path);
    const isAt = (host: string | undefined): boolean => !host || subject.address.startsWith(`${host}/`);
    return parsed.find(({ block, pattern }) => isAt(block.host) && pattern.covers(subject))?.block;
  };
}
