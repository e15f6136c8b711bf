import type { Provider } from '../../../address/address.ts';
import { parseArchiveName } from '../../../address/archive.ts';
import type { Build } from '../../../address/format.ts';
import type { Version } from '../../../address/version.ts';
import type { Incoming } from '../../../cache/artifact.ts';
import type { Fetched } from '../../../cache/metadata-cache.ts';
import { LarderError } from '../../../common/errors.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { Download } from '../../../mirror/download.ts';
import { refuseIfSealed } from '../../../mirror/view.ts';
import { withLock } from '../../../storage/file-lock.ts';
import { computeSha256 } from '../../../storage/files.ts';
import type { ListedVersion, VersionList } from '../../../upstream/registry/version-list.ts';
import type { Upstream } from '../../../upstream/upstream.ts';
import { MirroredProvider } from '../mirrored-provider.ts';
import type { ProviderOrigin } from '../origin.ts';
import { verifyRelease } from '../registry-client.ts';
import { type Release, releaseSchema } from '../release.ts';
import { noteStoredPlatforms } from './stored-platforms.ts';

export const RESTORE_HINT = 'publish or import the same files again, or restore own-providers/ from a backup';
/** How long a publication waits for another one of the same version, which may be copying its archives into a bucket. */
const OTHER_PUBLICATION_MS = 120_000;

/** A verified archive in a local file. `size` is in bytes. */
export type ReceivedArchive = Readonly<{ build: Build; file: string; size: number; h1: string }>;

/** Returns the origin of a provider that is published at this mirror. It sends no request, and only says what is missing. */
export function createPublishedOrigin(provider: Provider): ProviderOrigin {
  const upstream: Upstream = {
    hostname: provider.hostname,
    token: async () => undefined,
    forwardsToken: false,
    certificates: () => ({ ca: undefined, cert: undefined, key: undefined }),
    privateNetwork: false,
    signatures: 'require',
  };
  const refuseArchive = async ({ version }: ListedVersion, build: Build): Promise<never> => {
    const message = `the store has no intact archive of ${provider} ${version} for ${build}`;
    throw new LarderError('INTEGRITY', message, { hint: RESTORE_HINT });
  };
  return {
    upstream,
    listHost: new URL(`https://${provider.hostname}`),
    releaseHosts: [],
    fileHost: undefined,
    dates: undefined,
    versions: () => Promise.reject(new LarderError('NOT_FOUND', `no version of ${provider} has been published`)),
    release: ({ version }) => Promise.reject(new LarderError('NOT_FOUND', `${provider} ${version} is not published`)),
    verifyImported: (version, release) => verifyRelease(upstream, `${provider} ${version}`, release),
    openArchive: refuseArchive,
    archiveSize: refuseArchive,
  };
}

/**
 * A provider that is published at this mirror. The store is its only source, so nothing about it is cached. A version exists
 * once its record does, and the release in that record never changes.
 */
export class PublishedProvider extends MirroredProvider {
  /**
   * Returns whether a release is new, or has been published with the same archives.
   * @throws INVALID_REQUEST when it differs from the published one; INTEGRITY, STORAGE, a refusal of the policy
   */
  async isNew(version: Version, release: Release): Promise<boolean> {
    this.rules.select(version);
    if (!release.signature)
      throw new LarderError('INTEGRITY', `${this.address} ${version} is not signed`, { hint: 'use larder publish' });
    await this.origin.verifyImported(version, release);
    // Not through the catalog, because another replica may have written or purged the record a moment ago.
    const first = this.parseRecord(version, await this.parts.files.readText(this.recordOf(version)));
    if (!first) return true;
    for (const [build, { sha256 }] of Object.entries(release.packages)) {
      const published = first.packages[build]?.sha256;
      if (published === sha256) continue;
      const difference = published ? `with other bytes for ${build}` : `without ${build}`;
      const message = `${this.address} ${version} is already published ${difference}, and lock files rely on its hashes`;
      throw new LarderError('INVALID_REQUEST', message, { hint: 'publish it as a new version' });
    }
    return false;
  }

