import { type Command, Option } from 'commander';
import { Pattern } from '../../address/pattern.ts';
import type { BlocksInForce } from '../../admin/blocks.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import type { Block } from '../../policy/rules/blocks.ts';
import { describeProposals, listOption, type RuleOptions, readProposals, requirePatterns } from '../arguments/rules.ts';
import { expandShortAddresses, isShortAddress } from '../arguments/short-addresses.ts';
import type { Server, ServerOptions } from '../client/admin-client.ts';
import { type Report, serverCommand, table } from '../command.ts';
import { PATTERNS } from '../output/help.ts';
import { describeUsage, readUsage } from './usage.ts';

const SHOWN_DOWNLOADS = 20;

type Options = RuleOptions & { readonly dryRun?: true };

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
  changeBlocks,
)
  .option('--reason <text>', 'required: the message that users see when init fails')
  .option('--dry-run', 'only show who has downloaded these releases')
  .addOption(listOption('list the blocks'))
  .addOption(new Option('--remove').hideHelp());

export const unblockCommand: Command = serverCommand<Options>(
  'unblock <patterns...>',
  {
    summary: 'Lift blocks, so that clients get these releases again.',
    arguments: { patterns: 'as larder block --list shows them' },
    examples: ["larder unblock '*/acme/widget >= 2.1, < 2.3'"],
  },
  (server, patterns, options) => changeBlocks(server, patterns, { ...options, remove: true }),
).option('--dry-run', 'only check that these blocks can be lifted');

async function changeBlocks(server: Server, args: string[], options: Options & ServerOptions): Promise<Report> {
  requirePatterns(args, options);
  const patterns = await readPatterns(server, args, options);
  const isBlocking = patterns.length > 0 && !options.remove;
  const usage = isBlocking ? await readUsage(server, patterns, SHOWN_DOWNLOADS) : undefined;
  // The downloads have other columns than the blocks below them, so they are aligned by themselves.
  const downloads = usage ? [...table(describeUsage(usage)).map((line) => [line]), []] : [];
  const proposals = isBlocking ? await readProposals(server, '/admin/blocks', patterns) : undefined;
  // The block goes before `noteIfUnknown`, which takes time in a large store.
  const answer = await (options.dryRun ? check : send)(server, patterns, options);
  const notes = describeProposals(proposals ?? []);
  for (const pattern of isBlocking ? patterns : []) notes.push(...(await noteIfUnknown(server, pattern)));
  if (!answer)
    return { value: { usage, proposals }, notes, rows: [...downloads, ['nothing was changed']], isChanged: false };
  notes.push(...(answer.warnings ?? []));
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
}

/** Expands short addresses. The name of a mirrored host can lack a dot and look like a namespace; only the server knows. */
async function readPatterns(server: Server, args: string[], options: Options & ServerOptions): Promise<string[]> {
  const short = new Set<string>();
  for (const text of args.filter(isShortAddress)) {
    await check(server, [text], options).catch((error) => {
      if (!hasCode(error, 'INVALID_ADDRESS', 'NOT_FOUND')) throw error;
      short.add(text);
    });
  }
  return expandShortAddresses(args, options, (text) => short.has(text));
}

/** Returns a note if a pattern matches nothing. That is no error, because a release can be blocked before it appears. */
async function noteIfUnknown(server: Server, text: string): Promise<string[]> {
  const pattern = new Pattern(text);
  // With a whole address or with constraints, the inventory would select less than a block covers.
  const query = new URLSearchParams({ pattern: pattern.parts.slice(0, 2).join('/') });
  try {
    if ((await readUsage(server, [text], 1)).total > 0) return [];
    const stored = await server.json<InventoryEntry[]>(`/admin/inventory?${query}`);
    if (stored.some(({ address, version }) => pattern.covers({ address, version: version || undefined }))) return [];
    return [
      `${text} matches nothing that is cached or was downloaded; check the spelling, unless the release is yet to come`,
    ];
  } catch (error) {
    return [`it was not checked whether ${text} matches anything: ${explain(error)}`];
  }
}

function describeOrigin({ source, by, at, origin }: Block): string {
  if (source === 'settings') return 'blocked in the configuration file';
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

function send(server: Server, patterns: string[], { reason, remove }: Options): Promise<BlocksInForce> {
  if (patterns.length === 0) return server.json('/admin/blocks');
  if (remove) return server.json('/admin/blocks', 'DELETE', { patterns });
  if (!reason)
    throw new LarderError('INVALID_REQUEST', 'a block needs a reason for its users', { hint: 'add --reason' });
  return server.json('/admin/blocks', 'PUT', { patterns, reason });
}
