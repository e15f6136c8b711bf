import { bytes, serverCommand } from './command.ts';
import { readInventory } from './export.ts';
import { runJob } from './jobs.ts';

export const listCommand = serverCommand(
  'ls [patterns...]',
  'list what is stored',
  "larder ls 'registry.terraform.io/hashicorp/*'",
  async (server, patterns) => {
    const value = await readInventory(server, patterns);
    const rows = value.map(({ address, version, platforms, usedAt, pinned, ...stored }) => [
      `${address} ${version}`,
      bytes(stored.bytes),
      `used ${usedAt.slice(0, 10)}`,
      pinned ? 'pinned' : '',
      platforms.join(' '),
    ]);
    return { value, rows };
  },
);

export const purgeCommand = serverCommand(
  'purge <patterns...>',
  'remove what fits from the store, pinned or not',
  "larder purge 'registry.terraform.io/hashicorp/aws < 4.0'",
  async (server, patterns) => {
    const value = await server.json<{ purged: string[] }>('/admin/purge', 'POST', { patterns });
    const isBad = value.purged.length === 0;
    return { value, rows: isBad ? [['nothing fits']] : value.purged.map((name) => [name, 'removed']), isBad };
  },
);

export const verifyCommand = serverCommand(
  'verify',
  'read all that is stored again, and replace what is damaged',
  'larder verify',
  (server) => runJob(server, '/admin/verify'),
);
