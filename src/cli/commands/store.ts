import { LarderError } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import type { Purged } from '../../inventory/purge.ts';
import type { DamagedFile } from '../../inventory/verify.ts';
import { ownProviderLayout } from '../../kinds/providers/layout.ts';
import { isInLayout } from '../../storage/layout.ts';
import { expandShortAddresses } from '../arguments/short-addresses.ts';
import type { Server } from '../client/admin-client.ts';
import { bytes, type Report, serverCommand } from '../command.ts';
import { PATTERNS } from '../output/help.ts';
import { canAsk, confirm, printError } from '../output/print.ts';
import { runJob } from './jobs.ts';

const UNUSED = ['--unused <time>', 'only releases that nobody has used for this long, such as 90d'] as const;

export const listCommand = serverCommand<{ unused?: string; quarantined?: true }>(
  'ls [patterns...]',
  {
    summary: 'List the cached providers, modules, tools and repositories.',
    arguments: { patterns: PATTERNS },
    examples: ['larder ls hashicorp/aws', 'larder ls --unused 90d'],
  },
  async (server, args, options) => {
    const { unused, quarantined } = options;
    if (quarantined) return listQuarantined(server);
    const query = new URLSearchParams(unused === undefined ? {} : { unused });
    for (const pattern of expandShortAddresses(args, options)) query.append('pattern', pattern);
    const value = await server.json<InventoryEntry[]>(`/admin/inventory?${query}`);
    const rows = value.map(({ address, version, platforms, usedAt, pinned, withdrawn, blocked, ...stored }) => [
      `${address} ${version}`,
      bytes(stored.bytes),
      `used ${usedAt.slice(0, 10)}`,
      pinned ? 'pinned' : '',
      platforms.join(' '),
      [blocked && 'blocked', withdrawn && 'withdrawn by its publisher'].filter(Boolean).join(', '),
    ]);
    const headings = ['RELEASE', 'SIZE', 'LAST USE', 'PIN', 'PLATFORMS', 'NOTES'];
    const whenEmpty = args.length > 0 || unused ? 'nothing in the cache matches' : 'the cache is empty';
    return { value, rows, headings, whenEmpty };
  },
)
  .alias('list')
  .option(...UNUSED)
  .option('--quarantined', 'list the damaged files that larder verify has moved aside');

async function listQuarantined(server: Server): Promise<Report> {
  const { quarantined } = await server.json<{ quarantined: DamagedFile[] }>('/admin/quarantine');
  const rows = quarantined.map(({ id, size }) => [id, bytes(size)]);
  return { value: quarantined, rows, headings: ['FILE', 'SIZE'], whenEmpty: 'no file is in quarantine' };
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
      'Larder downloads them again when a client requests them, except for own providers, about which a terminal asks first. To keep a release from clients, use larder block.',
    arguments: { patterns: PATTERNS },
    examples: ["larder purge 'registry.terraform.io/hashicorp/aws < 4.0'", "larder purge '*' --unused 90d --dry-run"],
    exitsWith1: 'there was nothing to remove',
  },
  async (server, args, options) => {
    const { platform, unused, pinned, rebind, dryRun } = options;
    const request = { patterns: expandShortAddresses(args, options), platform, unused, pinned, rebind, dryRun };
    if (!dryRun && canAsk()) await confirmPurge(server, request);
    const value = await server.json<Purged>('/admin/purge', 'POST', request);
    const outcome = dryRun ? 'would be removed' : 'removed';
    const rows = [
      ...value.purged.map((name) => [
        platform ? `${name} ${platform}` : name,
        outcome + (value.despitePins.includes(name) ? ', although it is pinned' : ''),
      ]),
      ...value.pinned.map((name) => [name, 'is pinned and stays; --pinned removes it']),
      ...(value.own ?? []).map((name) => [
        name,
        'is an own provider and stays; a purge of its full address removes it',
      ]),
    ];
    const isBad = value.purged.length === 0;
    return {
      value,
      rows:
        rows.length === 0 ? [[`nothing in the cache matches${rebind ? '; --rebind removes no provider' : ''}`]] : rows,
      isBad,
      isChanged: !isBad && !dryRun,
    };
  },
)
  .option('--platform <os_arch>', 'remove only the archives for this platform')
  .option(...UNUSED)
  .option(
    '--pinned',
    'remove pinned releases too; the default without --platform and --unused, but a terminal asks first',
  )
  .option('--no-pinned', 'keep pinned releases')
  .option(
    '--rebind',
    'for your own modules: if a git tag has moved, serve its new commit from now on; removes no provider',
  )
  .option('--dry-run', 'show what would be removed, and remove nothing');

/** Asks before a purge removes own providers or pinned releases. @throws INVALID_REQUEST unless the user agrees */
async function confirmPurge(server: Server, request: { pinned: boolean | undefined }): Promise<void> {
  const { despitePins, files } = await server.json<Purged>('/admin/purge', 'POST', { ...request, dryRun: true });
  const pinned = request.pinned === undefined ? despitePins : [];
  const own = files
    .filter((path) => isInLayout(ownProviderLayout, path))
    .flatMap((path) => ownProviderLayout.parse(path) ?? [])
    .map(({ address, version }) => `${address} ${version}`);
  const count = new Set([...pinned, ...own]).size;
  if (count === 0) return;
  printError([
    ...pinned.map((name) => `${name} is pinned`),
    ...Array.from(new Set(own), (name) => `${name} is an own provider, and this may be the only copy`),
  ]);
  if (await confirm(`remove ${count === 1 ? 'it' : 'them'} anyway?`)) return;
  const hint =
    own.length > 0
      ? 'larder export makes a copy, and larder block withdraws a version without removing it'
      : 'add --no-pinned to remove only the releases that are not pinned';
  throw new LarderError('INVALID_REQUEST', 'nothing was removed', { hint });
}

export const verifyCommand = serverCommand<{ heal: boolean }>(
  'verify',
  {
    summary: 'Check every cached file, and download damaged files again.',
    examples: ['larder verify'],
    exitsWith1: 'a file is still damaged, an own provider has lost an archive, or the job was cancelled',
  },
  (server, _args, options) => runJob(server, '/admin/verify', { heal: options.heal }, options),
).option('--no-heal', 'only report damaged files');
