import type { InventoryEntry } from '../inventory/inventory.ts';
import type { Purged } from '../inventory/purge.ts';
import type { DamagedFile } from '../inventory/verify.ts';
import type { Server } from './admin-client.ts';
import { bytes, type Report, serverCommand } from './command.ts';
import { PATTERNS } from './help.ts';
import { runJob } from './jobs.ts';

const UNUSED = ['--unused <time>', 'only releases that nobody has used for this long, such as 90d'] as const;

export const listCommand = serverCommand<{ unused?: string; quarantined?: true }>(
  'ls [patterns...]',
  {
    summary: 'List the cached providers, modules, tools and repositories.',
    arguments: { patterns: PATTERNS },
    examples: ['larder ls hashicorp/aws', 'larder ls --unused 90d'],
  },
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
  .option('--quarantined', 'list the damaged files that larder verify has moved aside');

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
  {
    summary: 'Remove releases from the cache.',
    details:
      'Larder downloads them again when a client requests them. To keep a release from clients, use larder block.',
    arguments: { patterns: PATTERNS },
    examples: ["larder purge 'registry.terraform.io/hashicorp/aws < 4.0'", "larder purge '*' --unused 90d --dry-run"],
    exitsWith1: 'there was nothing to remove',
  },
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
  .option('--platform <os_arch>', 'remove only the archives for this platform')
  .option(...UNUSED)
  .option(
    '--pinned',
    'remove pinned releases too; the default without --platform and --unused, but a terminal asks first',
  )
  .option('--no-pinned', 'keep pinned releases')
  .option('--rebind', 'for your own modules: if a git tag has moved, serve its new commit from now on')
  .option('--dry-run', 'show what would be removed, and remove nothing');

export const verifyCommand = serverCommand<{ heal: boolean }>(
  'verify',
  {
    summary: 'Check every cached file, and download damaged files again.',
    examples: ['larder verify'],
    exitsWith1: 'a file is still damaged, or the job was cancelled',
  },
  (server, _args, { heal }) => runJob(server, '/admin/verify', { heal }),
).option('--no-heal', 'only report damaged files');
