import { hash } from 'node:crypto';
import type { Platform } from '../../address/address.ts';
import type { Tool } from '../../address/tool.ts';
import { compareVersions, isPrerelease, type Version } from '../../address/version.ts';
import type { Artifact, Incoming } from '../../cache/artifact.ts';
import type { Fetched } from '../../cache/metadata-cache.ts';
import { refuseIfDisputed } from '../../cache/stored-artifacts.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { Download } from '../../mirror/download.ts';
import { Mirrored, type VersionParts } from '../../mirror/mirrored.ts';
import type { Offer } from '../../mirror/offer.ts';
import type { DateSource } from '../../mirror/origin.ts';
import { refuseIfSealed } from '../../mirror/view.ts';
import { noteWithdrawn, readWithdrawn } from '../../mirror/withdrawn.ts';
import type { ListedVersion, VersionList } from '../../upstream/registry/version-list.ts';
import { contentOf, type Proof } from './checksums.ts';
import type { ToolDetails } from './details.ts';
import { platformOf, selectPrograms } from './file-names.ts';
import { parseAssetName, recordPath, toolLayout } from './layout.ts';
import { noteMoves, readMoves } from './moves.ts';
import type { ToolAtGitHub } from './origin.ts';
import { type RecordParts, ReleaseRecords } from './records.ts';
import { type ListedRelease, mergeRelease, type Release, type ReleaseFile, releaseSchema } from './release.ts';
import type { ReleaseList } from './release-list.ts';

/** For this long after a release is published, its publisher may still be uploading files. */
const UPLOADS_MS = 86_400_000;

export interface ToolParts extends VersionParts, RecordParts {
  /** The minimum age of a list before it is refreshed in the background, in milliseconds. */
  readonly refreshAfterMs: number;
}

export interface ToolFile extends Download {
  readonly proof: Proof;
  /** Set only for a checksum file or a signature. */
  readonly content?: Buffer;
}

/** A tool: the releases of a GitHub repository. Each file keeps the content that the mirror saw first. */
export class MirroredTool extends Mirrored<Tool, ToolAtGitHub, ToolParts> {
  private readonly records = new ReleaseRecords(this.parts, this.store, this.address);
  /** Set when this object has read only the first page of GitHub's releases, and there are more. */
  private hasMorePages = false;

  get isPrivate(): boolean {
    return this.origin.isPrivate;
  }

  /** Leaves out withdrawn releases, so that only a client that names the exact version gets one. */
  override async versions(suffices?: (versions: Version[]) => boolean): Promise<Fetched<Offer>> {
    const answer = await super.versions(suffices);
    const withdrawn = await this.listWithdrawn(answer.value.withdrawn);
    // With only the first page, a stored release from a later page could be mistaken for the newest of its series.
    const hidden = this.hasMorePages ? [...withdrawn, ...answer.value.unlisted] : withdrawn;
    const isOffered = ({ version }: ListedVersion): boolean => !hidden.includes(version);
    const versions = answer.value.versions.filter(isOffered);
    if (versions.length === 0 && answer.value.versions.length > 0) {
      refuseIfSealed(this.view, `release of ${this.address} that is not withdrawn`);
      if (answer.stale) throw answer.stale;
    }
    return { ...answer, value: { ...answer.value, versions, stored: answer.value.stored.filter(isOffered) } };
  }

  /** Lists the addresses that the repository is known to have moved to. @throws INTEGRITY, STORAGE */
  async listMoves(): Promise<string[]> {
    return (await readMoves(this.parts.catalog, this.address)).movedTo;
  }

  /** Like `offer`, but with the newest version first. While the mirror is sealed, lists only stored files. */
  async listReleases(): Promise<Fetched<ListedRelease[]>> {
    const answer = await this.offer();
    const releases = answer.value.versions as readonly ListedRelease[]; // as the origin and `listStored` make them
    return { ...answer, value: releases.toSorted((a, b) => compareVersions(b.version, a.version)) };
  }

  /**
   * Returns the newest version that is no prerelease, by its number or by its mark at GitHub.
   * @param prefix such as `1.2`
   * @param platform if given, the release must have a program for it
   * @throws NOT_FOUND
   */
  findLatest(prefix?: string, platform?: Platform): Promise<ListedRelease> {
    return this.tryFirstPage((tool) => tool.selectLatest(prefix, platform));
  }

