import { Option } from 'commander';
import type { PinList, Unpinned } from '../../admin/pins.ts';
import { expandShortAddresses } from '../arguments/short-addresses.ts';
import { serverCommand } from '../command.ts';
import { PATTERNS } from '../output/help.ts';
import { printError } from '../output/print.ts';

export const pinCommand = serverCommand<{ remove?: true; list?: true }>(
  'pin [patterns...]',
  {
    summary: 'Keep releases when the cache is full, or list the pins.',
    details: 'Larder never removes a pinned release to stay below limits.disk. Undo it with larder unpin.',
    arguments: { patterns: PATTERNS },
    examples: ["larder pin 'hashicorp/aws ~> 5.0'"],
  },
  async (server, args, options) => {
    const { remove, list } = options;
    const patterns = list ? [] : expandShortAddresses(args, options);
    const method = patterns.length === 0 ? undefined : remove ? 'DELETE' : 'PUT';
    const value = await server.json<PinList>('/admin/pins', method, method && { patterns });
    const rows = value.patterns.map((pattern) => [pattern]);
    for (const pattern of method === 'PUT' ? patterns : []) {
      const stored = await server.json<unknown[]>(`/admin/inventory?${new URLSearchParams({ pattern })}`);
      if (stored.length === 0)
        printError([`larder: ${pattern} matches nothing in the cache yet; the pin will apply when something does`]);
    }
    return { value, rows, whenEmpty: 'nothing is pinned', isChanged: method && true };
  },
)
  .addOption(new Option('--remove').hideHelp())
  .option('--list', 'list the pins; the default without patterns');

export const unpinCommand = serverCommand(
  'unpin <patterns...>',
  {
    summary: 'Remove pins.',
    arguments: { patterns: 'as larder pin --list shows them' },
    examples: ["larder unpin 'hashicorp/aws ~> 5.0'"],
    exitsWith1: 'a pattern was not pinned',
  },
  async (server, args, options) => {
    const patterns = expandShortAddresses(args, options);
    const value = await server.json<Unpinned>('/admin/pins', 'DELETE', { patterns });
    const rows = value.removed.map((pattern) => [pattern, 'unpinned']);
    const isBad = rows.length < new Set(patterns).size;
    if (isBad) rows.push(['some of these patterns were not pinned; larder pin --list shows the pins']);
    return { value, rows, isBad, isChanged: value.removed.length > 0 };
  },
);
