import { hash } from 'node:crypto';
import { TOOL_HOST, type Tool, type ToolChecks } from '../../address/tool.ts';
import type { Incoming } from '../../cache/artifact.ts';
import { hasCode, LarderError } from '../../errors.ts';
import type { Origin } from '../../mirror/origin.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { VersionList } from '../../upstream/version-list.ts';
import { selectDocuments } from './checksums.ts';
import type { GitHub } from './github.ts';
import type { Release, ReleaseFile } from './release.ts';
import { fetchReleases, parseRelease, type ReleaseList } from './release-list.ts';

/** How old the answer may be that a repository is public. */
const VISIBILITY_MS = 60_000;

/** A tool at GitHub. */
export class ToolAtGitHub implements Origin {
  /** The dates are part of the list, so `MirroredTool` reads them from its cache. */
  readonly dates = undefined;

  /** @param isPrivate whether the settings say so */
  constructor(
    private readonly github: GitHub,
    private readonly tool: Tool,
    readonly isPrivate: boolean,
  ) {}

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
    await this.prepare();
    return fetchReleases(this.github, this.tool, earlier as ReleaseList | undefined).catch((error) =>
      this.rethrow(error),
    );
  }

  /**
   * Returns a release with the content of its checksum files and their signatures. Each `sha256` is GitHub's digest.
   * @throws NOT_FOUND, INTEGRITY
   */
  async release(tag: string, checks: ToolChecks): Promise<Release> {
    const { github, tool } = this;
    await this.prepare();
    const url = new URL(`${github.apiUrl}/repos/${tool.path}/releases/tags/${encodeURIComponent(tag)}`);
    const { json } = await github.call(url);
    if (json?.['draft'] === true) throw new LarderError('NOT_FOUND', `${tool} has not published ${tag}`);
    const release = parseRelease(json, this.isPrivate);
    if (!release || tool.versionOf(release.tag) !== tool.versionOf(tag))
      throw github.client.invalid(this.upstream, `${url.host} did not answer with the release ${tag} of ${tool.path}`);
    const documents = new Set(selectDocuments(release.files, checks));
    const reading = release.files.map((file) => (documents.has(file) ? this.withContent(release.tag, file) : file));
    return { ...release, files: await Promise.all(reading) };
  }

  /** Returns the tag of the release that GitHub calls the latest. @throws NOT_FOUND */
  async findLatestTag(): Promise<string> {
    const { github, tool } = this;
    await this.prepare();
    const url = new URL(`${github.apiUrl}/repos/${tool.path}/releases/latest`);
    const release = parseRelease((await github.call(url)).json, this.isPrivate);
    if (release) return release.tag;
    throw github.client.invalid(this.upstream, `${url.host} did not answer with a release of ${tool.path}`);
  }

  openFile(tag: string, file: ReleaseFile, offset: number, signal: AbortSignal): Promise<Incoming> {
    const { client, files } = this.github;
    return this.askForFile(tag, file, (url, sendsToken) => client.open(files, url, offset, signal, sendsToken));
  }

  private async withContent(tag: string, file: ReleaseFile): Promise<ReleaseFile> {
    const { client, files } = this.github;
    const reading = this.askForFile(tag, file, (url, sendsToken) => client.getFile(files, url, sendsToken));
    // The release names this file, so a 404 must not pass for a release without checksums, or for no release.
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
   * Makes sure that the token shows nothing private that the settings do not call private, as it could for `acme/*`.
   * @throws NOT_FOUND, the same as for a repository that does not exist
   */
  private async prepare(): Promise<void> {
    const { github, tool } = this;
    if (this.isPrivate || !github.hasToken) return;
    const url = new URL(`${github.apiUrl}/repos/${tool.path}`);
    const { json } = await github.client.getJson(github.api, url, VISIBILITY_MS).catch((error) => this.rethrow(error));
    if (json['private'] === true) throw this.noRepository();
    if (json['private'] !== false)
      throw github.client.invalid(this.upstream, `${url.host} does not say whether ${tool.path} is private`);
  }

  /** Another Larder says itself why it lacks a repository. */
  private rethrow(error: unknown): never {
    throw hasCode(error, 'NOT_FOUND') && !this.github.isLarder ? this.noRepository() : error;
  }

  private noRepository(): LarderError {
    const { path } = this.tool;
    if (this.isPrivate) {
      const hint = 'check its name, and that tools.github.token may read its contents';
      return new LarderError('NOT_FOUND', `${TOOL_HOST} does not show the repository ${path}`, { hint });
    }
    const hint = 'a private one needs private: true in tools.releases, and tools.github.token';
    return new LarderError('NOT_FOUND', `${TOOL_HOST} has no public repository ${path}`, { hint });
  }
}
