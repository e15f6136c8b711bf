import { hash } from 'node:crypto';
import { TOOL_HOST, type Tool, type ToolChecks } from '../../address/tool.ts';
import { compareVersions, type Version } from '../../address/version.ts';
import type { Incoming } from '../../cache/artifact.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import { TIMING } from '../../common/timing.ts';
import type { Origin } from '../../mirror/origin.ts';
import type { ListedVersion, VersionList } from '../../upstream/registry/version-list.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { selectDocuments } from './checksums.ts';
import type { GitHub } from './github.ts';
import { movesOf, movesSchema } from './moves.ts';
import type { Release, ReleaseFile } from './release.ts';
import { fetchReleases, parseRelease, type ReleaseList } from './release-list.ts';

/** How long GitHub's response about whether a repository is public is cached. */
const VISIBILITY_MS = 60_000;

/** Fetches the releases and files of one tool from GitHub. */
export class ToolAtGitHub implements Origin {
  /** The dates are part of the list, so `MirroredTool` reads them from its cache. */
  readonly dates = undefined;
  /** The new addresses of the repository that this object has seen in GitHub's responses. */
  readonly movedTo = new Set<string>();

  /** @param isPrivate whether the settings mark the tool as private */
  constructor(
    private readonly github: GitHub,
    private readonly tool: Tool,
    readonly isPrivate: boolean,
    private readonly timing = TIMING,
    readonly isFirstPageOnly = false,
  ) {}

  /** Returns an origin that lists only the first page; undefined for another Larder, which has no rate limit. */
  forFirstPage(): ToolAtGitHub | undefined {
    if (this.github.isLarder || this.isFirstPageOnly) return undefined;
    return new ToolAtGitHub(this.github, this.tool, this.isPrivate, this.timing, true);
  }

  get upstream(): Upstream {
    return this.github.api;
  }

  get listHost(): URL {
    return new URL(this.github.apiUrl);
  }

  get releaseHosts(): readonly URL[] {
    return [this.listHost, this.fileHost];
  }

  get fileHost(): URL {
    return this.isPrivate ? this.listHost : new URL(this.github.filesUrl);
  }

  async versions(earlier: VersionList | undefined): Promise<ReleaseList> {
    const { github, tool, timing, isFirstPageOnly } = this;
    const options = { patienceMs: 2 * timing.slowMs, isFirstPageOnly };
    return this.followMoves(() =>
      fetchReleases(github, tool, earlier as ReleaseList | undefined, options).catch((error) => this.rethrow(error)),
    );
  }

  /**
   * Returns the versions that their publisher has withdrawn.
   * @param unlisted the stored releases that the list lacks
   * @param list undefined when there is no such repository
   */
  async selectWithdrawn(unlisted: readonly ListedVersion[], list: ReleaseList | undefined): Promise<Version[]> {
    const { isLarder } = this.github;
    // GitHub returns 404 both for a deleted repository and for a private one that the token can no longer read.
    if (!list && this.isPrivate && !isLarder) return [];
    const oldest = list?.isCut && !isLarder ? list.versions.at(-1)?.version : undefined;
    const missing = unlisted.filter(({ version }) => !oldest || compareVersions(version, oldest) > 0);
    // A missing release may be on a later page. Another Larder also omits releases when sealed, or by its own rules.
    const isCertain = !isLarder && !list?.hasMorePages;
    const verdicts = await Promise.all(missing.map(({ published }) => isCertain || this.isWithdrawn(published)));
    return missing.filter((_, index) => verdicts[index]).map(({ version }) => version);
  }

  /**
   * Returns a release with the content of its checksum files and their signatures. Each `sha256` is GitHub's digest.
   * @throws NOT_FOUND, INTEGRITY
   */
  async release(tag: string, checks: ToolChecks): Promise<Release> {
    const release = await this.followMoves(() => this.readTagged(tag));
    const documents = new Set(selectDocuments(release.files, checks));
    const reading = release.files.map((file) => (documents.has(file) ? this.withContent(release.tag, file) : file));
    return { ...release, files: await Promise.all(reading) };
  }

  /** Returns the tag of the release that GitHub calls the latest. @throws NOT_FOUND */
  async findLatestTag(): Promise<string> {
    const { github, tool } = this;
    await this.checkVisibility();
    const url = new URL(`${github.apiUrl}/repos/${tool.path}/releases/latest`);
    const release = parseRelease(tool, (await github.call(url)).json, this.isPrivate);
    if (release) return release.tag;
    throw github.client.invalid(this.upstream, `${url.host} did not answer with a release of ${tool.path}`);
  }

  openFile(tag: string, file: ReleaseFile, offset: number, signal: AbortSignal): Promise<Incoming> {
    const { client, files } = this.github;
    return this.askForFile(tag, file, (url, sendsToken) => client.open(files, url, offset, signal, sendsToken));
  }

