import * as z from 'zod';
import { Pattern, type Subject } from '../address/pattern.ts';
import type { Config } from '../config.ts';
import { LarderError } from '../errors.ts';
import { type State, type StateFile, textAcceptedBy } from '../storage/state.ts';
import { type Proposal, proposeAllRegistries } from './other-registries.ts';
import { checkBlock } from './rules.ts';

export interface Block {
  readonly pattern: string;
  /** Shown to users. */
  readonly reason: string;
  readonly source: 'settings' | 'api';
  /** The name of the operator. */
  readonly by?: string | undefined;
  /** In ISO 8601. */
  readonly at?: string | undefined;
}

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

/** What no client may have: the blocks of the settings, and those that operators have added to the store. */
export class Blocks {
  private stored: readonly Block[] | undefined;
  private parsed: readonly (readonly [Pattern, Block])[] = [];

  constructor(
    private readonly config: Config,
    private readonly state: State<readonly Block[]>,
  ) {}

  list(): Block[] {
    return this.read().map(([, block]) => block);
  }

  find(subject: Subject): Block | undefined {
    return this.read().find(([pattern]) => pattern.covers(subject))?.[1];
  }

  /** Finds the patterns that would leave the same release at other registries unblocked. @throws INVALID_ADDRESS */
  propose(patterns: readonly string[]): Proposal[] {
    const existing = this.list().map(({ pattern }) => pattern);
    return proposeAllRegistries(patterns, existing, Object.keys(this.config.upstreams.hosts));
  }

  /** Returns a function that tells whether the blocks are still the same. */
  watch(): () => boolean {
    return this.state.watch();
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
    await this.state.read();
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
    await this.state.update((blocks) => without(blocks, patterns));
  }

  private read(): Blocks['parsed'] {
    if (this.stored === this.state.value) return this.parsed;
    const configured = this.config.policy.block.map((block): Block => ({ ...block, source: 'settings' }));
    this.parsed = [...configured, ...this.state.value].map((block) => [new Pattern(block.pattern), block]);
    this.stored = this.state.value;
    return this.parsed;
  }
}

function without(blocks: readonly Block[], patterns: readonly string[]): Block[] {
  const spellings = new Set(patterns.map(spell));
  return blocks.filter((block) => !spellings.has(spell(block.pattern)));
}

/** Returns the same text for patterns that differ only in case and spaces. */
function spell(pattern: string): string {
  const { parts, constraints } = new Pattern(pattern);
  return `${parts.join('/')} ${constraints.replace(/\s/g, '')}`;
}
