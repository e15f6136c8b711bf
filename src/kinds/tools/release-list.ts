/** Reads the releases of a repository. @see https://docs.github.com/en/rest/releases/releases */
import * as z from 'zod';
import type { Tool } from '../../address/tool.ts';
import { unlessLate } from '../../common/async.ts';
import { hasCode } from '../../common/errors.ts';
import { listOf } from '../../upstream/json.ts';
import { conditionsFor, type VersionList, validatorOf } from '../../upstream/registry/version-list.ts';
import { FILE_NAME, platformOf } from './file-names.ts';
import type { GitHub } from './github.ts';
import { movesOf } from './moves.ts';
import type { ListedRelease, Release } from './release.ts';

const LARGE_PAGE = 100;
/** For repositories whose releases have so many files that GitHub takes too long for a large page. */
const SMALL_PAGE = 25;
/** GitHub lists no more than this. */
const MAX_RELEASES = 1_000;
/** How often the pages after the first are read again. New releases are on the first. */
const READ_ALL_EVERY_MS = 86_400_000;
const NOT_MODIFIED = 304;

export interface ReleaseList extends VersionList {
  readonly versions: readonly ListedRelease[];
  /** When all pages were last read, in milliseconds since the epoch. */
  readonly completeAt?: number;
  readonly pageSize?: number;
  /** Whether there may be older releases than GitHub lists. */
  readonly isCut?: boolean;
  /** Set if only the first page was requested, and GitHub has more. */
  readonly hasMorePages?: true;
  readonly movedTo?: readonly string[];
}

type FirstPage = Awaited<ReturnType<GitHub['call']>> & { readonly pageSize: number };

const time = z.iso.datetime({ offset: true }).transform(Date.parse);
const asset = z.object({
  name: z.string().regex(FILE_NAME),
  state: z.literal('uploaded').optional(),
  id: z.number().int().optional(),
  size: z.number().int().positive().optional(), // another Larder has no sizes in its lists
  digest: z.string().nullish(),
  created_at: time.optional(),
  url: z.string().optional(),
});
/** Drafts, which GitHub lists only for requests with a token, do not match this schema. */
const published = z.object({
  url: z.string().optional(),
  tag_name: z.string(),
  draft: z.literal(false),
  prerelease: z.boolean(),
  published_at: time,
  assets: listOf(asset),
  withdrawn: z.literal(true).optional(), // only from another Larder
});
type Published = z.infer<typeof published>;

/** Parses the response for one tag. Returns undefined for anything but a published release. */
export function parseRelease(tool: Tool, json: unknown, isPrivate: boolean): Release | undefined {
  const { data } = published.safeParse(json);
  if (!data) return undefined;
  const files = data.assets.flatMap(({ name, id, size, digest }) => {
    const [, sha256] = /^sha256:([0-9a-f]{64})$/.exec(digest ?? '') ?? [];
    return size ? { name, size, id, sha256 } : [];
  });
  const { tag_name: tag, prerelease: isPrerelease, withdrawn: isWithdrawn } = data;
  return { tag, publishedAt: dateOf(data), isPrerelease, isPrivate, files, movedTo: movesIn(tool, data), isWithdrawn };
}

/**
 * Lists the releases that have a version and files. Usually that takes one conditional request.
 * @param patienceMs how long the first large page may take before a smaller one is requested too
 */
export async function fetchReleases(
  github: GitHub,
  tool: Tool,
  earlier: ReleaseList | undefined,
  { patienceMs, isFirstPageOnly }: { patienceMs: number; isFirstPageOnly: boolean },
): Promise<ReleaseList> {
  const isRecent = earlier?.pageSize && Math.abs(Date.now() - (earlier.completeAt ?? 0)) < READ_ALL_EVERY_MS;
  // Read all pages of another Larder every time: it has no rate limit, and its rules may change any page.
  const known = isRecent && !github.isLarder ? earlier : undefined;
  const ask = async (pageSize: number): Promise<FirstPage> => {
    const url = pageUrl(github, tool, pageSize, 1);
    return { ...(await github.call(url, conditionsFor(url, known))), pageSize };
  };
  const read = (first: FirstPage) => readPages(github, tool, first, known, isFirstPageOnly);
  if (github.isLarder) return read(await ask(LARGE_PAGE));
  if (known?.pageSize === SMALL_PAGE) return read(await ask(SMALL_PAGE));

  const large = ask(LARGE_PAGE);
  let small: Promise<FirstPage> | undefined;
  try {
    // Small pages take four times as many requests, so without a token they are used only after a large one fails.
    const prompt = await (github.isRationed ? large : unlessLate(patienceMs, large));
    if (prompt) return await read(prompt);
    small = ask(SMALL_PAGE);
    return await read(await Promise.any([large, small]).catch(() => large));
  } catch (error) {
    if (!isTooSlow(error)) throw error;
  }
  return read(await (small ?? ask(SMALL_PAGE)));
}