  /**
   * Runs a query on the first page of GitHub's releases, which has the newest ones. Uses the full list only if the query
   * fails on that page, or if the full list is cached anyway, because one request then keeps it fresh.
   */
  async tryFirstPage<T>(query: (tool: MirroredTool) => Promise<T>): Promise<T> {
    const first = await this.openFirstPage();
    if (!first) return query(this);
    try {
      const result = await query(first);
      this.countUses ??= first.countUses;
      this.validity.while(
        () => first.validity.holds(),
        () => first.validity.renew(),
      );
      return result;
    } catch (error) {
      if (!first.hasMorePages) throw error;
      return query(this);
    }
  }

  /** Returns this tool with a list that ends after the first page, unless the full list is cached. */
  private async openFirstPage(): Promise<MirroredTool | undefined> {
    const origin = this.origin.forFirstPage();
    if (!origin || this.view.isSealed() || (await this.view.metadata.findCached(this.listKey))) return undefined;
    const first = new MirroredTool(this.parts, this.view, toolLayout, origin, this.address, this.store);
    first.startedAt = this.startedAt;
    return first;
  }

  private async selectLatest(prefix?: string, platform?: Platform): Promise<ListedRelease> {
    const { value, stale } = await this.listReleases();
    const found = value.find(
      (release) =>
        !release.isPrerelease &&
        !isPrerelease(release.version) &&
        (!prefix || release.version.startsWith(`${prefix}.`)) &&
        (!platform || selectPrograms(this.address.name, release.fileNames, platform).length > 0),
    );
    if (found) return found;
    const wanted = `release of ${this.address}${prefix ? ` ${prefix}` : ''}${platform ? ` for ${platform}` : ''}`;
    refuseIfSealed(this.view, wanted);
    throw stale ?? new LarderError('NOT_FOUND', `the mirror offers no ${wanted}`);
  }

  /**
   * Returns the release of a version. If a file has been replaced at GitHub, describes the original one.
   * @param suffices whether the release has what the caller wants; if not, a recent release is soon fetched again
   * @throws NOT_FOUND, INTEGRITY, a refusal of the policy
   */
  async release(version: Version, suffices?: (release: Release) => boolean): Promise<Fetched<Release>> {
    await this.checkWithCooldown(version); // its record may be older than the cooldown
    return this.releaseAtAnyAge(version, suffices);
  }

  /**
   * Lists the files for a platform: the preferred download, the program in other formats, and the checksum files.
   * @throws NOT_FOUND when the version has no program for the platform; as `release`
   */
  async filesFor(version: Version, platform: Platform): Promise<string[]> {
    const namesIn = ({ files }: Release): string[] => files.map(({ name }) => name);
    const select = (release: Release): string[] => selectPrograms(this.address.name, namesIn(release), platform);
    const { value: release, stale } = await this.release(version, (each) => select(each).length > 0);
    const programs = select(release);
    if (programs.length === 0)
      throw (
        unlessSealed(stale) ?? new LarderError('NOT_FOUND', `${this.address} ${version} does not exist for ${platform}`)
      );
    const isForAll = (name: string): boolean => (platformOf(name) ?? platform) === platform;
    const documents = release.files.filter(({ name, content }) => content !== undefined && isForAll(name));
    return [...programs, ...documents.map(({ name }) => name)];
  }

  /**
   * Returns the name of the file to install from. Prefers a stored file, which needs no request to GitHub.
   * @throws as `filesFor`; SEALED
   */
  async findProgram(version: Version, platform: Platform): Promise<string> {
    const [best = ''] = await this.filesFor(version, platform);
    const [atHand] = selectPrograms(this.address.name, await this.listStoredNames(version), platform);
    if (!atHand) refuseIfSealed(this.view, `${this.address} ${version} for ${platform}`);
    return atHand ?? best;
  }

  /**
   * Returns a file of a release, which is fetched when it is first opened. A stored file needs no request to GitHub.
   * @param upload the bytes of an imported file, which are used instead of a download
   * @throws NOT_FOUND, INTEGRITY, a refusal of the policy
   */
  async findFile(version: Version, name: string, upload?: Incoming): Promise<ToolFile> {
    this.rules.select(version);
    await this.applyMoves();
    const { release, file } = await this.findInRelease(version, name, upload !== undefined);
    const checksums = await this.records.readChecksums(version, release);
    if (file.content !== undefined) return inMemory(contentOf(file), checksums.proofOf(file, file.sha256));
    const { sha256, proof, refusal } = await this.records.judge(version, file, checksums);
    if (refusal) throw refusal;

    const artifact: Artifact = {
      ...this.records.placeOfFile(version, file),
      expectedBy: upload ? undefined : this.records.adviseOnMismatch(version),
      expectedSha256: async () => sha256,
      fetch: async (offset, signal) => {
        if (upload) return upload;
        refuseIfSealed(this.view, `${name} of ${this.address} ${version}`);
        return this.ask((origin) => origin.openFile(release.tag, file, offset, signal));
      },
      accept: (actual, bytes) => this.records.accept(version, file, checksums, actual, bytes),
      hash: (actual) => actual,
    };
    return { ...(await this.downloadOf(artifact)), sha256, proof };
  }

