import { isDeepStrictEqual } from 'node:util';
import { type Archive, type Platform, type Provider, parseArchiveName } from '../../address/address.ts';
import { newestOf, type Version } from '../../address/version.ts';
import { unlessLate } from '../../async.ts';
import type { Artifact, Incoming } from '../../cache/artifact.ts';
import type { HeadStarts } from '../../cache/head-starts.ts';
import { type Answer, INCOMPLETE_MS } from '../../cache/metadata-cache.ts';
import type { Place } from '../../cache/stored-artifacts.ts';
import { hasCode, LarderError } from '../../errors.ts';
import { changedReleases } from '../../metrics.ts';
import type { Download } from '../../mirror/download.ts';
import type { VersionParts } from '../../mirror/mirrored.ts';
import { Mirrored } from '../../mirror/mirrored.ts';
import type { News } from '../../mirror/new-versions.ts';
import type { Offer } from '../../mirror/offer.ts';
import { refuseIfSealed } from '../../mirror/view.ts';
import type { ListedVersion } from '../../upstream/version-list.ts';
import type { ProviderDetails } from './details.ts';
import { describeRelease } from './details.ts';
import { archivePath, providerLayout, recordName } from './layout.ts';
import { mergeRelease } from './merge-release.ts';
import type { ProviderOrigin } from './origin.ts';
import type { Release } from './release.ts';
import { releaseSchema } from './release.ts';

/** With the SHA-256 in hexadecimal and the size in bytes. */
export type ArchiveFile = Readonly<{ platform: Platform; sha256: string; size: number }>;

/** How long a request waits until files that were copied in have been compared with their records. */
const COMPARE_MS = 3_000;

export interface ProviderParts extends VersionParts {
  /** The releases that clients will probably ask for next. */
  readonly nextReleases: HeadStarts<Release>;
  /** Computes the `h1:` hash of an open archive. Resolves to an empty text for what is no zip. */
  readonly hashZip: (descriptor: number) => Promise<string>;
}

/** A provider or a CLI: versions with a signed release, and an archive for each platform. */
export class MirroredProvider extends Mirrored<Provider, ProviderOrigin, ProviderParts> {
  protected readonly listsBlocked = false;

  async describe(version: Version): Promise<ProviderDetails> {
    const { value: release } = await this.release(version);
    return describeRelease(this.upstream, release, (await this.hashes(version)).value);
  }

  /** Also begins to fetch the release of the newest version, which the client will probably ask for next. */
  override async offer(): Promise<Answer<Offer & News>> {
    const answer = await super.offer();
    if (!answer.stale && !this.view.isSealed()) this.beginRelease(answer.value.versions).catch(() => {});
    return answer;
  }

  private async beginRelease(versions: readonly ListedVersion[]): Promise<void> {
    const newest = newestOf(
      versions.map(({ version }) => version),
      [],
    );
    const listed = versions.find(({ version }) => version === newest);
    if (!listed || this.origin.releaseHosts.findTrouble()) return;
    if (await this.parts.catalog.find(this.recordOf(listed.version))) return;
    this.parts.nextReleases.begin(`${this.address} ${newest}`, () => this.askForRelease(listed));
  }

  private askForRelease(listed: ListedVersion): Promise<Release> {
    return this.ask((origin) => origin.release(listed));
  }

  /**
   * Returns what the registry says about a version, or what it said first if that has changed.
   * @param platform has to be part of the release; publishers may add it later
   * @throws NOT_FOUND
   */
  async release(version: Version, platform?: Platform): Promise<Answer<Release>> {
    await this.checkWithCooldown(version); // its record may be older than the cooldown
    return this.releaseAtAnyAge(version, platform);
  }

