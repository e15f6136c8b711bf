/** The rows in the list of versions on the page of a provider, a module or a tool. */

import * as z from 'zod';
import { compareVersions, isPrerelease, type Version } from '../address/version.ts';
import { remember } from '../common/remember.ts';
import type { Offer } from '../mirror/offer.ts';
import type { Infer } from '../schemas.ts';
import { type InventoryEntry, inventoryEntrySchema } from './inventory.ts';

export const withheldSchema = z
  .object({ isBlocked: z.boolean(), reason: z.string() })
  .optional()
  .describe('Why clients do not get this version');

const stateSchema = z.object({
  stored: inventoryEntrySchema.pick({ platforms: true, bytes: true, pinned: true, withdrawn: true }).optional(),
  withheld: withheldSchema,
});

export const versionRowSchema = z.object({
  version: z.string(),
  ...stateSchema.shape,
  registries: z
    .array(z.object({ address: z.string(), ...stateSchema.shape }))
    .optional()
    .describe('With catalog=true: the version at each registry that has it. A registry that offers it comes first'),
});
export type VersionRow = Infer<typeof versionRowSchema>;
type AtRegistry = NonNullable<VersionRow['registries']>[number];

/** Joins the offered, the cached and the withheld versions of one address, the newest first. */
export function toRows(
  { versions, withheld }: Pick<Offer, 'versions' | 'withheld'>,
  stored: readonly InventoryEntry[],
): VersionRow[] {
  const rows = new Map<Version, VersionRow>(versions.map(({ version }) => [version, { version }]));
  for (const { version, platforms, bytes, pinned, withdrawn } of stored) {
    rows.set(version, { version, stored: { platforms, bytes, pinned, withdrawn } });
  }
  for (const { version, refusal } of withheld) {
    const isBlocked = refusal.code === 'BLOCKED';
    rows.set(version, { version, ...rows.get(version), withheld: { isBlocked, reason: refusal.message } });
  }
  return [...rows.values()].sort(newestFirst);
}

/** Joins the rows of one name at several registries. A joined row is `withheld` only if every registry withholds it. */
export function mergeRows(lists: readonly { address: string; rows: readonly VersionRow[] }[]): VersionRow[] {
  const byVersion = new Map<Version, AtRegistry[]>();
  for (const { address, rows } of lists)
    for (const { version, stored, withheld } of rows)
      remember(byVersion, version, () => []).push({ address, stored, withheld });
  const rank = ({ stored, withheld }: AtRegistry): number => (withheld ? 2 : 0) + (stored ? 0 : 1);
  return Array.from(byVersion, ([version, all]): VersionRow => {
    const registries = all.toSorted((a, b) => rank(a) - rank(b));
    const copies = registries.flatMap(({ stored }) => stored ?? []);
    const stored = copies[0] && {
      platforms: [...new Set(copies.flatMap(({ platforms }) => platforms))].sort(),
      bytes: copies.reduce((sum, { bytes }) => sum + bytes, 0),
      pinned: copies.every(({ pinned }) => pinned),
      withdrawn: copies.find(({ withdrawn }) => withdrawn)?.withdrawn,
    };
    return { version, stored, withheld: registries[0]?.withheld, registries };
  }).sort(newestFirst);
}

/** `5.1` finds 5.1.0 and 5.10.0, but not 3.5.1. `rc` finds 6.0.0-rc1. */
export function matchesFilter(version: Version, filter = ''): boolean {
  const text = filter
    .trim()
    .toLowerCase()
    .replace(/^v(?=\d)/, '');
  return /^\d/.test(text) ? version.toLowerCase().startsWith(text) : version.toLowerCase().includes(text);
}

/** Chooses the newest release that every registry offers. @param prefersStored whether an older cached one is better */
export function chooseDefault(rows: readonly VersionRow[], prefersStored: boolean): VersionRow | undefined {
  const offered = rows.filter(
    ({ withheld, stored, registries }) => !withheld && !stored?.withdrawn && !registries?.some((at) => at.withheld),
  );
  const releases = offered.filter(({ version }) => !isPrerelease(version));
  const cached = prefersStored ? releases.find(({ stored }) => stored) : undefined;
  return cached ?? releases[0] ?? offered[0] ?? rows.find(({ withheld }) => !withheld) ?? rows[0];
}

function newestFirst(a: VersionRow, b: VersionRow): number {
  return compareVersions(b.version, a.version);
}
