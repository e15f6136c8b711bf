import * as z from 'zod';
import { Pattern, type Subject } from '../address/pattern.ts';
import { LarderError } from '../errors.ts';
import type { Infer } from '../schemas.ts';
import type { Config } from '../settings/schema.ts';
import { type State, type StateFile, textAcceptedBy } from '../storage/state.ts';
import { type BlockList, overlap, type PassedBlock, spell } from './block-list.ts';
import type { InheritedBlocks } from './inherited-blocks.ts';
import { type Proposal, proposeAllRegistries } from './other-registries.ts';
import { checkBlock } from './rules.ts';

export const blockSchema = z.object({
  pattern: z.string(),
  reason: z.string().describe('Shown to users'),
  source: z.enum(['settings', 'api']),
  by: z.string().optional().describe('The name of the operator'),
  at: z.string().optional().describe('In ISO 8601'),
  origin: z.string().optional().describe('The mirror at which it was made, if that is another one'),
});
export type Block = Infer<typeof blockSchema>;

export const BLOCKS_FILE: StateFile<readonly Block[]> = {
  path: 'state/blocks.json',
  schema: z.array(
    z.object({
      pattern: textAcceptedBy((text) => new Pattern(text)),
      reason: z.string(),
      source: z.enum(['settings', 'api']).default('api'),
      by: z.string().optional(),
      at: z.string().optional(),
    }),
  ),
  initial: [],
};

/** What no client may have: the blocks of the settings, those that operators have added, and those of other mirrors. */
export class Blocks {
  private stored: readonly Block[] | undefined;
  private passed: readonly PassedBlock[] | undefined;
  private parsed: readonly (readonly [Pattern, Block, host?: string | undefined])[] = [];

  constructor(
    private readonly config: Config,
    private readonly state: State<readonly Block[]>,
    readonly inherited: InheritedBlocks,
  ) {}

  /** Lists a block once, even if it has come by several ways. */
  list(): Block[] {
    const blocks = this.read().map(([, block]) => block);
    const keyOf = ({ pattern, reason, source, origin }: Block) => JSON.stringify([pattern, reason, source, origin]);
    return [...new Map(blocks.map((block) => [keyOf(block), block])).values()];
  }

  find(subject: Subject): Block | undefined {
    const isAt = (host: string | undefined): boolean => !host || `${subject.address}/`.startsWith(`${host}/`);
    return this.read().find(([pattern, , host]) => isAt(host) && pattern.covers(subject))?.[1];
  }

  /** Lists the blocks in force for an export. @param origin the name of this mirror */
  pass(origin: string): BlockList {
    const { mirror } = this.inherited;
    const own = this.listOwn().map(
      ({ pattern, reason, by, at }): PassedBlock => ({ pattern, reason: toLine(reason), by, at, origin, via: [] }),
    );
    const blocks = [...own, ...this.inherited.list()].map((block) => ({ ...block, via: [...block.via, mirror] }));
    return { mirror, at: new Date().toISOString(), blocks };
  }

  /** Lists the blocks of one host for a client that may read these addresses, without the names of operators. */
  passTo(addresses: readonly Pattern[], host: string, origin: string): BlockList {
    const list = this.pass(origin);
    const concerns = (block: PassedBlock): boolean => {
      const pattern = new Pattern(block.pattern);
      return (
        (block.host ?? host) === host && pattern.matchesHost(host) && addresses.some((one) => overlap(one, pattern))
      );
    };
    const blocks = list.blocks.filter(concerns).map(({ by: _by, ...block }) => block);
    return { ...list, blocks, addresses: addresses.map(({ text }) => text) };
  }

  /** Finds the patterns that would leave the same release at other registries unblocked. @throws INVALID_ADDRESS */
  propose(patterns: readonly string[]): Proposal[] {
    const existing = this.list().map(({ pattern }) => pattern);
    return proposeAllRegistries(patterns, existing, Object.keys(this.config.upstreams.hosts));
  }

  /** Returns a function that tells whether the blocks are still the same. */
  watch(): () => boolean {
    const [hasSameOwn, hasSameInherited] = [this.state.watch(), this.inherited.watch()];
    return () => hasSameOwn() && hasSameInherited();
  }

  /** Reads the blocks that are stored now. @throws STORAGE */
  async refresh(): Promise<void> {
    await Promise.all([this.state.read(), this.inherited.refresh()]);
  }

  /** Adds blocks, or replaces their reason. @throws INVALID_ADDRESS, STORAGE */
  async add(patterns: readonly string[], reason: string, by: string): Promise<void> {
    for (const pattern of patterns) checkBlock(pattern, this.config);
    const at = new Date().toISOString();
    const added = Array.from(new Set(patterns), (pattern): Block => ({ pattern, reason, source: 'api', by, at }));
    await this.state.update((blocks) => [...without(blocks, patterns), ...added]);
  }

  /** Lifts all of these blocks or none. @throws NOT_FOUND, INVALID_REQUEST, STORAGE */
  async lift(patterns: readonly string[]): Promise<void> {
    await this.refresh();
    // Reversed, so that a block of the settings wins over a stored one with the same pattern.
    const blocks = new Map(
      this.list()
        .toReversed()
        .map((block) => [spell(block.pattern), block]),
    );
    for (const pattern of patterns) {
      const block = blocks.get(spell(pattern));
      if (!block)
        throw new LarderError('NOT_FOUND', `there is no block ${pattern}`, { hint: 'larder block lists them' });
      if (block.source === 'settings') {
        const hint = 'remove it from policy.block and restart';
        throw new LarderError('INVALID_REQUEST', `${pattern} is blocked in the settings`, { hint });
      }
    }
    await this.inherited.lift(patterns);
    await this.state.update((blocks) => without(blocks, patterns));
  }

  private listOwn(): Block[] {
    const configured = this.config.policy.block.map((block): Block => ({ ...block, source: 'settings' }));
    return [...configured, ...this.state.value];
  }

  private read(): Blocks['parsed'] {
    const passed = this.inherited.list();
    if (this.stored === this.state.value && this.passed === passed) return this.parsed;
    this.parsed = [
      ...this.listOwn().map((block) => [new Pattern(block.pattern), block] as const),
      ...passed.map(
        ({ host, via: _via, ...block }) => [new Pattern(block.pattern), { ...block, source: 'api' }, host] as const,
      ),
    ];
    this.stored = this.state.value;
    this.passed = passed;
    return this.parsed;
  }
}

function without(blocks: readonly Block[], patterns: readonly string[]): Block[] {
  const spellings = new Set(patterns.map(spell));
  return blocks.filter((block) => !spellings.has(spell(block.pattern)));
}

/** A reason that was edited by hand must not make other mirrors refuse the whole list. */
function toLine(reason: string): string {
  return reason.replace(/\p{Cc}/gu, ' ').slice(0, 500);
}