/** GitHub ends a request after ten seconds with 502 or 504. */
function isTooSlow(error: unknown): boolean {
  if (!hasCode(error, 'UPSTREAM_UNREACHABLE') || error.retryAfter) return false;
  return error.connection?.isTimeout === true || error.answer?.status === 502 || error.answer?.status === 504;
}

/** @param known a recent list, from which the releases after the first page are reused */
async function readPages(
  github: GitHub,
  tool: Tool,
  first: FirstPage,
  known: ReleaseList | undefined,
  isFirstPageOnly: boolean,
): Promise<ReleaseList> {
  const { pageSize } = first;
  const urlOf = (page: number): URL => pageUrl(github, tool, pageSize, page);
  if (known && first.statusCode === NOT_MODIFIED) return known;

  const firstPage = parsePage(github, tool, first.text);
  const newest = selectListed(tool, firstPage);
  const movedTo = firstPage[0] ? movesIn(tool, firstPage[0]) : [];
  const facts = { validator: validatorOf(urlOf(1), first.headers), pageSize, movedTo };
  const [, last = '1'] = /[?&]page=(\d{1,9})[^>]{0,1000}>; *rel="last"/.exec(`${first.headers['link']}`) ?? [];
  const maxPages = ((github.isLarder ? 2 : 1) * MAX_RELEASES) / pageSize;
  const pages = Math.min(Number(last), maxPages);
  const whole = { ...facts, warnings: [], completeAt: Date.now() };
  if (isFirstPageOnly && pages > 1) return { ...whole, versions: distinct(newest), isCut: true, hasMorePages: true };
  const overlap = known?.versions.findIndex(({ published }) => published === newest.at(-1)?.published) ?? -1;
  if (known && pages > 1 && overlap >= 0)
    return { ...known, ...facts, versions: distinct([...newest, ...known.versions.slice(overlap)]) };

  const others = Array.from({ length: Math.max(0, pages - 1) }, async (_, index) =>
    selectListed(tool, parsePage(github, tool, (await github.call(urlOf(index + 2))).text)),
  );
  const versions = distinct([...newest, ...(await Promise.all(others)).flat()]);
  return { ...whole, versions, isCut: pages === maxPages };
}

function pageUrl(github: GitHub, tool: Tool, pageSize: number, page: number): URL {
  return new URL(`${github.apiUrl}/repos/${tool.path}/releases?per_page=${pageSize}&page=${page}`);
}

/** The URLs in a release have the repository's current name, even if the request used an old name. */
function movesIn(tool: Tool, { url, assets }: Published): string[] {
  const [, fullName] = /\/repos\/([^/]+\/[^/]+)\/releases\//.exec(url ?? assets[0]?.url ?? '') ?? [];
  return movesOf(tool, fullName);
}

/** @throws UPSTREAM_INVALID */
function parsePage(github: GitHub, tool: Tool, text: string): Published[] {
  try {
    return listOf(published).parse(JSON.parse(text));
  } catch {
    throw github.client.invalid(
      github.api,
      `${new URL(github.apiUrl).host} did not answer with releases of ${tool.path}`,
    );
  }
}

function selectListed(tool: Tool, releases: readonly Published[]): ListedRelease[] {
  return releases.flatMap((release) => {
    const version = tool.versionOf(release.tag_name);
    const fileNames = release.assets.map(({ name }) => name);
    if (!version || fileNames.length === 0) return [];
    const platforms = [...new Set(fileNames.flatMap((name) => platformOf(name) ?? []))];
    const { tag_name: tag, prerelease: isPrerelease } = release;
    return { version, published: tag, protocols: [], platforms, fileNames, isPrerelease, publishedAt: dateOf(release) };
  });
}

/** Keeps one release for each version. Prefers the tag with a `v`, which `askForRelease` also tries first. */
function distinct(releases: readonly ListedRelease[]): ListedRelease[] {
  const byVersion = new Map<string, ListedRelease>();
  for (const release of releases) {
    const known = byVersion.get(release.version);
    const isBetter = release.published === `v${release.version}` && known?.published !== release.published;
    if (!known || isBetter) byVersion.set(release.version, release);
  }
  return [...byVersion.values()];
}

/** Returns the date of the release or of its newest file, so that a cooldown also applies to files added later. */
function dateOf({ published_at, assets }: Published): string {
  return new Date(Math.max(published_at, ...assets.map(({ created_at = 0 }) => created_at))).toISOString();
}
