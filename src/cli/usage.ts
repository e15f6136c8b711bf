import type { Command } from 'commander';
import type { UsageReport } from '../activity/usage.ts';
import type { Server } from './admin-client.ts';
import { serverCommand } from './command.ts';
import { PATTERNS } from './help.ts';

/** As many rows as a server keeps. */
const ALL = 20_000;

export const usageCommand: Command = serverCommand(
  'usage [patterns...]',
  {
    summary: 'Show who has downloaded which release, the latest first.',
    arguments: { patterns: PATTERNS },
    examples: ["larder usage 'hashicorp/aws < 5.0'"],
  },
  async (server, patterns) => {
    const value = await readUsage(server, patterns, ALL);
    return { value, rows: describeUsage(value) };
  },
);

export function readUsage(server: Server, patterns: readonly string[], limit: number): Promise<UsageReport> {
  const query = new URLSearchParams({ limit: `${limit}` });
  for (const pattern of patterns) query.append('pattern', pattern);
  return server.json(`/admin/usage?${query}`);
}

export function describeUsage({ items, total, since }: UsageReport): string[][] {
  const minuteOf = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`;
  const rows = items.map(({ address, version = '', client, count, lastAt }) => [
    `${address} ${version}`,
    client,
    count === 1 ? '1 download' : `${count} downloads`,
    `last ${minuteOf(lastAt)}`,
  ]);
  if (total === 0) rows.push(['no download was counted']);
  if (total > items.length) rows.push([`and ${total - items.length} more; larder usage lists them`]);
  return [
    ...rows,
    [`counted since ${minuteOf(since)}; the last 30 s of other processes may be missing`],
    ['clients that install from their own cache are not seen'],
  ];
}