  /**
   * Stores the archives and then the record, under a lock that all replicas respect. For a version that is published
   * already, only replaces the archives that are missing or damaged. Returns whether the version is new.
   * @throws as `isNew`
   */
  publish(version: Version, release: Release, archives: readonly ReceivedArchive[]): Promise<boolean> {
    const record = this.recordOf(version);
    const work = async (confirmLock: () => void): Promise<boolean> => {
      const isNew = await this.isNew(version, release);
      const storedPlatforms = archives.map(({ build }) => build);
      if (this.isPrivate) await this.parts.ownNamespaces.providers.notePrivate(`${this.address}`);
      if (isNew) await this.removeLeftovers(version, release.packages, confirmLock);
      else await noteStoredPlatforms(this.parts, this.address, version, storedPlatforms, confirmLock);
      try {
        for (const { build, file, size, h1 } of archives) {
          const { path, hashPath } = this.records.placeOfArchive(version, build);
          const isIntact = await this.hasSha256(path, release.packages[build]?.sha256);
          confirmLock();
          if (!isIntact) await this.parts.artifacts.add(file, path, size);
          await this.parts.catalog.writeText(hashPath, h1);
        }
      } catch (error) {
        if (isNew) await this.removeLeftovers(version, {}, confirmLock).catch(() => {}); // the next attempt removes them
        throw error;
      }
      confirmLock();
      if (isNew) await this.parts.catalog.writeText(record, JSON.stringify({ ...release, storedPlatforms }));
      return isNew;
    };
    return withLock(this.parts.files, record, work, OTHER_PUBLICATION_MS);
  }

  /** An export may have only some platforms, so its archives follow one by one, each checked against the record. */
  override async importRelease(version: Version, release: Release): Promise<void> {
    await this.publish(version, release, []);
  }

  /** Notes an imported archive in the record, so that its loss can be told from a platform that was never imported. */
  override async findArchive(version: Version, build: Build, upload?: Incoming): Promise<Download> {
    const download = await super.findArchive(version, build, upload);
    if (!upload) return download;
    const store: Download['store'] = async (onBytes) => {
      await download.store(onBytes);
      const note = (confirmLock: () => void): Promise<void> =>
        noteStoredPlatforms(this.parts, this.address, version, [build], confirmLock);
      await withLock(this.parts.files, this.recordOf(version), note, OTHER_PUBLICATION_MS);
    };
    return { ...download, store };
  }

  /** Reads a stored archive again. If it is damaged, it then counts as missing, so that an import replaces it. */
  recheck(version: Version, build: Build): Promise<void> {
    return this.parts.artifacts.stored.recheck(this.records.placeOfArchive(version, build));
  }

  /** There is no list to refresh. */
  override async refreshList(): Promise<void> {}

  protected override async readList(): Promise<Fetched<VersionList>> {
    const versions = await this.listStored();
    const value = versions.length > 0 ? { versions, warnings: [] } : await this.origin.versions(undefined);
    return { value, fetchedAt: Date.now() };
  }

  /** Accepts every version, so that the origin can say whether its release or one of its archives is missing. */
  protected override async find(version: Version): Promise<ListedVersion> {
    refuseIfSealed(this.view, `${this.address} ${version}`);
    return { version, published: version, protocols: [], platforms: [] };
  }

  protected override async releaseAtAnyAge(version: Version, build?: Build): Promise<Fetched<Release>> {
    this.rules.select(version);
    const recorded = this.parseRecord(version, await this.parts.catalog.readText(this.recordOf(version)));
    const value = recorded ?? (await this.origin.release(await this.find(version)));
    if (!build || value.packages[build]) return { value, fetchedAt: Date.now() };
    throw new LarderError('NOT_FOUND', `${this.address} ${version} does not exist for ${build}`);
  }

  /** @throws INTEGRITY, because a damaged record must not make a version count as unpublished */
  private parseRecord(version: Version, text: string | undefined): Release | undefined {
    const release = parseDisposable(releaseSchema, text);
    if (release || text === undefined) return release;
    const hint = `restore it from a backup, or run larder purge '${this.address} ${version}' and publish the same files again`;
    throw new LarderError('INTEGRITY', `${this.recordOf(version)} is damaged`, { hint });
  }

  /**
   * Removes the archives of a version without a record, which a failed or killed publication has left.
   * @param kept the archives that stay if they are intact
   */
  private async removeLeftovers(version: Version, kept: Release['packages'], confirmLock: () => void): Promise<void> {
    for (const name of await this.parts.files.list(this.directory)) {
      const [archive, path] = [parseArchiveName(this.address, name), `${this.directory}/${name}`];
      if (archive?.version !== version || (await this.hasSha256(path, kept[archive.build]?.sha256))) continue;
      confirmLock();
      await this.parts.catalog.removeAll([this.layout.hashPathOf(path), path]);
    }
  }

  private async hasSha256(path: string, sha256: string | undefined): Promise<boolean> {
    const file = sha256 && (await this.parts.files.open(path));
    return file ? (await computeSha256(file).finally(() => file.close())) === sha256 : false;
  }
}
