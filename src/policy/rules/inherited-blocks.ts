import { hash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import * as z from 'zod';
import { Pattern } from '../../address/pattern.ts';
import type { Infer } from '../../schemas.ts';
import type { State, StateFile } from '../../storage/state.ts';
import { type BlockList, isCircling, overlap, type PassedBlock, passedBlockSchema, spell } from './block-list.ts';

/** An export that is dated later than this, in milliseconds from now, was written with a wrong clock. */
const LARGEST_SKEW_MS = 86_400_000;

const inheritedBlock = passedBlockSchema.extend({
  /** Set when an operator has lifted the block here. The entry is kept, or the next list would bring the block back. */
  isLifted: z.literal(true).optional(),
});
type InheritedBlock = z.infer<typeof inheritedBlock>;

/** The inherited blocks by their source: `export STORE` or `upstream HOST`. */
const sourcesSchema = z.record(
  z.string(),
  z.object({ exportedAt: z.iso.datetime().optional(), blocks: z.array(inheritedBlock) }),
);
type Sources = z.infer<typeof sourcesSchema>;

export const INHERITED_BLOCKS_FILE: StateFile<Sources> = {
  path: 'state/inherited-blocks.json',
  schema: sourcesSchema,
  initial: {},
};

export const importedBlocksSchema = z.object({
  added: z.array(passedBlockSchema),
  lifted: z.array(passedBlockSchema),
  ignored: z.enum(['own', 'older']).optional().describe('This mirror wrote the list, or has a later one'),
  previous: z.string().optional().describe('The time of the latest list of that mirror that came before'),
});
export type ImportedBlocks = Infer<typeof importedBlocksSchema>;
export type BlockChanges = Pick<ImportedBlocks, 'added' | 'lifted'>;

/** The blocks of other mirrors. They hold until that mirror, or an operator here, lifts them. */
export class InheritedBlocks {
  /** @param mirror the ID of this mirror */
  constructor(
    private readonly state: State<Sources>,
    readonly mirror: string,
  ) {}

  /** Lists the blocks in force. */
  list(): PassedBlock[] {
    return Object.values(this.state.value).flatMap(({ blocks }) => inForce(blocks));
  }

  /** Lists the blocks that an operator has lifted here, and that their origin still had in its last list. */
  listLifted(): PassedBlock[] {
    const lifted = Object.values(this.state.value).flatMap(({ blocks }) => blocks.filter(({ isLifted }) => isLifted));
    return [...new Map(lifted.map((block) => [JSON.stringify([block.pattern, block.origin]), block])).values()];
  }

  /** @throws STORAGE */
  async refresh(): Promise<void> {
    await this.state.read();
  }

  watch(): () => boolean {
    return this.state.watch();
  }

  /** Lists the blocks in force from the upstream of a host; undefined when it has never sent a list. */
  listOfUpstream(host: string): PassedBlock[] | undefined {
    const source = this.state.value[`upstream ${host}`];
    return source && inForce(source.blocks);
  }

  /** Applies the block list of a host's upstream mirror. Its blocks apply to that host alone. @throws STORAGE */
  async takeFromUpstream(host: string, list: BlockList): Promise<BlockChanges> {
    const key = `upstream ${host}`;
    const scoped = { ...list, blocks: list.blocks.map((block) => ({ ...block, host })) };
    const known = this.state.value[key]?.blocks;
    let changes: BlockChanges = { added: [], lifted: [] };
    if (known && isSame(known, this.merge(known, scoped))) return changes; // without a lock, because this is polled
    await this.state.update((sources) => {
      const before = sources[key]?.blocks ?? [];
      const blocks = this.merge(before, scoped);
      changes = compare(before, blocks);
      return { ...sources, [key]: { blocks } };
    });
    return changes;
  }

  /** Applies the block list in an export, unless a later export of the same mirror has been imported. @throws STORAGE */
  async takeFromExport(list: BlockList, isDryRun = false): Promise<ImportedBlocks> {
    let result: ImportedBlocks = { added: [], lifted: [], ignored: 'own' };
    if (list.mirror === this.mirror) return result;
    const key = `export ${list.mirror.split('-')[0]}`;
    const take = (sources: Sources): Sources => {
      const { exportedAt: previous, blocks: before = [] } = sources[key] ?? {};
      const previousMs = Date.parse(previous ?? '');
      if (Date.parse(list.at) < previousMs && previousMs < Date.now() + LARGEST_SKEW_MS) {
        result = { added: [], lifted: [], ignored: 'older', previous };
        return sources;
      }
      const blocks = this.merge(before, list);
      result = { ...compare(before, blocks), previous };
      return { ...sources, [key]: { exportedAt: list.at, blocks } };
    };
    if (isDryRun) take(await this.state.read());
    else await this.state.update(take);
    return result;
  }

  /** Lifts the blocks with these patterns here, until their origin creates them again. @throws STORAGE */
  async lift(patterns: readonly string[]): Promise<void> {
    const spellings = new Set(patterns.map(spell));
    const isMeant = ({ pattern }: PassedBlock): boolean => spellings.has(spell(pattern));
    if (!this.list().some(isMeant)) return;
    const mark = (block: InheritedBlock): InheritedBlock => (isMeant(block) ? { ...block, isLifted: true } : block);
    await this.state.update((sources) =>
      Object.fromEntries(
        Object.entries(sources).map(([key, source]) => [key, { ...source, blocks: source.blocks.map(mark) }]),
      ),
    );
  }

  private merge(before: readonly InheritedBlock[], { blocks, addresses }: BlockList): InheritedBlock[] {
    const lifted = new Set(before.filter(({ isLifted }) => isLifted).map(keyOf));
    const taken = blocks
      .filter(({ via }) => !via.includes(this.mirror) && !isCircling(via))
      .map((block): InheritedBlock => (lifted.has(keyOf(block)) ? { ...block, isLifted: true } : block));
    // A list has only blocks of addresses that this mirror's token may read. Earlier blocks of other addresses stay.
    const told = addresses?.map((text) => new Pattern(text));
    const untold = told && before.filter(({ pattern }) => !told.some((one) => overlap(one, new Pattern(pattern))));
    return [...(untold ?? []), ...taken];
  }
}

/** Returns the ID of a mirror. @param data its data directory */
export function mirrorIdOf(storeId: string, data: string): string {
  return [storeId, `${hostname()} ${resolve(data)}`].map((text) => hash('sha256', text).slice(0, 16)).join('-');
}

function inForce(blocks: readonly InheritedBlock[]): PassedBlock[] {
  return blocks.filter(({ isLifted }) => !isLifted);
}

/** Identifies a block without `origin` and `via`, which differ between the replicas of one mirror. */
function keyOf({ pattern, reason, at, host }: PassedBlock): string {
  return JSON.stringify([pattern, reason, at, host]);
}

function isSame(before: readonly InheritedBlock[], after: readonly InheritedBlock[]): boolean {
  const describe = (block: InheritedBlock): string => `${keyOf(block)} ${block.isPrivate}`;
  return before.map(describe).sort().join() === after.map(describe).sort().join();
}

function compare(before: readonly InheritedBlock[], after: readonly InheritedBlock[]): BlockChanges {
  const [keys, patterns] = [new Set(before.map(keyOf)), new Set(after.map(({ pattern }) => pattern))];
  return {
    added: inForce(after).filter((block) => !keys.has(keyOf(block))),
    lifted: inForce(before).filter(({ pattern }) => !patterns.has(pattern)),
  };
}
