import type { Command } from 'commander';
import { Pattern } from '../address/pattern.ts';
import { explain, LarderError } from '../errors.ts';
import type { InventoryEntry } from '../inventory/inventory.ts';
import type { Block } from '../policy/blocks.ts';
import type { Server } from './admin-client.ts';
import { serverCommand } from './command.ts';
import { PATTERNS } from './help.ts';
import { describeProposals, readProposals } from './proposals.ts';
import { describeUsage, readUsage } from './usage.ts';

const SHOWN_DOWNLOADS = 20;

interface Options {
  readonly reason?: string;
  readonly remove?: true;
  readonly dryRun?: true;
}

interface BlockAnswer {
  readonly blocks: Block[];
  readonly lifted?: Pick<Block, 'pattern' | 'reason' | 'origin'>[];
}

export const blockCommand: Command = serverCommand<Options>(
  'block [patterns...]',
  {
    summary: 'Refuse a release to all clients, or list the blocks.',
    details: 'A block applies whether or not the release is cached. Undo it with larder unblock.',
    arguments: { patterns: PATTERNS },
    examples: [
      "larder block '*/acme/widget >= 2.1, < 2.3' --reason 'deletes volumes; use 2.3.0'",
      'larder block --list',
    ],
  },
  async (server, patterns, options) => {
    if (patterns.length === 0 && (options.remove || options.reason))
      throw new LarderError('INVALID_REQUEST', '--reason and --remove need a pattern');
    const isBlocking = patterns.length > 0 && !options.remove;
    const usage = isBlocking ? await readUsage(server, patterns, SHOWN_DOWNLOADS) : undefined;
    const downloads = usage ? [...describeUsage(usage), []] : [];
    const proposals = isBlocking ? await readProposals(server, '/admin/blocks', patterns) : undefined;
    // The block goes before `noteIfUnknown`, which takes time in a large store.
    const answer = await (options.dryRun ? check : send)(server, patterns, options);
    const notes = describeProposals(proposals ?? []);
    for (const pattern of isBlocking ? patterns : []) notes.push(...(await noteIfUnknown(server, pattern)));
    if (!answer)
      return { value: { usage, proposals }, notes, rows: [...downloads, ['nothing was changed']], isChanged: false };
    const value = { ...answer, usage, proposals };
    const rows = value.blocks.map((block) => [block.pattern, describeOrigin(block), block.reason]);
    const isChanged = patterns.length > 0 || undefined;
    const removed = options.remove ? patterns.map((pattern) => [pattern, 'the block was removed']) : [];
    const blocks = rows.length > 0 ? [...downloads, ...rows] : [['nothing is blocked']];
    const lifted = (value.lifted ?? []).map(({ pattern, origin, reason }) => [
      pattern,
      `lifted here, still blocked at ${origin}`,
      reason,
    ]);
    return { value, rows: [...removed, ...blocks, ...lifted], notes, isChanged };
  },
)
  .option('--reason <text>', 'what users are told')
  .option('--dry-run', 'only show who has downloaded what would be blocked')
  .option('--remove', 'lift the blocks with these patterns');

/** Returns a note if a pattern fits nothing. That is no error, because a release can be blocked before it appears. */
async function noteIfUnknown(server: Server, text: string): Promise<string[]> {
  const pattern = new Pattern(text);
  // With a whole address or with constraints, the inventory would select less than a block covers.
  const query = new URLSearchParams({ pattern: pattern.parts.slice(0, 2).join('/') });
  try {
    if ((await readUsage(server, [text], 1)).total > 0) return [];
    const stored = await server.json<InventoryEntry[]>(`/admin/inventory?${query}`);
    if (stored.some(({ address, version }) => pattern.covers({ address, version: version || undefined }))) return [];
    return [`${text} fits nothing that is stored or was downloaded; check its spelling, unless you block ahead`];
  } catch (error) {
    return [`it was not checked whether ${text} fits anything: ${explain(error)}`];
  }
}

function describeOrigin({ source, by, at, origin }: Block): string {
  if (source === 'settings') return 'blocked in the settings';
  return ['blocked', by && `by ${by}`, origin && `at ${origin}`, at && `on ${at.slice(0, 10)}`]
    .filter(Boolean)
    .join(' ');
}

/** Fails as `send` would, except that a review needs no reason yet. An older server ignores `check`. */
async function check(server: Server, patterns: string[], { remove }: Options): Promise<undefined> {
  const query = new URLSearchParams({ check: remove ? 'lift' : 'add' });
  for (const pattern of patterns) query.append('pattern', pattern);
  await server.json(`/admin/blocks?${query}`);
}

function send(server: Server, patterns: string[], { reason, remove }: Options): Promise<BlockAnswer> {
  if (patterns.length === 0) return server.json('/admin/blocks');
  if (remove) return server.json('/admin/blocks', 'DELETE', { patterns });
  if (!reason)
    throw new LarderError('INVALID_REQUEST', 'a block needs a reason for its users', { hint: 'add --reason' });
  return server.json('/admin/blocks', 'PUT', { patterns, reason });
}
