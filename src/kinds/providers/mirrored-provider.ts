import { type Archive, newestVersion, type Program, parseArchiveName } from '../../address/archive.ts';
import { type Build, formatOf, ZIP } from '../../address/format.ts';
import type { Version } from '../../address/version.ts';
import type { Artifact, Incoming } from '../../cache/artifact.ts';
import type { HeadStarts } from '../../cache/head-starts.ts';
import type { Fetched } from '../../cache/metadata-cache.ts';
import { refuseIfDisputed } from '../../cache/stored-artifacts.ts';
import { unlessLate } from '../../common/async.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { Download } from '../../mirror/download.ts';
import { Mirrored, type VersionParts } from '../../mirror/mirrored.ts';
import type { Offer } from '../../mirror/offer.ts';
import { refuseIfSealed } from '../../mirror/view.ts';
import { readWithheld } from '../../mirror/withheld.ts';
import type { OwnNamespaces } from '../../policy/rules/own-namespaces.ts';
import type { ListedVersion } from '../../upstream/registry/version-list.ts';
import { describeRelease, type ProviderDetails } from './details.ts';
import { providerLayout, recordName, recordPath } from './layout.ts';
import { mergeRelease } from './merge-release.ts';
import type { ProviderOrigin } from './origin.ts';
import { ProviderRecords, type RecordParts } from './records.ts';
import { type Release, releaseSchema } from './release.ts';
import { lacksChecksums, NO_CHECKSUMS } from './signed-checksums.ts';

/** An archive of a release, with its SHA-256 in hexadecimal and its size in bytes. */
export type ArchiveFile = Readonly<{ build: Build; sha256: string; size: number }>;

/** How long a request waits while archives that an operator has copied into the store are compared with their records. */
const COMPARE_MS = 3_000;
/** A client has no deadline for an archive, so the registry gets the 10 s that the CLIs would give it to name the URL. */
const ARCHIVE_DEADLINE_FACTOR = 1.5;

export interface ProviderParts extends VersionParts, RecordParts {
  /** The prefetched releases that clients will probably request next. */
  readonly nextReleases: HeadStarts<Release>;
  readonly ownNamespaces: OwnNamespaces;
}

/** A provider or a CLI: versions with a signed release, and an archive for each platform. */
export class MirroredProvider extends Mirrored<Program, ProviderOrigin, ProviderParts> {
  protected readonly records = new ProviderRecords(this.parts, this.store, this.address, this.layout);

  /** Whether it is an own provider that anonymous clients may not read. */
  get isPrivate(): boolean {
    return this.parts.ownNamespaces.providers.isPrivate(`${this.address}`);
  }

  async describe(version: Version): Promise<ProviderDetails> {
    const { value: release } = await this.release(version);
    return describeRelease(this.upstream, release, (await this.hashes(version)).value);
  }

  /** Also begins to fetch the release of the newest version, which the client will probably request next. */
  override async offer(): Promise<Fetched<Offer>> {
    const answer = await super.offer();
    if (!answer.stale && !this.view.isSealed()) this.beginRelease(answer.value.versions).catch(() => {});
    return answer;
  }

  /**
   * Returns the offered versions that clients with `host` blocks cannot install, also those that an outer mirror names.
   * A version that the origin lists gets its SHA256SUMS when a client requests it, unless the origin is in trouble.
   */
  async selectWithoutChecksums({ value: offer, stale }: Fetched<Offer>): Promise<Version[]> {
    const named = readWithheld(`${this.address}`, offer).filter(({ refusal }) =>
      refusal.message.endsWith(NO_CHECKSUMS),
    );
    const lacking = new Set(named.map(({ version }) => version));
    const check = async (version: Version): Promise<void> => {
      const record = await this.records.read(version);
      if (record && lacksChecksums(this.address, record)) lacking.add(version);
    };
    const doubtful = stale && !this.store.outage ? offer.stored.map(({ version }) => version) : offer.unlisted;
    await this.store.withoutOutage(Promise.all(doubtful.map(check)));
    return offer.versions.map(({ version }) => version).filter((version) => lacking.has(version));
  }

  private async beginRelease(versions: readonly ListedVersion[]): Promise<void> {
    const offered = versions.map(({ version }) => version);
    const newest = newestVersion(this.address, offered, []);
    const listed = versions.find(({ version }) => version === newest);
    if (!listed || this.releaseHosts.findTrouble()) return;
    if (await this.parts.catalog.find(this.recordOf(listed.version))) return;
    this.parts.nextReleases.begin(`${this.address} ${newest}`, () => this.askForRelease(listed));
  }

  private askForRelease(listed: ListedVersion): Promise<Release> {
    return this.ask((origin) => origin.release(listed));
  }

  /**
   * Returns the release of a version. If the origin has changed its digests since, returns the first ones.
   * @param build an archive that the release must have; a release without it is fetched again, since it may have been added
   * @throws NOT_FOUND
   */
  async release(version: Version, build?: Build): Promise<Fetched<Release>> {
    await this.checkWithCooldown(version); // the record may have been written before a cooldown was configured
    return this.releaseAtAnyAge(version, build);
  }

