import * as z from 'zod';
import { parsePlatform } from '../address/address.ts';
import { platformOf } from '../address/format.ts';
import { Pattern, parsePatterns } from '../address/pattern.ts';
import { LarderError } from '../common/errors.ts';
import { type Infer, patterns } from '../schemas.ts';
import { duration } from '../settings/units.ts';
import type { Content } from '../storage/layout.ts';
import { listStoredFiles, removeStored, type StoredFile, type StoredFiles } from '../storage/stored-files.ts';
import type { Store } from './inventory.ts';

export const purgeRequestSchema = z.strictObject({
  patterns,
  platform: z.string().transform(parsePlatform).optional().describe('Only the archives of this platform'),
  unused: duration.optional().describe('Only what nobody has used for so long, such as 90d'),
  pinned: z.boolean().optional().describe('Also what is pinned; by default, unless platform or unused is given'),
  rebind: z
    .boolean()
    .optional()
    .describe('Also let versions of own modules take the commits that their tags have now; removes no provider'),
  dryRun: z.boolean().optional().describe('Remove nothing'),
});
type PurgeRequest = Infer<typeof purgeRequestSchema>;

export const purgedSchema = z.object({
  dryRun: z.boolean(),
  purged: z.array(z.string()).describe('The versions and repositories that lose a file or a record'),
  pinned: z.array(z.string()).describe('What stays because it is pinned'),
  own: z.array(z.string()).optional().describe('The own providers that stay, because this may be the only copy'),
  despitePins: z.array(z.string()).describe('What is removed although it is pinned'),
  files: z.array(z.string()),
  bytes: z.number(),
});
export type Purged = Infer<typeof purgedSchema>;

/**
 * Removes what the request selects. Without `platform` and `unused` it also removes the records of the versions, so that
 * one which its registry has published again can be fetched. Only `rebind` ends bindings. A package stays while another
 * version needs it. An own provider is removed only whole, and only by a pattern that spells out its namespace and name.
 * @throws INVALID_ADDRESS, INVALID_REQUEST, STORAGE
 */
export async function purge(
  { catalog, kinds: allKinds }: Store,
  pins: readonly string[],
  request: PurgeRequest,
): Promise<Purged> {
  const { patterns, platform, unused, rebind = false, dryRun = false } = request;
  const isWhole = platform === undefined && unused === undefined;
  if (rebind && !isWhole) throw new LarderError('INVALID_REQUEST', 'rebind cannot be combined with platform or unused');
  // A pattern for a module, such as acme/widget, can also match a provider.
  const kinds = allKinds.filter(({ layout }) => !rebind || layout.kind !== 'provider');
  const isNamed = parsePatterns(patterns);
  const isSpared = parsePatterns((request.pinned ?? isWhole) ? [] : pins);
  const namesOwn = parsePatterns(isWhole ? patterns.filter(namesOneProvider) : []);
  const isMeant = ({ contents, platform: built, usedAt }: StoredFile): boolean =>
    contents.length > 0 &&
    contents.every(isNamed) &&
    (platform === undefined || platformOf(built ?? '') === platformOf(platform)) &&
    (unused === undefined || usedAt <= Date.now() - unused);

  const bound = rebind ? (await Promise.all(kinds.map((kind) => kind.listBound()))).flat().filter(isNamed) : [];
  const unbound = bound.filter((version) => !isSpared(version));
  // Bindings go first, so that the listing has every package of a commit that is being given up.
  if (!dryRun) for (const each of kinds) await each.unbind(unbound.filter(({ kind }) => kind === each.layout.kind));

  catalog.expireAll(); // to see files that were copied in by hand, and the latest downloads at other replicas
  const meant = (await listStoredFiles(kinds)).filter(isMeant);
  const listNamed = async (kind: StoredFiles) =>
    (await kind.listRecords()).filter(kind.layout.isOnlyCopy ? namesOwn : isNamed);
  const named = isWhole ? (await Promise.all(kinds.map(listNamed))).flat() : [];
  const own = meant.filter(({ isOnlyCopy, contents }) => isOnlyCopy && !contents.every(namesOwn));
  const files = meant.filter((file) => !file.contents.some(isSpared) && !own.includes(file));
  const keepsFiles = new Set(meant.flatMap(({ contents }) => contents.filter(isSpared)).map(({ address }) => address));
  // A record without a version is about the whole address, so it stays with the last file.
  const records = named.filter((record) => !isSpared(record) && (record.version || !keepsFiles.has(record.address)));
  const purged = [...records, ...unbound, ...files.flatMap(({ contents }) => contents)];
  if (!dryRun) {
    await removeStored(catalog, files);
    // Records go last: if the purge is interrupted, only they tell which version the remaining packages belong to.
    await catalog.removeAll(records.map(({ path }) => path));
    catalog.announcePurge();
  }
  return {
    dryRun,
    purged: namesOf(purged),
    despitePins: namesOf(purged.filter(parsePatterns(pins))),
    pinned: namesOf([...named, ...bound, ...meant.flatMap(({ contents }) => contents)].filter(isSpared)),
    ...(own.length > 0 && { own: namesOf(own.flatMap(({ contents }) => contents)) }),
    files: files.map(({ path }) => path).sort(),
    bytes: files.reduce((sum, { size }) => sum + size, 0),
  };
}

/** A pattern for a whole namespace does not count, because it may be meant for the own modules of that namespace. */
function namesOneProvider(pattern: string): boolean {
  const [, namespace = '*', name = '*'] = new Pattern(pattern).parts;
  return !`${namespace}${name}`.includes('*');
}

function namesOf(contents: readonly Content[]): string[] {
  const names = new Set(contents.map(({ address, version }) => `${address} ${version}`.trimEnd()));
  return [...names].sort(new Intl.Collator('en', { numeric: true }).compare);
}
