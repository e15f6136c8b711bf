/** Reads the releases of a repository. @see https://docs.github.com/en/rest/releases/releases */
import * as z from 'zod';
import type { Tool } from '../../address/tool.ts';
import { listOf } from '../../upstream/json.ts';
import { conditionsFor, type VersionList, validatorOf } from '../../upstream/version-list.ts';
import { FILE_NAME, platformOf } from './file-names.ts';
import type { GitHub } from './github.ts';
import type { ListedRelease, Release } from './release.ts';

const PAGE_SIZE = 100;
/** GitHub lists no more than 1,000 releases. */
const MAX_PAGES = 10;
/** How often the pages after the first are read again. New releases are on the first. */
const READ_ALL_EVERY_MS = 86_400_000;
const NOT_MODIFIED = 304;

export interface ReleaseList extends VersionList {
  readonly versions: readonly ListedRelease[];
  /** When all pages were last read, in milliseconds since the epoch. */
  readonly completeAt?: number;
}

const time = z.iso.datetime({ offset: true }).transform(Date.parse);
const asset = z.object({
  name: z.string().regex(FILE_NAME),
  state: z.literal('uploaded').optional(),
  id: z.number().int().optional(),
  size: z.number().int().positive().optional(), // another Larder has no sizes in its lists
  digest: z.string().nullish(),
  created_at: time.optional(),
});
/** A draft, which only a token shows, does not fit. */
const published = z.object({
  tag_name: z.string(),
  draft: z.literal(false),
  prerelease: z.boolean(),
  published_at: time,
  assets: listOf(asset),
});
type Published = z.infer<typeof published>;

/** Reads the answer about one tag. Returns undefined for anything but a published release. */
export function parseRelease(json: unknown, isPrivate: boolean): Release | undefined {
  const { data } = published.safeParse(json);
  if (!data) return undefined;
  const files = data.assets.flatMap(({ name, id, size, digest }) => {
    const [, sha256] = /^sha256:([0-9a-f]{64})$/.exec(digest ?? '') ?? [];
    return size ? { name, size, id, sha256 } : [];
  });
  return { tag: data.tag_name, publishedAt: dateOf(data), isPrerelease: data.prerelease, isPrivate, files };
}

/** Lists the releases that have a version and files. Usually that takes one conditional request. */
export async function fetchReleases(
  github: GitHub,
  tool: Tool,
  earlier: ReleaseList | undefined,
): Promise<ReleaseList> {
  const urlOf = (page: number) =>
    new URL(`${github.apiUrl}/repos/${tool.path}/releases?per_page=${PAGE_SIZE}&page=${page}`);
  const read = ({ text }: { text: string }): ListedRelease[] => parsePage(github, tool, text);
  // The pages of another Larder cost nothing, and its rules may change any of them.
  const isRecent = !github.isLarder && Math.abs(Date.now() - (earlier?.completeAt ?? 0)) < READ_ALL_EVERY_MS;
  const known = isRecent ? earlier : undefined;
  const first = await github.call(urlOf(1), conditionsFor(urlOf(1), known));
  if (known && first.statusCode === NOT_MODIFIED) return known;

  const newest = read(first);
  const validator = validatorOf(urlOf(1), first.headers);
  const [, last = '1'] = /[?&]page=(\d+)[^>]*>; *rel="last"/.exec(`${first.headers['link']}`) ?? [];
  const pages = Math.min(Number(last), github.isLarder ? 2 * MAX_PAGES : MAX_PAGES);
  const overlap = known?.versions.findIndex(({ published }) => published === newest.at(-1)?.published) ?? -1;
  if (known && pages > 1 && overlap >= 0)
    return { ...known, versions: distinct([...newest, ...known.versions.slice(overlap)]), validator };

  const others = Array.from({ length: Math.max(0, pages - 1) }, (_, index) => github.call(urlOf(index + 2)).then(read));
  const versions = distinct([...newest, ...(await Promise.all(others)).flat()]);
  return { versions, warnings: [], validator, completeAt: Date.now() };
}

/** @throws UPSTREAM_INVALID */
function parsePage(github: GitHub, tool: Tool, text: string): ListedRelease[] {
  let releases: Published[];
  try {
    releases = listOf(published).parse(JSON.parse(text));
  } catch {
    throw github.client.invalid(
      github.api,
      `${new URL(github.apiUrl).host} did not answer with releases of ${tool.path}`,
    );
  }
  return releases.flatMap((release) => {
    const version = tool.versionOf(release.tag_name);
    const fileNames = release.assets.map(({ name }) => name);
    if (!version || fileNames.length === 0) return [];
    const platforms = [...new Set(fileNames.flatMap((name) => platformOf(name) ?? []))];
    const { tag_name: tag, prerelease: isPrerelease } = release;
    return { version, published: tag, protocols: [], platforms, fileNames, isPrerelease, publishedAt: dateOf(release) };
  });
}

/** Keeps one release for each version: that with `v` in its tag, which is also asked for first. */
function distinct(releases: readonly ListedRelease[]): ListedRelease[] {
  const byVersion = new Map<string, ListedRelease>();
  for (const release of releases) {
    const known = byVersion.get(release.version);
    const isBetter = release.published === `v${release.version}` && known?.published !== release.published;
    if (!known || isBetter) byVersion.set(release.version, release);
  }
  return [...byVersion.values()];
}

/** A file that is put into an old release makes it new, or a cooldown would not hold that file back. */
function dateOf({ published_at, assets }: Published): string {
  return new Date(Math.max(published_at, ...assets.map(({ created_at = 0 }) => created_at))).toISOString();
}