  /** @throws NOT_FOUND */
  private async readTagged(tag: string): Promise<Release> {
    const { github, tool } = this;
    const url = new URL(`${github.apiUrl}/repos/${tool.path}/releases/tags/${encodeURIComponent(tag)}`);
    const { json } = await github.call(url);
    if (json?.['draft'] === true) throw new LarderError('NOT_FOUND', `${tool} has not published ${tag}`);
    const release = parseRelease(tool, json, this.isPrivate);
    if (release && tool.versionOf(release.tag) === tool.versionOf(tag)) return release;
    throw github.client.invalid(this.upstream, `${url.host} did not answer with the release ${tag} of ${tool.path}`);
  }

  /** Requests a release that is missing from a list, to find out whether it has been withdrawn. */
  private isWithdrawn(tag: string): Promise<boolean> {
    return this.readTagged(tag).then(
      ({ isWithdrawn }) => isWithdrawn === true,
      (error) => hasCode(error, 'NOT_FOUND'),
    );
  }

  /** Sends a request about the repository, and adds any new address in the response to `movedTo`. */
  private async followMoves<T extends ReleaseList | Release>(question: () => Promise<T>): Promise<T> {
    await this.checkVisibility();
    const answer = await question().catch(async (error) => {
      // The refusal may be for the new name, and then it also applies to what this mirror has stored.
      if (hasCode(error, 'BLOCKED', 'NOT_ALLOWED')) await this.readMovesAtLarder().catch(() => {});
      throw error;
    });
    await this.readMovesAtLarder();
    for (const address of answer.movedTo ?? []) this.movedTo.add(address);
    return answer;
  }

  /** Reads the repository's new addresses from another Larder. Unlike GitHub's, its URLs keep the requested name. */
  private async readMovesAtLarder(): Promise<void> {
    const { github, tool } = this;
    if (!github.isLarder) return;
    const { json } = await github.client.getJson(github.api, new URL(`${github.apiUrl}/repos/${tool.path}`));
    for (const address of movesSchema.safeParse(json['moved_to']).data ?? []) this.movedTo.add(address);
  }

  private async withContent(tag: string, file: ReleaseFile): Promise<ReleaseFile> {
    const { client, files } = this.github;
    const reading = this.askForFile(tag, file, (url, sendsToken) => client.getFile(files, url, sendsToken));
    // The release lists this file, so a 404 must not be mistaken for missing checksums or a missing release.
    const bytes = await reading.catch((error) => {
      throw hasCode(error, 'NOT_FOUND') ? client.invalid(files, error.message) : error;
    });
    if (bytes.length === file.size && (!file.sha256 || file.sha256 === hash('sha256', bytes)))
      return { ...file, content: bytes.toString('base64') };
    throw new LarderError(
      'INTEGRITY',
      `${file.name} of ${this.tool} ${tag} is not the file that the release describes`,
    );
  }

  /** Only the API has the files of a private repository. It redirects to another host, which does not get the token. */
  private askForFile<T>(
    tag: string,
    { name, id }: ReleaseFile,
    send: (url: URL, sendsToken: boolean) => Promise<T>,
  ): Promise<T> {
    const { github, tool } = this;
    if (this.isPrivate && !github.isLarder && id !== undefined)
      return send(new URL(`${github.apiUrl}/repos/${tool.path}/releases/assets/${id}`), true);
    const path = `${tool.path}/releases/download/${encodeURIComponent(tag)}/${encodeURIComponent(name)}`;
    return send(new URL(`${github.filesUrl}/${path}`), github.isLarder);
  }

  /**
   * Refuses a private repository unless the settings mark it as private. With a pattern such as `acme/*`, the token
   * would otherwise expose it to all clients. Also records the repository's current name.
   * @throws NOT_FOUND, the same as for a repository that does not exist
   */
  private async checkVisibility(): Promise<void> {
    const { github, tool } = this;
    if (this.isPrivate || !github.credential) return;
    const url = new URL(`${github.apiUrl}/repos/${tool.path}`);
    const { json } = await github.client.getJson(github.api, url, VISIBILITY_MS).catch((error) => this.rethrow(error));
    if (json['private'] === true) throw this.noRepository();
    if (json['private'] !== false)
      throw github.client.invalid(this.upstream, `${url.host} does not say whether ${tool.path} is private`);
    for (const address of movesOf(tool, json['full_name'])) this.movedTo.add(address);
  }

  /** Replaces GitHub's 404 with a more helpful error. The 404 of another Larder already gives the reason. */
  private rethrow(error: unknown): never {
    throw hasCode(error, 'NOT_FOUND') && !this.github.isLarder ? this.noRepository() : error;
  }

  private noRepository(): LarderError {
    const { path } = this.tool;
    if (this.isPrivate) {
      const hint = 'check its name, and that the credential for GitHub may read its contents';
      return new LarderError('NOT_FOUND', `${TOOL_HOST} does not show the repository ${path}`, { hint });
    }
    const hint = 'a private one needs private: true in tools.releases, and github.token or github.app';
    return new LarderError('NOT_FOUND', `${TOOL_HOST} has no public repository ${path}`, { hint });
  }
}