  /**
   * For `verify`: returns the SHA-256 that a stored file should have. Calls GitHub only if the record is unreadable.
   * @throws INTEGRITY when the records of the file disagree; STORAGE
   */
  async findExpectedSha256(version: Version, name: string, actual: string): Promise<string | undefined> {
    const { records } = this;
    const recorded = await records.read(version);
    if (!recorded) this.refuseIfUnlisted(version);
    const release = recorded ?? (await this.releaseAtAnyAge(version)).value;
    const file = release.files.find((each) => each.name === name);
    const sha256 = file && (await records.findSha256(version, file));
    if (!file || !sha256) return undefined;
    await refuseIfDisputed(records.placeOfFile(version, file), actual, sha256);
    const checksums = await records.readChecksums(version, release);
    const contradiction = records.findContradiction(version, file, sha256, checksums);
    if (contradiction) throw contradiction;
    return sha256;
  }

  /** Maintenance skips the policy, but must not fetch what `tools.releases` does not list. @throws NOT_ALLOWED */
  refuseIfUnlisted(version: Version): void {
    if (!this.parts.tools.includes(`${this.address}`, version))
      throw new LarderError('NOT_ALLOWED', `${this.address} ${version} is no longer in tools.releases`);
  }

  async describe(version: Version): Promise<ToolDetails> {
    const { value: release } = await this.release(version);
    const checksums = await this.records.readChecksums(version, release);
    const stored = await this.listStoredNames(version);
    const describeFile = async (file: ReleaseFile): Promise<ToolDetails['files'][number]> => {
      const { name, size: bytes } = file;
      const { sha256, proof: verifiedBy, refusal } = await this.records.judge(version, file, checksums);
      const isStored = stored.includes(name);
      return { name, platform: platformOf(name), bytes, sha256, isStored, verifiedBy, refusal: refusal?.message };
    };
    const files = await Promise.all(release.files.filter(({ content }) => content === undefined).map(describeFile));
    const checksumFiles = release.files.filter(({ content }) => content !== undefined).map(({ name }) => name);
    const names = files.map(({ name }) => name);
    const [example = names[0]] = selectPrograms(this.address.name, names, 'linux_amd64');
    const { isPrivate } = this;
    return { kind: 'tool', tag: release.tag, isPrivate, example, signer: checksums.signer, files, checksumFiles };
  }

  /**
   * Records a release from an export, unless GitHub can provide it. Files that are already recorded do not change.
   * @throws INTEGRITY when it lacks the checksums or the signature that the settings demand; NOT_ALLOWED
   */
  async importRelease(version: Version, release: Release): Promise<void> {
    this.rules.select(version);
    this.refuseIfUndeclared(version, release);
    if (this.address.versionOf(release.tag) !== version)
      throw new LarderError('INTEGRITY', `the release that is imported as ${this.address} ${version} has another tag`);
    await noteMoves(this.parts.catalog, this.address, release.movedTo ?? []);
    await this.applyMoves();
    const known = await this.releaseAtAnyAge(version).catch(() => undefined);
    if (known && !known.stale && !this.view.isSealed()) return;
    if (release.isWithdrawn) await noteWithdrawn(this.parts.catalog, this.directory, [version]);
    await this.records.import(version, release);
  }

  override async findListedAt(): Promise<number> {
    return (await this.openFirstPage())?.findListedAt() ?? super.findListedAt();
  }

  /** Refreshes the list only shortly before it expires. Without a token, that is later than the caller assumes. */
  override async refreshList(): Promise<void> {
    if (Math.abs(Date.now() - (await this.findListedAt())) < this.parts.refreshAfterMs) return;
    await ((await this.openFirstPage())?.refreshList() ?? super.refreshList());
  }

  protected override async findCachedList(): Promise<VersionList | undefined> {
    return (await super.findCachedList()) ?? this.view.metadata.findCached<VersionList>(this.firstPageKey);
  }

  protected override get listKey(): string {
    return this.origin.isFirstPageOnly ? this.firstPageKey : super.listKey;
  }

