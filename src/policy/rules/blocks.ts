import * as z from 'zod';
import { Pattern, type Subject } from '../../address/pattern.ts';
import { LarderError } from '../../common/errors.ts';
import type { Infer } from '../../schemas.ts';
import type { Config } from '../../settings/schema.ts';
import { type State, type StateFile, textAcceptedBy } from '../../storage/state.ts';
import type { Client } from '../identity/client.ts';
import { type BlockList, overlap, type PassedBlock, spell } from './block-list.ts';
import type { InheritedBlocks } from './inherited-blocks.ts';
import { revealsPrivate } from './kind-rules.ts';
import { resolveMirrorName } from './mirror-names.ts';
import { type Proposal, proposeAllRegistries } from './other-registries.ts';
import { checkBlock, isOnMirroredHost, type Rules } from './rules.ts';

export const blockSchema = z.object({
  pattern: z.string(),
  reason: z.string().describe('Shown to users'),
  source: z.enum(['settings', 'api']),
  by: z.string().optional().describe('The name of the operator'),
  at: z.string().optional().describe('In ISO 8601'),
  origin: z.string().optional().describe('The mirror at which it was made, if that is another one'),
});
export type Block = Infer<typeof blockSchema>;

const storedBlockSchema = blockSchema.omit({ origin: true }).extend({
  pattern: textAcceptedBy((text) => new Pattern(text)),
  source: blockSchema.shape.source.default('api'),
});

export const BLOCKS_FILE: StateFile<readonly Block[]> = {
  path: 'state/blocks.json',
  schema: z.array(storedBlockSchema),
  initial: [],
};

/** One pattern of a block. A block on own modules has a further pattern for their new name if they were renamed. */
interface InForce {
  readonly pattern: Pattern;
  /** The only host that the pattern applies to. */
  readonly host: string | undefined;
  readonly block: Block;
}

/** All blocks in force: those in the settings, those that operators have added, and those inherited from mirrors. */
export class Blocks {
  private parsed: { readonly all: readonly InForce[]; readonly isCurrent: () => boolean } | undefined;

  constructor(
    private readonly config: Config,
    private readonly rules: Rules,
    private readonly state: State<readonly Block[]>,
    readonly inherited: InheritedBlocks,
  ) {}

  /** Lists each block once, even if it was inherited through several mirrors. */
  list(): Block[] {
    const blocks = this.read().map(({ block }) => block);
    const keyOf = ({ pattern, reason, source, origin }: Block) => JSON.stringify([pattern, reason, source, origin]);
    return [...new Map(blocks.map((block) => [keyOf(block), block])).values()];
  }

  find(subject: Subject): Block | undefined {
    const isAt = (host: string | undefined): boolean => !host || `${subject.address}/`.startsWith(`${host}/`);
    return this.read().find(({ pattern, host }) => isAt(host) && pattern.covers(subject))?.block;
  }

  /** Lists the patterns of the blocks that operators have added here for hosts that are no longer mirrored. */
  listStrays(): Pattern[] {
    const patterns = this.state.value.map(({ pattern }) => new Pattern(pattern));
    return patterns.filter((pattern) => !isOnMirroredHost(pattern, this.config));
  }

  /**
   * Lists the blocks in force, for another mirror to inherit. A block on own modules is also listed under their current
   * name, and under each alias that the other mirror may have stored them under.
   * @param origin the name of this mirror
   * @param asked the hostname whose blocks the other mirror has requested; undefined for an export
   */
  pass(origin: string, asked?: string): BlockList {
    const { mirror } = this.inherited;
    const own = this.listOwn().map(
      ({ pattern, reason, by, at }): PassedBlock => ({ pattern, reason: toLine(reason), by, at, origin, via: [] }),
    );
    const blocks = [...own, ...this.inherited.list()].flatMap((block) =>
      this.listNames(block).flatMap(({ pattern, host }): PassedBlock[] => {
        const [named = ''] = pattern.parts;
        const isPrivate = block.isPrivate || (!named.includes('*') && revealsPrivate(this.rules, pattern, named));
        const via = [...block.via, mirror];
        const passed = { ...block, pattern: pattern.text, via, ...(host && { host }), ...(isPrivate && { isPrivate }) };
        const aliases = this.rules.ownNamespaces
          .listAliases(pattern, asked, host)
          .filter((alias) => spell(alias.pattern.text) !== spell(block.pattern))
          .map(({ pattern: { text, parts }, isPrivate }) => ({
            ...passed,
            pattern: text,
            ...(host && { host: parts[0] }),
            ...(isPrivate && { isPrivate }),
          }));
        return [passed, ...aliases];
      }),
    );
    return { mirror, at: new Date().toISOString(), blocks };
  }

