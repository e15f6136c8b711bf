import type { InventoryEntry } from '../inventory/inventory.ts';
import type { Purged } from '../inventory/purge.ts';
import type { DamagedFile } from '../inventory/verify.ts';
import type { Server } from './admin-client.ts';
import { bytes, type Report, serverCommand } from './command.ts';
import { runJob } from './jobs.ts';

const UNUSED = ['--unused <time>', 'only what nobody has used for so long, such as 90d'] as const;

export const listCommand = serverCommand<{ unused?: string; quarantined?: true }>(
  'ls [patterns...]',
  'list what is stored',
  "larder ls 'registry.terraform.io/hashicorp/*'",
  async (server, patterns, { unused, quarantined }) => {
    if (quarantined) return listQuarantined(server);
    const query = new URLSearchParams(unused === undefined ? {} : { unused });
    for (const pattern of patterns) query.append('pattern', pattern);
    const value = await server.json<InventoryEntry[]>(`/admin/inventory?${query}`);
    const rows = value.map(({ address, version, platforms, usedAt, pinned, withdrawn, ...stored }) => [
      `${address} ${version}`,
      bytes(stored.bytes),
      `used ${usedAt.slice(0, 10)}`,
      pinned ? 'pinned' : '',
      platforms.join(' '),
      ...(withdrawn ? ['withdrawn by its publisher'] : []),
    ]);
    return { value, rows };
  },
)
  .option(...UNUSED)
  .option('--quarantined', 'list the damaged files that verify has moved aside instead');

async function listQuarantined(server: Server): Promise<Report> {
  const { quarantined } = await server.json<{ quarantined: DamagedFile[] }>('/admin/quarantine');
  return { value: quarantined, rows: quarantined.map(({ id, size }) => [id, bytes(size)]) };
}

interface PurgeOptions {
  platform?: string;
  unused?: string;
  pinned?: boolean;
  rebind?: true;
  dryRun?: true;
}

export const purgeCommand = serverCommand<PurgeOptions>(
  'purge <patterns...>',
  'remove what fits from the store',
  "larder purge 'registry.terraform.io/hashicorp/aws < 4.0'",
  async (server, patterns, { platform, unused, pinned, rebind, dryRun }) => {
    const request = { patterns, platform, unused, pinned, rebind, dryRun };
    const value = await server.json<Purged>('/admin/purge', 'POST', request);
    const outcome = dryRun ? 'would be removed' : 'removed';
    const rows = [
      ...value.purged.map((name) => [
        platform ? `${name} ${platform}` : name,
        outcome + (value.despitePins.includes(name) ? ', although it is pinned' : ''),
      ]),
      ...value.pinned.map((name) => [name, 'is pinned and stays; --pinned removes it']),
    ];
    const isBad = value.purged.length === 0;
    return { value, rows: rows.length === 0 ? [['nothing fits']] : rows, isBad, isChanged: !isBad && !dryRun };
  },
)
  .option('--platform <os_arch>', 'only the archives of this platform')
  .option(...UNUSED)
  .option('--pinned', 'also what is pinned; the default without --platform and --unused')
  .option('--no-pinned', 'keep what is pinned')
  .option('--rebind', 'also let versions of own modules take the commits that their tags have now')
  .option('--dry-run', 'show what would be removed, and remove nothing');

export const verifyCommand = serverCommand<{ heal: boolean }>(
  'verify',
  'read all that is stored again, and replace what is damaged',
  'larder verify',
  (server, _args, { heal }) => runJob(server, '/admin/verify', { heal }),
).option('--no-heal', 'only report what is damaged');