  /** Does the same for an import, to which no cooldown applies. */
  private async releaseAtAnyAge(version: Version, platform?: Platform): Promise<Answer<Release>> {
    const load = async () => {
      const listed = await this.find(version);
      const release = await (this.parts.nextReleases.take(`${this.address} ${version}`) ?? this.askForRelease(listed));
      return this.keepFirst(version, release);
    };
    const isComplete = ({ packages }: Release) => !platform || packages[platform] !== undefined;
    const question = { record: this.recordOf(version), schema: releaseSchema, load, isComplete };
    const { packages: freshMs } = this.parts.freshness;
    let answer = await this.readRelease(version, { ...question, freshMs });
    const soonerMs = platform || answer.stale ? undefined : await this.freshnessIfPartial(version, answer.value);
    if (soonerMs !== undefined && soonerMs < freshMs)
      answer = await this.readRelease(version, { ...question, freshMs: soonerMs });
    // The record may know more than the cache: another process may have written it.
    const first = await this.store.withoutOutage(this.firstRelease(version));
    const value = first ? mergeRelease(first, answer.value).release : answer.value;
    if (isComplete(value)) return { ...answer, value };
    const reason = platform && answer.value.unanswered?.[platform];
    if (reason) throw new LarderError('UPSTREAM_INVALID', reason);
    throw answer.stale ?? new LarderError('NOT_FOUND', `${this.address} ${version} does not exist for ${platform}`);
  }

  /** Returns how long a release stays fresh that may lack a platform, in milliseconds; undefined when it has all. */
  private async freshnessIfPartial(version: Version, { packages, unanswered }: Release): Promise<number | undefined> {
    const { versions: listMs } = this.parts.freshness;
    if (unanswered) return Math.min(listMs, INCOMPLETE_MS);
    const listed = await this.find(version).catch(() => undefined); // the release is good without its list
    const mayLack = listed?.platforms.length === 0 || listed?.platforms.some((platform) => !packages[platform]);
    return mayLack ? listMs : undefined;
  }