  /** Like `release`, but without the cooldown, which does not apply to an import. */
  protected async releaseAtAnyAge(version: Version, build?: Build): Promise<Fetched<Release>> {
    const ask = async (): Promise<Release> => {
      const listed = await this.find(version);
      return this.parts.nextReleases.take(`${this.address} ${version}`) ?? this.askForRelease(listed);
    };
    const load = (cached: Release | undefined) => this.records.fetch(version, cached, ask);
    const isComplete = ({ packages }: Release) => !build || packages[build] !== undefined;
    const question = { record: this.recordOf(version), schema: releaseSchema, load, isComplete };
    const { packages: freshMs } = this.parts.freshness;
    let answer = await this.readRelease(version, { ...question, freshMs });
    const soonerMs = build || answer.stale ? undefined : await this.freshnessIfPartial(version, answer.value);
    if (soonerMs !== undefined && soonerMs < freshMs)
      answer = await this.readRelease(version, { ...question, freshMs: soonerMs });
    const value = await this.records.mergeWithRecord(version, answer.value, mergeRelease);
    if (isComplete(value)) return { ...answer, value };
    const reason = build && answer.value.unanswered?.[build];
    if (reason) throw new LarderError('UPSTREAM_INVALID', reason);
    throw answer.stale ?? new LarderError('NOT_FOUND', `${this.address} ${version} does not exist for ${build}`);
  }

  /** Returns a shorter freshness, in milliseconds, for a release that may lack archives; undefined when it has all. */
  private async freshnessIfPartial(version: Version, { packages, unanswered }: Release): Promise<number | undefined> {
    const { versions: listMs } = this.parts.freshness;
    if (unanswered) return Math.min(listMs, this.parts.timing.incompleteMs);
    const listed = await this.find(version).catch(() => undefined); // the release is served even if the list cannot be read
    const mayLack = listed?.platforms.length === 0 || listed?.platforms.some((build) => !packages[build]);
    return mayLack ? listMs : undefined;
  }

  /**
   * Returns the hashes of each platform's archive: `zh:` always, `h1:` where the registry publishes it or the archive
   * is stored. While the mirror is sealed, lists only the platforms whose archive is stored.
   * @throws NOT_FOUND
   */
  async hashes(version: Version): Promise<Fetched<Record<Build, string[]>>> {
    const answer = await this.release(version);
    const [stored] = (await this.store.withoutOutage(this.listStored(version))) ?? [];
    const reading = Object.entries(answer.value.packages).map(async ([build, { sha256, h1 }]) => {
      const isStored = stored?.platforms.includes(build);
      if (this.view.isSealed() && !isStored) return [];
      const known = h1 ?? (isStored && (await this.store.withoutOutage(this.readH1(version, build))));
      return [[build, [...(known ? [known] : []), `zh:${sha256}`]]];
    });
    const value = Object.fromEntries((await Promise.all(reading)).flat());
    return { ...answer, value };
  }

