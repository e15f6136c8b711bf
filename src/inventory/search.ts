import * as z from 'zod';
import { compareVersions } from '../address/version.ts';
import { groupBy } from '../common/remember.ts';
import { pagedSchema, pageOf, pagingSchema } from '../paging.ts';
import { type Infer, kind, time } from '../schemas.ts';
import { isPublicRegistry } from '../terraform/sources.ts';
import type { InventoryEntry } from './inventory.ts';
import { nameOf } from './name-key.ts';
import { withheldSchema } from './version-rows.ts';

/** One search result: an address, with the totals of its stored versions. */
const foundSchema = z.object({
  kind,
  address: z.string(),
  newest: z.string().optional().describe('The newest stored version; a repository has none'),
  versions: z.number(),
  bytes: z.number(),
  usedAt: time.optional().describe('Missing only with catalog=true, for an own module that is not cached'),
  description: z.string().optional().describe("With descriptions=true: the first paragraph of a module's README"),
  alsoAt: z.array(z.string()).optional().describe('With merge=true: the addresses of this name at other registries'),
  isOwn: z.boolean().optional().describe("With catalog=true: whether it is one of the company's own"),
  downloads: z.number().optional().describe('With catalog=true: the counted downloads of all its versions'),
  latest: z
    .object({ version: z.string(), withheld: withheldSchema })
    .optional()
    .describe(
      'With catalog=true: the newest tagged release of an own module, or else the newest cached release. It is blocked only if all are',
    ),
  updatedAt: time.optional().describe('With catalog=true: when that release was tagged or cached'),
});
export type Found = Infer<typeof foundSchema>;

export const searchResultSchema = pagedSchema(foundSchema).extend({
  undescribed: z
    .number()
    .optional()
    .describe(
      'With descriptions=true: how many modules were searched by name only, because their README is not read yet',
    ),
  warnings: z.array(z.string()).optional().describe('With catalog=true: why own modules may be missing'),
});
export type SearchResult = Infer<typeof searchResultSchema>;

export const searchQuerySchema = pagingSchema.extend({
  query: z.string().max(300).default('').describe('Words that an address has to contain'),
  kind: kind.optional(),
  sort: z
    .enum(['name', 'kind', 'versions', 'bytes', 'usedAt', 'downloads', 'updatedAt'])
    .optional()
    .describe('By default, names that equal one of the words come first, and matches in descriptions last'),
  order: z.enum(['ascending', 'descending']).default('ascending'),
  descriptions: z.stringbool().optional().describe('Whether the words may also be in the description of a module'),
  merge: z.stringbool().optional().describe('Whether a name that several registries have is one result'),
  catalog: z
    .stringbool()
    .optional()
    .describe(
      'Adds own modules that are tagged but not cached, joins the two public registries, and counts downloads. The parameter own, and sorting by downloads or updatedAt, imply it',
    ),
  own: z.stringbool().optional().describe("Whether to list only the company's own"),
});
export type SearchQuery = Infer<typeof searchQuerySchema>;

/** Searches the addresses and the descriptions of what a client may see. */
export function search(visible: readonly Found[], query: SearchQuery): SearchResult {
  const words = query.query.toLowerCase().match(/\S+/g) ?? [];
  const matches = ({ kind, address, alsoAt = [], description = '', isOwn = false }: Found): boolean =>
    (query.kind ?? kind) === kind &&
    (isOwn || !query.own) &&
    words.every(
      (word) =>
        [address, ...alsoAt].some((each) => isInAddress(word, each)) || description.toLowerCase().includes(word),
    );
  const matching = visible.filter(matches);
  const found = query.merge && !wantsCatalog(query) ? mergeNames(matching) : matching;

  const ranked = found.map((item) => ({ item, name: nameOf(item.address), rank: rankOf(item, query.sort, words) }));
  const sign = query.order === 'descending' ? -1 : 1;
  ranked.sort(
    (a, b) =>
      sign * compare(a.rank, b.rank) ||
      compare(b.item.downloads ?? 0, a.item.downloads ?? 0) ||
      compare(a.name, b.name) ||
      compare(a.item.address, b.item.address),
  );
  return pageOf(
    ranked.map(({ item }) => item),
    query,
  );
}

export function wantsCatalog({ catalog, own, sort }: SearchQuery): boolean {
  return Boolean(catalog || own) || sort === 'downloads' || sort === 'updatedAt';
}

/** Only words with a dot or a colon are looked for in the hostname, or "terraform" would match all of registry.terraform.io. */
function isInAddress(word: string, address: string): boolean {
  return (/[.:]/.test(word) ? address.toLowerCase() : nameOf(address)).includes(word);
}

/** Keeps one result for each name of a provider or a module. */
function mergeNames(all: readonly Found[]): Found[] {
  const keyOf = ({ kind, address }: Found): string =>
    `${kind} ${kind === 'provider' || kind === 'module' ? nameOf(address) : address}`;
  return [...groupBy(all, keyOf).values()].flatMap((items) => {
    const [first, ...others] = items.sort(byPreference);
    return first && others.length > 0 ? [{ ...first, alsoAt: others.map(({ address }) => address) }] : items;
  });
}

/** A private registry comes first, so that a public namesake never stands for it. Then the newest version counts. */
function byPreference(a: Found, b: Found): number {
  const publicity = ({ address }: Found): number => Number(isPublicRegistry(address.split('/')[0]));
  return (
    publicity(a) - publicity(b) ||
    compareVersions(b.newest ?? '0.0.0', a.newest ?? '0.0.0') ||
    b.versions - a.versions ||
    compare(a.address, b.address)
  );
}

/** Adds up the versions of each address. @param entries with the oldest version first */
export function sumUp(entries: readonly InventoryEntry[]): Found[] {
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
      usedAt: compare(usedAt, known.usedAt ?? '') > 0 ? usedAt : known.usedAt,
    });
  }
  return [...found.values()];
}

function rankOf(item: Found, sort: SearchQuery['sort'], words: readonly string[]): string | number {
  const name = nameOf(item.address);
  if (sort) return sort === 'name' ? name : (item[sort] ?? '');
  if (words.includes(name) || words.includes(name.split('/')[1] ?? '')) return 0;
  return words.every((word) => isInAddress(word, item.address)) ? 1 : 2;
}

function compare(a: string | number, b: string | number): number {
  return Number(a > b) - Number(a < b);
}