  /**
   * Returns the hashes of each platform's archive: `zh:` always, `h1:` where the registry publishes it or the archive
   * is stored. While the mirror is sealed, lists only the platforms whose archive is stored.
   * @throws NOT_FOUND
   */
  async hashes(version: Version): Promise<Answer<Record<Platform, string[]>>> {
    const answer = await this.release(version);
    const [stored] = (await this.store.withoutOutage(this.listStored(version))) ?? [];
    const reading = Object.entries(answer.value.packages).map(async ([platform, { sha256, h1 }]) => {
      const isStored = stored?.platforms.includes(platform);
      if (this.view.isSealed() && !isStored) return [];
      const known = h1 ?? (isStored && (await this.store.withoutOutage(this.readH1(version, platform))));
      return [[platform, [...(known ? [known] : []), `zh:${sha256}`]]];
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
    const looks = Object.entries(packages).map(async ([platform, { sha256, size }]) => {
      try {
        known.push({ platform, sha256, size: size ?? (await this.findSize(version, platform, sha256)) });
      } catch (error) {
        if (!hasStored && !hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID')) throw error;
        problem = error;
        if (hasCode(error, 'NOT_FOUND', 'SEALED')) return;
        this.parts.logger.warn('a platform is left out', { archive: `${this.address} ${version} ${platform}`, error });
      }
    });
    await Promise.all(looks);
    if (known.length === 0 && problem) throw problem;
    return known.sort((a, b) => (a.platform < b.platform ? -1 : 1));
  }

  /** Returns the size of an archive in bytes. It is unverified until the archive is stored. */
  private async findSize(version: Version, platform: Platform, sha256: string): Promise<number> {
    const { size } = await this.findArchive(version, platform);
    if (size) return size;
    const load = async () => {
      const listed = await this.find(version);
      return this.ask((origin) => origin.archiveSize(listed, platform));
    };
    const { startedAt, parts, view } = this;
    const key = `size ${this.directory} ${sha256}`;
    return (
      await view.metadata.read(key, parts.freshness.packages, load, { startedAt, hosts: this.origin.releaseHosts })
    ).value;
  }

  /**
   * Returns an archive, which is fetched when it is first opened. Does not ask the registry about a stored one.
   * @param upload its bytes, so that the registry need not be asked for them
   * @throws NOT_FOUND
   */
  async findArchive(version: Version, platform: Platform, upload?: Incoming): Promise<Download> {
    this.rules.select(version);
    const place = this.placeOf(version, platform);
    const artifact: Artifact = {
      ...place,
      expectedSha256: async () => {
        const { value } = await (upload ? this.releaseAtAnyAge(version, platform) : this.release(version, platform));
        return value.packages[platform]?.sha256;
      },
      fetch: async (offset, signal) => {
        if (upload) return upload;
        refuseIfSealed(this.view, `${this.address} ${version} for ${platform}`);
        const listed = await this.find(version);
        return this.ask((origin) => origin.openArchive(listed, platform, offset, signal));
      },
      hash: (sha256) => (place.path.endsWith('.zip') ? (file) => this.hashZip(file, place.path) : `zh:${sha256}`),
    };
    const download = await this.store.downloadOf(artifact);
    return { ...download, sha256: download.sha256 ?? (await artifact.expectedSha256()) };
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
   * Keeps what another mirror knows of a release, unless the registry tells. It can only add to what is known here.
   * @throws INTEGRITY when its digests or its signature do not match
   */
  async importRelease(version: Version, release: Release): Promise<void> {
    const known = await this.releaseAtAnyAge(version).catch(() => undefined);
    const addsPlatforms = Object.keys(release.packages).some((platform) => !known?.value.packages[platform]);
    if (known && !(known.stale && addsPlatforms)) return;
    await this.origin.verifyImported(version, release);
    const first = await this.firstRelease(version);
    const packages = first?.shasums === release.shasums ? { ...first.packages, ...release.packages } : release.packages;
    const merged = first ? mergeRelease(first, { ...release, packages }).release : release;
    await this.parts.catalog.writeText(this.recordOf(version), JSON.stringify(merged));
  }

  /** Lists the archives that can be served without the registry. @param only the one version to look at */
  protected async listStored(only?: Version): Promise<ListedVersion[]> {
    const { catalog, artifacts } = this.parts;
    const listing = await catalog.list(this.directory);
    const platforms = new Map<Version, Platform[]>();
    for (const [name, entry] of listing) {
      const archive = (only === undefined || name.includes(`_${only}_`)) && parseArchiveName(this.address, name);
      if (!archive || !listing.get(recordName(archive.version))?.size) continue;
      if (!artifacts.stored.seemsIntact(`${this.directory}/${name}`, entry)) continue;
      if (!listing.has(providerLayout.hashPathOf(name)) && !(await this.isRightCopy(archive))) continue;
      platforms.set(archive.version, [...(platforms.get(archive.version) ?? []), archive.platform].sort());
    }
    return [...platforms].map(([version, platforms]) => ({ version, published: version, protocols: [], platforms }));
  }

  /** Whether a file that was copied in matches its record. A comparison that takes long goes on for later requests. */
  private async isRightCopy({ version, platform }: Archive): Promise<boolean> {
    const finding = this.parts.artifacts.stored.find(this.placeOf(version, platform));
    return Boolean(await unlessLate(this.startedAt + COMPARE_MS - performance.now(), finding));
  }

  private placeOf(version: Version, platform: Platform): Place {
    const path = archivePath({ provider: this.address, version, platform });
    const recordedSha256 = async (): Promise<string | undefined> =>
      (await this.firstRelease(version))?.packages[platform]?.sha256;
    return { path, hashPath: providerLayout.hashPathOf(path), recordedSha256 };
  }

  /** Returns undefined for a damaged hash, which clients would write into their lock files. */
  private async readH1(version: Version, platform: Platform): Promise<string | undefined> {
    const text = await this.parts.catalog.readText(this.placeOf(version, platform).hashPath);
    return /^h1:[A-Za-z0-9+/]{43}=$/.exec(text?.trim() ?? '')?.[0];
  }

  /**
   * Keeps what the registry said first: a version that is published again with other bytes, or without some of them, is
   * either a mistake or an attack. New platforms are accepted.
   */
  private async keepFirst(version: Version, later: Release): Promise<Release> {
    const first = await this.store.withoutOutage(this.firstRelease(version));
    const { release, changed } = first ? mergeRelease(first, later) : { release: later, changed: [] };
    if (changed.length > 0) {
      changedReleases.inc();
      const record = this.recordOf(version);
      this.parts.logger.warn('a version was published again with other bytes; the first ones stay', {
        record,
        changed,
        hint: 'to accept the new ones, remove the record and what is stored of the version',
      });
    }
    const isNew = !isDeepStrictEqual(JSON.parse(JSON.stringify(release)), first);
    if (isNew) await this.store.writeRecord(this.recordOf(version), release);
    return release;
  }

  private firstRelease(version: Version): Promise<Release | undefined> {
    return this.store.readRecord(this.recordOf(version), releaseSchema);
  }

  private recordOf(version: Version): string {
    return `${this.directory}/${recordName(version)}`;
  }
}