  /** The first page has a key of its own, because replicas of 0.5 would take it for the full list. */
  private get firstPageKey(): string {
    return `newest ${this.directory}`;
  }

  protected override async find(version: Version): Promise<ListedVersion> {
    return this.tryFirstPage((tool) => (tool === this ? super.find(version) : tool.find(version)));
  }

  protected override get dateSource(): DateSource {
    const fetch = async (): Promise<Record<Version, number>> => {
      const releases = (await super.readList()).value.versions as readonly ListedRelease[];
      return Object.fromEntries(releases.map(({ version, publishedAt }) => [version, Date.parse(publishedAt)]));
    };
    return { canBeBackdated: false, hint: 'larder doctor checks GitHub', fetch };
  }

  /** Records a move of the repository before the response is cached, so that its new rules apply to every client. */
  protected override async ask<T>(question: (origin: ToolAtGitHub) => Promise<T>): Promise<T> {
    try {
      return await super.ask(question);
    } finally {
      await noteMoves(this.parts.catalog, this.address, [...this.origin.movedTo]);
    }
  }

  protected override async readList(suffices?: (versions: Version[]) => boolean): Promise<Fetched<VersionList>> {
    const answer = await super.readList(suffices);
    const { movedTo, hasMorePages = false } = answer.value as ReleaseList;
    this.hasMorePages = hasMorePages;
    // If the repository has only one page, cache that page as the full list too.
    if (this.origin.isFirstPageOnly && !hasMorePages && !answer.stale) this.view.metadata.put(super.listKey, answer);
    await this.applyMoves(movedTo);
    return answer;
  }

  protected override selectWithdrawn(
    unlisted: readonly ListedVersion[],
    list: VersionList | undefined,
  ): Promise<Version[]> {
    return this.origin.selectWithdrawn(unlisted, list as ReleaseList | undefined);
  }

  /** Lists the versions that have a stored file. @param only the one version to look at */
  protected async listStored(only?: Version): Promise<ListedRelease[]> {
    const { catalog, artifacts } = this.parts;
    const listing = await catalog.list(this.directory);
    const names = new Map<Version, string[]>();
    for (const [name, entry] of listing) {
      const asset = parseAssetName(name);
      if (!asset || asset.version !== (only ?? asset.version) || !listing.has(toolLayout.hashPathOf(name))) continue;
      if (artifacts.stored.seemsIntact(`${this.directory}/${name}`, entry))
        names.set(asset.version, [...(names.get(asset.version) ?? []), asset.file]);
    }
    const reading = Array.from(names, async ([version, stored]): Promise<ListedRelease[]> => {
      const release = await this.records.read(version);
      if (!release || (release.isPrivate && !this.isPrivate)) return [];
      const { tag, files, publishedAt, isPrerelease } = release;
      const fileNames = files.flatMap(({ name, content }) =>
        content !== undefined || stored.includes(name) ? name : [],
      );
      const platforms = [...new Set(stored.flatMap((name) => platformOf(name) ?? []))].sort();
      return [{ version, published: tag, protocols: [], platforms, fileNames, publishedAt, isPrerelease }];
    });
    return (await Promise.all(reading)).flat();
  }

  /** Lists the stored files of a version; none during an outage of the store. */
  private async listStoredNames(version: Version): Promise<readonly string[]> {
    const [stored] = (await this.store.withoutOutage(this.listStored(version))) ?? [];
    return stored?.fileNames ?? [];
  }

  /**
   * Applies the rules of the repository's new addresses, and the blocks of its old ones.
   * @param cached the addresses in a cached response, which are used when the store fails
   * @throws a refusal of the policy; INTEGRITY
   */
  private async applyMoves(cached: readonly string[] = []): Promise<void> {
    const moves = await this.store.withoutOutage(readMoves(this.parts.catalog, this.address));
    this.rules.follow(moves?.movedTo ?? cached, moves?.movedFrom);
  }

  /** @param cached the withdrawn versions in the cached list, in case `withdrawn.json` cannot be written or read */
  private async listWithdrawn(cached: readonly Version[] | undefined): Promise<Version[]> {
    const noted = await this.store.withoutOutage(readWithdrawn(this.parts.catalog, this.directory)).catch((error) => {
      if (!cached || !hasCode(error, 'INTEGRITY')) throw error;
    });
    return [...(noted ?? []), ...(cached ?? [])];
  }

