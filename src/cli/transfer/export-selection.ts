import { existsSync } from 'node:fs';
import { platformOf } from '../../address/format.ts';
import { parsePatterns } from '../../address/pattern.ts';
import { unlessThrown } from '../../common/errors.ts';
import type { InventoryEntry } from '../../inventory/inventory.ts';
import type { Problem } from '../../terraform/input.ts';
import type { Gaps } from '../../warm/gaps.ts';
import { type NeedOptions, readNeeds } from '../arguments/needs.ts';
import { expandShortAddresses } from '../arguments/short-addresses.ts';
import type { Server, ServerOptions } from '../client/admin-client.ts';
import { type ItemVersion, parseItemName } from '../client/earlier-server.ts';
import { askForGaps } from '../commands/gaps.ts';

interface Selection {
  readonly entries: readonly InventoryEntry[];
  /** What the files need and the mirror lacks. */
  readonly missing: Gaps['missing'];
  readonly problems: readonly Problem[];
}

/** Picks from what is stored. @param args patterns, and paths of configurations; none for everything */
export async function select(
  server: Server,
  inventory: readonly InventoryEntry[],
  args: readonly string[],
  options: NeedOptions & ServerOptions,
): Promise<Selection> {
  const paths = args.filter((arg) => arg === '-' || (existsSync(arg) && !fitsAny(arg, inventory)));
  const given = args.filter((arg) => !paths.includes(arg));
  const patterns = args.length > 0 ? expandShortAddresses(given, options) : ['*'];
  const { platform: named } = options;
  const stored = inventory.flatMap((entry) => {
    const platforms = entry.platforms.filter((one) => named?.includes(platformOf(one)) ?? true);
    return platforms.length > 0 || entry.platforms.length === 0 ? [{ ...entry, platforms }] : [];
  });
  const fitting = new Set<InventoryEntry>(stored.filter(parsePatterns(patterns)));
  const problems = patterns
    .filter((pattern) => !fitsAny(pattern, stored))
    .map((file) => ({ file, message: 'nothing in the cache matches; larder ls lists what is cached' }));
  if (paths.length === 0) return { entries: [...fitting], missing: [], problems };

  const needed = await selectNeeded(server, stored, paths, options);
  const entries = [...new Set([...fitting, ...needed.entries])];
  return { entries, missing: needed.missing, problems: [...problems, ...needed.problems] };
}

export function nameOf({ address, version }: InventoryEntry): string {
  return `${address} ${version}`.trim();
}

async function selectNeeded(
  server: Server,
  stored: readonly InventoryEntry[],
  paths: string[],
  options: NeedOptions,
): Promise<Selection> {
  const platform = options.platform ?? [...new Set(stored.flatMap(({ platforms }) => platforms.map(platformOf)))];
  const needs = await readNeeds(paths, { ...options, platform });
  // Like a sealed mirror, the importing mirror lists only the versions that it has.
  const { presentItems, there, missing, problems } = await askForGaps(server, needs, 'notes');
  // A server of 0.3 answers with names alone.
  const present = presentItems?.map(({ subject }) => subject) ?? there.map(parseItemName);
  const keyOf = ({ address, version }: ItemVersion): string => `${address} ${version}`.toLowerCase();
  const versions = new Set(present.map(keyOf));
  const addresses = new Set(present.map(({ address }) => address));
  // Submodules are repositories of their own, and no item names them.
  const needsGit = stored.some(({ kind, address }) => kind === 'repository' && addresses.has(address));
  return {
    entries: stored.filter((entry) => (entry.kind === 'repository' ? needsGit : versions.has(keyOf(entry)))),
    // Without --platform, a version is complete with the platforms that are stored.
    missing: missing.filter((gap) => options.platform || !versions.has(keyOf(gap.subject ?? parseItemName(gap.item)))),
    problems,
  };
}

/** Returns false also for a text that is no pattern. */
function fitsAny(text: string, entries: readonly InventoryEntry[]): boolean {
  return unlessThrown(() => entries.some(parsePatterns([text]))) ?? false;
}
