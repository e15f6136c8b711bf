import type { Command } from 'commander';
import type { UsageReport } from '../../activity/usage.ts';
import { formatTime } from '../../common/text.ts';
import { expandShortAddresses } from '../arguments/short-addresses.ts';
import type { Server } from '../client/admin-client.ts';
import { serverCommand } from '../command.ts';
import { PATTERNS } from '../output/help.ts';

/** As many rows as a server keeps. */
const ALL = 20_000;

export const usageCommand: Command = serverCommand(
  'usage [patterns...]',
  {
    summary: 'Show who has downloaded which release, the latest first.',
    arguments: { patterns: PATTERNS },
    examples: ["larder usage 'hashicorp/aws < 5.0'"],
  },
  async (server, patterns, options) => {
    const value = await readUsage(server, expandShortAddresses(patterns, options), ALL);
    const headings = value.total > 0 ? ['RELEASE', 'CLIENT', 'DOWNLOADS', 'LAST DOWNLOAD'] : undefined;
    return { value, rows: describeUsage(value), headings };
  },
);

export function readUsage(server: Server, patterns: readonly string[], limit: number): Promise<UsageReport> {
  const query = new URLSearchParams({ limit: `${limit}` });
  for (const pattern of patterns) query.append('pattern', pattern);
  return server.json(`/admin/usage?${query}`);
}

export function describeUsage({ items, total, since }: UsageReport): string[][] {
  const rows = items.map(({ address, version = '', client, count, lastAt }) => [
    `${address} ${version}`,
    client,
    count === 1 ? '1 download' : `${count} downloads`,
    `last ${formatTime(lastAt)}`,
  ]);
  if (total === 0) rows.push(['no download was counted']);
  if (total > items.length) rows.push([`and ${total - items.length} more; larder usage lists them`]);
  return [
    ...rows,
    [`counted since ${formatTime(since)}, with a delay of up to 30 seconds`],
    ['clients that install from their own cache are not seen'],
  ];
}
