import { type Request, type Response, Router } from 'express';
import { editionOf } from '../../address/cli.ts';
import type { Tool } from '../../address/tool.ts';
import { compareVersions } from '../../address/version.ts';
import { MISE_API } from '../../connect/mise.ts';
import type { Access } from '../../http/access.ts';
import { sendJson } from '../../http/send.ts';
import type { Mirrored } from '../../mirror/mirrored.ts';
import { API_HOST } from './github.ts';
import { downloadPath, type OpenTool, type ToolParams, toolIn, versionIn } from './params.ts';
import type { Release, ReleaseFile } from './release.ts';

const DEFAULT_PAGE_SIZE = 30;
const MAX_PAGE_SIZE = 100;

type WithTag = ToolParams & { tag: string };
/** Only the names of the files are required, because a list of releases has no sizes or digests. */
type Described = Pick<Release, 'tag' | 'publishedAt' | 'isPrerelease' | 'isWithdrawn'> & {
  readonly files: readonly (Partial<ReleaseFile> & { name: string })[];
};

/**
 * The part of GitHub's API that version managers and other Larders read.
 * @param filesAt where the URLs of files lead. mise writes them into `mise.lock`, which people commit, and replaces
 * those of GitHub by itself.
 * @see https://docs.github.com/en/rest/releases/releases
 */
export function releaseApi(open: OpenTool, access: Access, filesAt: 'mirror' | 'github'): Router {
  const router = Router({ mergeParams: true });
  const baseOf = (req: Request, tool: Tool): string =>
    `${access.origin(req)}${filesAt === 'mirror' ? `/tools/${API_HOST}` : MISE_API}/repos/${tool.path}`;

  const describe = (req: Request, tool: Tool, { tag, publishedAt, isPrerelease, isWithdrawn, files }: Described) => {
    const url = `${baseOf(req, tool)}/releases/tags/${tag}`;
    const assets = files.map(({ name, size, sha256 }) => {
      const download =
        filesAt === 'mirror'
          ? access.origin(req) + downloadPath(tool, tag, name)
          : `https://${tool}/releases/download/${tag}/${name}`;
      const digest = sha256 ? `sha256:${sha256}` : null;
      return { name, state: 'uploaded', size, digest, url: download, browser_download_url: download };
    });
    const dates = { created_at: publishedAt, published_at: publishedAt };
    const flags = { draft: false, prerelease: isPrerelease, withdrawn: isWithdrawn };
    return { url, assets_url: `${url}/assets`, tag_name: tag, name: tag, ...flags, ...dates, assets };
  };

  router.get<ToolParams>('/', async (req, res) => {
    const tool = toolIn(req.params);
    const mirrored = await open(res, tool);
    // Downstream mirrors apply their own rules to the new addresses, so report them even if this mirror refuses them.
    const movedTo = await mirrored.listMoves();
    sendJson(req, res, { name: tool.name, full_name: tool.path, private: mirrored.isPrivate, moved_to: movedTo });
  });

  router.get<ToolParams>('/releases', async (req, res) => {
    const tool = toolIn(req.params);
    const { value, stale } = await (await open(res, tool)).listReleases();
    const page = selectPage(req, res, `${baseOf(req, tool)}/releases`, value).map((listed) => {
      const files = listed.fileNames.map((name) => ({ name }));
      return describe(req, tool, { ...listed, tag: listed.published, files });
    });
    sendJson(req, res, page, stale);
  });

  router.get<ToolParams>('/releases/latest', async (req, res) => {
    const tool = toolIn(req.params);
    const mirrored = await open(res, tool);
    const { value, stale } = await mirrored.release((await mirrored.findLatest()).version);
    sendJson(req, res, describe(req, tool, value), stale);
  });

  const readTagged = async (req: Request<WithTag>, res: Response) => {
    const tool = toolIn(req.params);
    const { value, stale } = await (await open(res, tool)).release(versionIn(tool, req.params.tag));
    return { release: describe(req, tool, value), stale };
  };

  router.get<WithTag>('/releases/tags/:tag', async (req, res) => {
    const { release, stale } = await readTagged(req, res);
    sendJson(req, res, release, stale);
  });

  router.get<WithTag>('/releases/tags/:tag/assets', async (req, res) => {
    const { release, stale } = await readTagged(req, res);
    sendJson(req, res, selectPage(req, res, release.assets_url, release.assets), stale);
  });

  return router;
}

/** Serves the versions of a HashiCorp product as GitHub tags, which is where mise looks for them. */
export function productApi(open: (res: Response) => Promise<Pick<Mirrored, 'offer'>>): Router {
  const router = Router();
  // Releases need dates, which HashiCorp's list lacks. mise falls back to the tags when there is no release.
  router.get('/releases', (_req, res) => void res.json([]));
  // All versions are on one page, because mise reads no other.
  router.get('/tags', async (req, res) => {
    const { value, stale } = await (await open(res)).offer();
    const versions = value.versions.map(({ version }) => version).filter((version) => editionOf(version) === '');
    const tags = versions.sort((a, b) => compareVersions(b, a)).map((version) => ({ name: `v${version}` }));
    sendJson(req, res, tags, stale);
  });
  return router;
}

/** Returns the page that a request asks for, and links the next and the last one. tenv reads until a page is empty. */
function selectPage<T>({ query }: Request, res: Response, url: string, items: readonly T[]): T[] {
  const numberOf = (value: unknown): number | undefined =>
    /^[1-9]\d{0,5}$/.test(`${value}`) ? Number(value) : undefined;
  const size = Math.min(numberOf(query['per_page']) ?? DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE);
  const page = numberOf(query['page']) ?? 1;
  const last = Math.ceil(items.length / size);
  const urlOf = (number: number): string => `${url}?per_page=${size}&page=${number}`;
  if (page < last) res.links({ next: urlOf(page + 1), last: urlOf(last) });
  return items.slice((page - 1) * size, page * size);
}