  /**
   * Describes the archives of a version, sorted by platform, without fetching them. Leaves out an archive that is missing
   * or refused, or whose host gives no size. Once one archive is stored, any error only leaves its platform out.
   * @throws NOT_FOUND
   */
  async archives(version: Version): Promise<ArchiveFile[]> {
    const { packages } = (await this.release(version)).value;
    const hasStored = Boolean((await this.store.withoutOutage(this.listStored(version)))?.length);
    const known: ArchiveFile[] = [];
    let problem: unknown;
    const looks = Object.entries(packages).map(async ([build, { sha256, size }]) => {
      try {
        known.push({ build, sha256, size: size ?? (await this.findSize(version, build, sha256)) });
      } catch (error) {
        if (!hasStored && !hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID')) throw error;
        problem = error;
        if (hasCode(error, 'NOT_FOUND', 'SEALED')) return;
        this.parts.logger.warn('a platform is left out', { archive: `${this.address} ${version} ${build}`, error });
      }
    });
    await Promise.all(looks);
    if (known.length === 0 && problem) throw problem;
    return known.sort((a, b) => (a.build < b.build ? -1 : 1));
  }

  /** Returns the size of an archive in bytes. It is unverified until the archive is stored. */
  private async findSize(version: Version, build: Build, sha256: string): Promise<number> {
    const { size } = await this.findArchive(version, build);
    if (size) return size;
    const load = async () => {
      const listed = await this.find(version);
      return this.ask((origin) => origin.archiveSize(listed, build));
    };
    const { startedAt, parts, view } = this;
    const key = `size ${this.directory} ${sha256}`;
    return (await view.metadata.read(key, parts.freshness.packages, load, { startedAt, hosts: this.releaseHosts }))
      .value;
  }

  /**
   * Returns an archive, which is fetched when it is first opened. A stored archive needs no request to the registry.
   * @param upload the bytes of an imported archive, which are used instead of a download
   * @throws NOT_FOUND
   */
  async findArchive(version: Version, build: Build, upload?: Incoming): Promise<Download> {
    this.rules.select(version);
    const place = this.records.placeOfArchive(version, build);
    const artifact: Artifact = {
      ...place,
      expectedBy: upload ? undefined : this.records.adviseOnMismatch(version),
      expectedSha256: async () => {
        const { value } = await (upload ? this.releaseAtAnyAge(version, build) : this.release(version, build));
        return value.packages[build]?.sha256;
      },
      fetch: async (offset, signal) => {
        if (upload) return upload;
        refuseIfSealed(this.view, `${this.address} ${version} for ${build}`);
        const listed = await this.find(version);
        const waitMs = this.view.metadata.options.deadlineMs * ARCHIVE_DEADLINE_FACTOR;
        return this.ask((origin) => origin.openArchive(listed, build, { offset, signal, waitMs }));
      },
      hash: (sha256) => (formatOf(build) === ZIP ? (file) => this.hashZip(file, place.path) : `zh:${sha256}`),
    };
    const download = await this.downloadOf(artifact);
    return { ...download, sha256: download.sha256 ?? (await artifact.expectedSha256()) };
  }

  /**
   * For `verify`: returns the SHA-256 that a stored archive should have.
   * @throws INTEGRITY when it has another one, but its hash file contradicts the record too
   */
  async findExpectedSha256(version: Version, build: Build, actual: string): Promise<string | undefined> {
    const { sha256 } = await this.findArchive(version, build);
    if (sha256) await refuseIfDisputed(this.records.placeOfArchive(version, build), actual, sha256);
    return sha256;
  }

  /** @throws UPSTREAM_INVALID for a file that no client can unpack, so that it is not stored */
  private async hashZip(descriptor: number, path: string): Promise<string> {
    const h1 = await this.parts.hashZip(descriptor);
    if (h1) return h1;
    throw new LarderError('UPSTREAM_INVALID', `${path} has the SHA-256 of its release, but is no zip archive`, {
      hint: 'choose another version, and tell its publisher',
    });
  }

  /**
   * Records a release that another mirror has exported, unless the origin responds. An import only adds to a record.
   * @throws INTEGRITY when its digests or its signature do not match
   */
  async importRelease(version: Version, release: Release): Promise<void> {
    const known = await this.releaseAtAnyAge(version).catch(() => undefined);
    const addsPlatforms = Object.keys(release.packages).some((build) => !known?.value.packages[build]);
    const addsChecksums = known && lacksChecksums(this.address, known.value) && !lacksChecksums(this.address, release);
    if (known && !(known.stale && (addsPlatforms || addsChecksums))) return;
    await this.origin.verifyImported(version, release);
    const first = await this.records.read(version);
    const packages = first?.shasums === release.shasums ? { ...first.packages, ...release.packages } : release.packages;
    await this.records.import(version, { ...release, packages });
  }

  protected override async notePrivate(): Promise<void> {
    const { providers } = this.parts.ownNamespaces;
    if (providers.find(`${this.address}`)) return;
    await providers.notePrivate(`${this.address}`);
    this.rules.select(this.subject.version);
  }

  /** Fails if this request has just learned that the provider is private, because it would store it outside `own-providers/`. */
  protected override async find(version: Version): Promise<ListedVersion> {
    const listed = await super.find(version);
    if (!this.isPrivate || this.layout !== providerLayout) return listed;
    const details = { hint: 'try again', retryAfter: 1 };
    throw new LarderError('STORAGE', `this mirror has only now learned that ${this.address} is private`, details);
  }

  /** Lists the archives that can be served without the registry. @param only the one version to look at */
  protected async listStored(only?: Version): Promise<ListedVersion[]> {
    const { catalog, artifacts } = this.parts;
    const listing = await catalog.list(this.directory);
    const builds = new Map<Version, Build[]>();
    for (const [name, entry] of listing) {
      const archive = (only === undefined || name.includes(`_${only}_`)) && parseArchiveName(this.address, name);
      if (!archive || !listing.get(recordName(archive.version))?.size) continue;
      if (!artifacts.stored.seemsIntact(`${this.directory}/${name}`, entry)) continue;
      if (!listing.has(providerLayout.hashPathOf(name)) && !(await this.isRightCopy(archive))) continue;
      builds.set(archive.version, [...(builds.get(archive.version) ?? []), archive.build].sort());
    }
    return [...builds].map(([version, platforms]) => ({ version, published: version, protocols: [], platforms }));
  }

  /** Whether an archive without a hash file matches its record. A slow comparison counts as no, and goes on in the background. */
  private async isRightCopy({ version, build }: Archive): Promise<boolean> {
    const finding = this.parts.artifacts.stored.find(this.records.placeOfArchive(version, build));
    return Boolean(await unlessLate(this.startedAt + COMPARE_MS - performance.now(), finding));
  }

  /** Returns the `h1:` hash of a stored archive. Ignores a damaged hash file, which must not reach lock files. */
  async readH1(version: Version, build: Build): Promise<string | undefined> {
    const text = await this.parts.catalog.readText(this.records.placeOfArchive(version, build).hashPath);
    return /^h1:[A-Za-z0-9+/]{43}=$/.exec(text?.trim() ?? '')?.[0];
  }

  protected recordOf(version: Version): string {
    return recordPath(this.address, version, this.layout);
  }
}
