import * as z from 'zod';
import type { Subject } from '../address/pattern.ts';
import { type Paged, pageOf, pagingSchema } from '../paging.ts';
import { type Infer, kind, time } from '../schemas.ts';
import type { InventoryEntry } from './inventory.ts';

/** A result of a search: the sum of what is stored of one address. */
export const foundSchema = z.object({
  kind,
  address: z.string(),
  newest: z.string().optional().describe('The newest stored version; a repository has none'),
  versions: z.number(),
  bytes: z.number(),
  usedAt: time,
});
export type Found = Infer<typeof foundSchema>;

export const searchQuerySchema = pagingSchema.extend({
  query: z.string().max(300).default('').describe('Words that an address has to contain'),
  kind: kind.optional(),
  sort: z
    .enum(['name', 'kind', 'versions', 'bytes', 'usedAt'])
    .optional()
    .describe('By default, names that equal one of the words come first'),
  order: z.enum(['ascending', 'descending']).default('ascending'),
});
export type SearchQuery = Infer<typeof searchQuerySchema>;

/** Searches the addresses of what is stored. @param inventory with the oldest version first */
export function search(
  inventory: readonly InventoryEntry[],
  isVisible: (subject: Subject) => boolean,
  query: SearchQuery,
): Paged<Found> {
  const words = query.query.toLowerCase().match(/\S+/g) ?? [];
  const matches = ({ kind, address }: Subject): boolean => {
    // Only words with a dot or a colon are looked for in the hostname, or "terraform" would match all of registry.terraform.io.
    const contains = (word: string): boolean =>
      (/[.:]/.test(word) ? address.toLowerCase() : nameOf(address)).includes(word);
    return (query.kind ?? kind) === kind && words.every(contains);
  };
  const found = sumUp(inventory).filter((subject) => matches(subject) && isVisible(subject));

  const ranked = found.map((item) => ({ item, name: nameOf(item.address), rank: rankOf(item, query.sort, words) }));
  const sign = query.order === 'descending' ? -1 : 1;
  ranked.sort(
    (a, b) => sign * compare(a.rank, b.rank) || compare(a.name, b.name) || compare(a.item.address, b.item.address),
  );
  return pageOf(
    ranked.map(({ item }) => item),
    query,
  );
}

function sumUp(entries: readonly InventoryEntry[]): Found[] {
  const found = new Map<string, Found>();
  for (const { kind, address, version, bytes, usedAt } of entries) {
    const key = `${kind} ${address}`;
    const known = found.get(key) ?? { versions: 0, bytes: 0, usedAt };
    found.set(key, {
      kind,
      address,
      newest: version || undefined,
      versions: known.versions + (version ? 1 : 0),
      bytes: known.bytes + bytes,
      usedAt: compare(usedAt, known.usedAt) > 0 ? usedAt : known.usedAt,
    });
  }
  return [...found.values()];
}

function rankOf(item: Found, sort: SearchQuery['sort'], words: readonly string[]): string | number {
  const name = nameOf(item.address);
  if (sort) return sort === 'name' ? name : item[sort];
  return words.includes(name) || words.includes(name.split('/')[1] ?? '') ? 0 : 1;
}

/** Returns an address without its hostname, in lower case. */
function nameOf(address: string): string {
  return address.slice(address.indexOf('/') + 1).toLowerCase();
}

function compare(a: string | number, b: string | number): number {
  return Number(a > b) - Number(a < b);
}