  /** Lists the blocks of one host that concern a client, without the names of operators. */
  passTo(
    { addresses: readable, isAnonymous }: Pick<Client, 'addresses' | 'isAnonymous'>,
    host: string,
    origin: string,
  ): BlockList {
    const list = this.pass(origin, host);
    const aliases = readable.flatMap((one) => this.rules.ownNamespaces.listAliases(one, host));
    const addresses = [...readable, ...aliases.map(({ pattern }) => pattern)];
    const concerns = (block: PassedBlock): boolean => {
      const pattern = new Pattern(block.pattern);
      if ((block.host ?? host) !== host || !pattern.matchesHost(host)) return false;
      const isForAnyHost = pattern.parts[0]?.includes('*'); // `pass` cannot tell what such a pattern reveals
      if (isAnonymous && (block.isPrivate || (isForAnyHost && revealsPrivate(this.rules, pattern, host)))) return false;
      return addresses.some((one) => overlap(one, pattern));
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
    const watches = [this.state.watch(), this.inherited.watch(), this.rules.ownNamespaces.watch()];
    return () => watches.every((isSame) => isSame());
  }

  /** Reads the blocks that are stored now. @throws STORAGE */
  async refresh(): Promise<void> {
    await Promise.all([this.state.read(), this.inherited.refresh()]);
  }

  /** @throws INVALID_ADDRESS for a pattern that `add` refuses */
  checkAdding(patterns: readonly string[]): void {
    for (const text of patterns) {
      const resolved = resolveMirrorName(text, this.config);
      // A block under another name of an own namespace does apply, because it is translated.
      if (resolved !== text && this.rules.ownNamespaces.translate(new Pattern(text)).length === 0)
        throw new LarderError('INVALID_ADDRESS', `${text} would block nothing, because it names this mirror`, {
          hint: `name the registry instead: '${resolved}'`,
        });
      checkBlock(text, this.config);
    }
  }

  /** Adds blocks, or replaces their reason. @throws INVALID_ADDRESS, STORAGE */
  async add(patterns: readonly string[], reason: string, by: string): Promise<void> {
    this.checkAdding(patterns);
    const at = new Date().toISOString();
    const added = Array.from(new Set(patterns), (pattern): Block => ({ pattern, reason, source: 'api', by, at }));
    await this.state.update((blocks) => [...without(blocks, patterns), ...added]);
  }

  /** Lifts all of these blocks or none. @throws NOT_FOUND, INVALID_REQUEST, STORAGE */
  async lift(patterns: readonly string[]): Promise<void> {
    await this.checkLifting(patterns);
    await this.inherited.lift(patterns);
    await this.state.update((blocks) => without(blocks, patterns));
  }

  /** Checks that these blocks could be lifted, without lifting them. @throws as `lift` */
  async checkLifting(patterns: readonly string[]): Promise<void> {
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
        throw new LarderError('NOT_FOUND', `there is no block ${pattern}`, {
          hint: 'larder block --list shows the blocks; write the pattern as it is shown there',
        });
      if (block.source === 'settings') {
        const hint = 'remove it from policy.block and restart';
        throw new LarderError('INVALID_REQUEST', `${pattern} is blocked in the settings`, { hint });
      }
    }
  }

  private listOwn(): Block[] {
    const configured = this.config.policy.block.map((block): Block => ({ ...block, source: 'settings' }));
    return [...configured, ...this.state.value];
  }

  /** Returns the pattern of a block, followed by its translations for own modules that have been renamed. */
  private listNames({ pattern: text, host }: Pick<PassedBlock, 'pattern' | 'host'>): Omit<InForce, 'block'>[] {
    const pattern = new Pattern(text);
    const translated = this.rules.ownNamespaces.translate(pattern, host);
    return [{ pattern, host }, ...translated.map((other) => ({ pattern: other, host: host && other.parts[0] }))];
  }

  private read(): readonly InForce[] {
    if (this.parsed?.isCurrent()) return this.parsed.all;
    const parse = (block: Block, host?: string): InForce[] =>
      this.listNames({ pattern: block.pattern, host }).map((name) => ({ ...name, block }));
    const all = [
      ...this.listOwn().flatMap((block) => parse(block)),
      ...this.inherited
        .list()
        .flatMap(({ host, via: _via, isPrivate: _isPrivate, ...block }) => parse({ ...block, source: 'api' }, host)),
    ];
    this.parsed = { all, isCurrent: this.watch() };
    return all;
  }
}

function without(blocks: readonly Block[], patterns: readonly string[]): Block[] {
  const spellings = new Set(patterns.map(spell));
  return blocks.filter((block) => !spellings.has(spell(block.pattern)));
}

/** Makes a reason one short line, so that a manually edited reason cannot make other mirrors refuse the whole list. */
function toLine(reason: string): string {
  return reason.replace(/\p{Cc}/gu, ' ').slice(0, 500);
}
