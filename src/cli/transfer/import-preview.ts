/** A dry run of `import` leaves the mirror's blocks as they are. This tells what the blocks of the export would change. */

import { Pattern } from '../../address/pattern.ts';
import type { BlocksInForce } from '../../admin/blocks.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import { transferAt } from '../../kinds/transfers.ts';
import type { Block } from '../../policy/rules/blocks.ts';
import type { BlockChanges } from '../../policy/rules/inherited-blocks.ts';
import type { Server } from '../client/admin-client.ts';
import { selectStored } from './export-since.ts';

type Rule = Pick<Block, 'pattern' | 'reason'> & { readonly host?: string | undefined };

/** Its methods take the path of an item in an export. */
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
  const { blocks } = await server.json<BlocksInForce>('/admin/blocks');
  const isStored = selectStored(await server.json<InventoryEntry[]>('/admin/inventory'));
  const keyOf = ({ pattern, origin }: Pick<Block, 'pattern' | 'origin'>): string => JSON.stringify([pattern, origin]);
  const liftedKeys = new Set(lifted.map(keyOf));
  const findLifted = createFinder(lifted);
  return {
    findBlock: createFinder([...blocks.filter((block) => !liftedKeys.has(keyOf(block))), ...added]),
    isLifted: (path) => findLifted(path) !== undefined,
    isStored: (path) => isStored(transferAt(path).normalize(path)),
  };
}

function createFinder(blocks: readonly Rule[]): (path: string) => Rule | undefined {
  const parsed = blocks.map((block) => ({ block, pattern: new Pattern(block.pattern) }));
  return (path) => {
    const subject = transferAt(path).subjectAt(path);
    const isAt = (host: string | undefined): boolean => !host || subject.address.startsWith(`${host}/`);
    return parsed.find(({ block, pattern }) => isAt(block.host) && pattern.covers(subject))?.block;
  };
}