  /** @param isImport no cooldown applies to an import */
  private async findInRelease(
    version: Version,
    name: string,
    isImport: boolean,
  ): Promise<{ release: Release; file: ReleaseFile }> {
    const fileIn = (release: Release | undefined) => release?.files.find((each) => each.name === name);
    const isStored = (await this.listStoredNames(version)).includes(name);
    const recorded = isStored ? await this.store.withoutOutage(this.records.read(version)) : undefined;
    if (!recorded && !isImport) await this.checkWithCooldown(version);
    const { value: release, stale } = recorded
      ? { value: recorded, stale: undefined }
      : await this.releaseAtAnyAge(version, (each) => fileIn(each) !== undefined);
    const file = fileIn(release);
    if (file) return { release, file };
    const missing = `${this.address} ${version} has no file ${JSON.stringify(name.slice(0, 160))}`;
    throw unlessSealed(stale) ?? new LarderError('NOT_FOUND', missing);
  }

  private async releaseAtAnyAge(version: Version, suffices?: (release: Release) => boolean): Promise<Fetched<Release>> {
    const answer = await this.readRelease(version, {
      record: recordPath(this.address, version),
      schema: releaseSchema,
      freshMs: this.parts.freshness.packages,
      load: async (cached) => {
        const release = await this.records.fetch(version, cached, () => this.askForRelease(version));
        const movedTo = [...this.rules.movedTo, ...this.origin.movedTo];
        return movedTo.length > 0 ? { ...release, movedTo } : release;
      },
      // An old release counts as complete. Otherwise requests for a missing file would use up GitHub's rate limit.
      isComplete: (release) =>
        suffices?.(release) !== false || Date.now() - Date.parse(release.publishedAt) > UPLOADS_MS,
    });
    await this.applyMoves(answer.value.movedTo);
    const value = await this.records.mergeWithRecord(version, answer.value, mergeRelease);
    this.refuseIfUndeclared(version, value);
    const movedTo = this.rules.movedTo.size > 0 ? [...this.rules.movedTo] : undefined;
    // An exact version is served even if it is withdrawn, so a damaged `withdrawn.json` must not fail the request.
    const isWithdrawn = (await this.listWithdrawn([])).includes(version) || undefined;
    return { ...answer, value: { ...value, movedTo, isWithdrawn } };
  }

  /** Guesses the tag before it reads the list of releases, which may take ten requests. */
  private async askForRelease(version: Version): Promise<Release> {
    refuseIfSealed(this.view, `${this.address} ${version}`);
    const checks = this.parts.tools.checksOf(`${this.address}`, version);
    const recorded = await this.store.withoutOutage(this.records.read(version));
    const firstPage = await this.view.metadata.findCached<ReleaseList>(this.firstPageKey);
    const listedTag = firstPage?.versions.find((listed) => listed.version === version)?.published;
    const guess = recorded?.tag ?? listedTag ?? `v${version}`;
    const markWithdrawn = () => this.store.withoutOutage(noteWithdrawn(this.parts.catalog, this.directory, [version]));
    const release = await this.ask((origin) => origin.release(guess, checks)).catch(async (error) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
      // Other clients may share this fetch, so the rules for the current client are applied later.
      const { value, stale } = await super.readList((versions) => versions.includes(version));
      const tag = value.versions.find((listed) => listed.version === version)?.published;
      if (tag !== undefined && tag !== guess) return this.ask((origin) => origin.release(tag, checks));
      if (recorded && !stale) await markWithdrawn(); // the cached list may still have it
      throw stale ?? error;
    });
    if (release.isWithdrawn) await markWithdrawn();
    return release;
  }

  /** Refuses a private repository's release unless the settings mark the tool as private. @throws NOT_ALLOWED */
  private refuseIfUndeclared(version: Version, { isPrivate }: Release): void {
    if (!isPrivate || this.isPrivate) return;
    const hint = 'set private: true for it in tools.releases; if it is public now, purge it';
    throw new LarderError('NOT_ALLOWED', `${this.address} ${version} came from a private repository`, { hint });
  }
}

/** Ignores a SEALED error: a record lists all files of its release, so a sealed mirror knows which do not exist. */
function unlessSealed(stale: LarderError | undefined): LarderError | undefined {
  return stale?.code === 'SEALED' ? undefined : stale;
}

function inMemory(content: Buffer, proof: Proof): ToolFile {
  const size = content.length;
  const open: Download['open'] = async () => ({
    size,
    async *read(range) {
      yield range ? content.subarray(range.start, range.end + 1) : content;
    },
    close: async () => {},
  });
  return { size, sha256: hash('sha256', content), proof, content, open, store: async () => {} };
}
