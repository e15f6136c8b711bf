import { createHash, hash } from 'node:crypto';
import { posix } from 'node:path';
import { Module } from '../../address/address.ts';
import { compareVersions, isVersion, type Version } from '../../address/version.ts';
import type { Incoming } from '../../cache/artifact.ts';
import type { Fetched } from '../../cache/metadata-cache.ts';
import { type SingleFlight, unlessLate } from '../../common/async.ts';
import { hasCode, ignore, LarderError } from '../../common/errors.ts';
import type { Download } from '../../mirror/download.ts';
import { Mirrored, type VersionParts } from '../../mirror/mirrored.ts';
import type { Offer } from '../../mirror/offer.ts';
import { refuseIfSealed, type View } from '../../mirror/view.ts';
import { OPERATOR } from '../../policy/identity/client.ts';
import type { OpenFile } from '../../storage/files.ts';
import type { Workspace } from '../../upstream/archives/module-packer.ts';
import { targetOf } from '../../upstream/git/remote.ts';
import type { SecretPaths } from '../../upstream/network/secret-paths.ts';
import type { ListedVersion } from '../../upstream/registry/version-list.ts';
import type { SharedParts } from '../kind.ts';
import type { ModuleDetails, Readmes } from './details.ts';
import { nameOf, rightsOf, urlOf } from './fetch-source.ts';
import { moduleLayout, packagePath, recordBeside } from './layout.ts';
import type { ModuleOrigin } from './origin.ts';
import type { Bound } from './own/bindings.ts';
import type { CarriedBindings } from './own/carried-bindings.ts';
import { readOmissions } from './own/omissions.ts';
import { type BoundLocation, type ExportedVersion, type ModuleRelease, moduleReleaseSchema } from './record.ts';
import { requireAgreement } from './record-checks.ts';
import { describeSource } from './repository-link.ts';
import { StoredModule, type StoredModuleParts, type StoredRelease } from './stored-module.ts';

/** How long after its start a request for a location may wait for a checksum. The CLIs give up after 10 s. */
const CHECKSUM_WAIT_MS = 6_000;

export interface ModuleParts
  extends VersionParts,
    StoredModuleParts,
    Pick<SharedParts, 'config' | 'ownNamespaces' | 'packer' | 'secrets' | 'confirmPackage'> {
  readonly bindings: CarriedBindings;
  readonly readmes: Readmes;
  /** The searches for a twin that are running, by the path of the package, so that clients wait for the same search. */
  readonly twinSearches: SingleFlight<string>;
  /** Opens a twin with the rights of an operator, because the client has been checked for its own spelling. */
  readonly openTwin: (module: Module, view: View) => MirroredModule;
}

/**
 * A module, for one request. Clients download each version as a package: a tar.gz file that the mirror makes from the
 * module's source. A version whose package is stored needs no request to the origin.
 *
 * Each version has a record that names its package, and two kinds of modules can name the same one. Modules at the same
 * revision of one git repository have a *shared* package. An address that differs from another only in the case of its
 * letters uses the package of that *twin*, if the bytes turn out to be the same.
 */
export class MirroredModule extends Mirrored<Module, ModuleOrigin, ModuleParts> {
  protected override readonly listsBlocked = true;
  private readonly stored = new StoredModule(this.parts, this.address);

  /** Whether it is an own module, of this mirror or another one, that anonymous clients may not read. */
  get isPrivate(): boolean {
    return this.parts.ownNamespaces.isPrivate(`${this.address}`);
  }

  override async versions(suffices?: (versions: Version[]) => boolean): Promise<Fetched<Offer>> {
    const answer = await super.versions(suffices);
    this.origin.noteWithheld?.(answer.value.withheld);
    return answer;
  }

  async describe(version: Version): Promise<ModuleDetails> {
    const location = await this.locate(version);
    if ('elsewhere' in location)
      return { kind: 'module', isElsewhere: true, note: 'Clients fetch this version from its source themselves.' };
    const { sha256, subdir, binding } = location;
    const facts = {
      ...describeSource((await this.findStoredIfKnown(version)) ?? (await this.release(version))),
      ...(binding && { commit: binding.commit }),
      ...(await this.origin.describe?.(version)),
    };
    if (!sha256) return { kind: 'module', ...facts, note: 'The README is shown once this version is stored.' };
    const open = async (): Promise<OpenFile> => (await this.findVersion(version)).open();
    const omissions = subdir && this.parts.ownNamespaces.includes(this.address) ? await readOmissions(open) : [];
    if (omissions.length > 0) facts.warnings = [...(facts.warnings ?? []), ...omissions];
    return { kind: 'module', ...facts, sha256, ...(await this.parts.readmes.read(sha256, subdir, open)) };
  }

  /**
   * Returns the name of a version's package, with its SHA-256 once it is stored. Does not make the package. For a source
   * that cannot be mirrored, such as S3, returns `elsewhere`: the address at which clients fetch it themselves.
   * @throws NOT_FOUND, SEALED, INTEGRITY
   */
  async locate(version: Version) {
    this.rules.select(version);
    const stored = await this.findStoredIfKnown(version);
    if (!stored) refuseIfSealed(this.view, `package of ${this.address} ${version}`);
    if (!stored) await this.checkWithCooldown(version); // its record may be older than the cooldown
    const { location, package: name } = stored ?? (await this.release(version));
    if ('elsewhere' in location) {
      if (this.parts.config.modules.unsupported === 'pass') return location;
      const message = `${this.address} ${version} is in s3, gcs, hg or oci and cannot be mirrored`;
      const hint = 'with modules.unsupported: pass, clients fetch it themselves';
      throw new LarderError('NOT_MIRRORED', message, { hint });
    }
    const { subdir, binding } = location;
    return { package: name, subdir, sha256: stored?.sha256, anyCase: stored?.anyCase, binding };
  }

  /**
   * Returns the SHA-256 of a package that `locate` has not found, if its file is in the store after all. This or another
   * replica may have stored it a moment ago, or its record or hash file may be lost. It may then have to be made again.
   * @param name of the package, from `locate`
   */
  async recoverSha256(version: Version, name: string): Promise<string | undefined> {
    const { artifacts, catalog } = this.parts;
    const { path } = this.stored.placeOf(name);
    if (!(await this.store.withoutOutage(artifacts.settle(path).then(() => catalog.confirm(path))))) return undefined;
    const recover = async (): Promise<string | undefined> => {
      await (await this.findVersion(version)).store();
      return (await this.findVersion(version)).sha256;
    };
    const recovering = recover().catch(() => undefined); // the client gets the error when it downloads the package
    return unlessLate(this.startedAt + CHECKSUM_WAIT_MS - performance.now(), recovering);
  }

  /** Returns the package of a version, which is made when it is first opened. It may be shared with other modules. */
  async findVersion(version: Version): Promise<Download> {
    this.rules.select(version);
    const recorded = async (): Promise<ModuleRelease | undefined> =>
      (await this.findStored(version)) ?? this.parts.packages.readRecord(this.stored.recordOf(version));
    const release = (await this.store.withoutOutage(recorded())) ?? (await this.release(version));
    const own = `${this.address.path}/${version}`;
    const path = release.twinSha256 && !(await this.findStoredIfKnown(version)) ? own : release.package;
    const download = await this.openPackage(path, version);
    if (path !== own || download.size !== undefined || this.view.isSealed()) return download;
    const open = async (): Promise<Download> => this.openPackage(await this.choosePackage(version, release), version);
    return {
      ...download,
      open: async () => (await open()).open(),
      store: async (onBytes) => (await open()).store(onBytes),
    };
  }

  /**
   * Chooses the package for a version that is not stored yet, and returns its path: that of the twin if both spellings
   * have the same bytes, and otherwise its own. Each registry decides whether the case of letters matters, so only the
   * bytes can tell.
   */
  private choosePackage(version: Version, release: ModuleRelease): Promise<string> {
    const own = `${this.address.path}/${version}`;
    const choose = async (): Promise<string> => {
      const twin = await this.findTwin(version).catch((error) => {
        if (!(error instanceof LarderError)) throw error; // otherwise this spelling is fetched by itself
      });
      const isSame = twin && twin.sha256 === (await this.hashPackage(own, version));
      const path = isSame ? twin.package : own;
      if (isSame || release.twinSha256)
        await this.store.writeRecord(this.stored.recordOf(version), {
          ...release,
          package: path,
          twinSha256: isSame ? twin.sha256 : undefined,
        });
      return path;
    };
    const key = `${this.address.hostname}/${own}`;
    return this.parts.twinSearches.run(key, choose);
  }

  /** Stores the twin's package, and returns its record. The twin is the spelling that was fetched first; undefined if that is this one. */
  private async findTwin(version: Version): Promise<StoredRelease | undefined> {
    const { hostname, path } = this.address;
    const open = (spelling: string): MirroredModule =>
      this.parts.openTwin(Module.at(`${hostname}/${spelling}`), this.view);
    const lowerCase = path.toLowerCase();
    // Earlier releases of Larder did not note which spelling came first, so a stored lower-case one counts as first.
    const findFirst = async (): Promise<string> =>
      lowerCase !== path && (await this.store.withoutOutage(open(lowerCase).stored.find(version))) ? lowerCase : path;
    const key = `spelling ${hostname}/${lowerCase} ${version}`;
    const { value: first } = await this.view.metadata.read(key, Number.POSITIVE_INFINITY, findFirst);
    if (first === path) return undefined;
    const twin = open(first);
    const stored = await this.store.withoutOutage(twin.stored.find(version));
    if (stored) return stored;
    await (await twin.openPackage(`${first}/${version}`, version)).store();
    return twin.stored.find(version);
  }

  /** Makes a package only to return its SHA-256. */
  private async hashPackage(path: string, version: Version): Promise<string> {
    const digest = createHash('sha256');
    for await (const chunk of (await this.packWithRetry(path, version, undefined)).body) digest.update(chunk);
    return digest.digest('hex');
  }

  /**
   * Returns a package by its name in the store.
   * @param name the last part of its path
   * @param upload the bytes of the package during an import; call `importVersion` before, which records their hash
   */
  async findPackage(name: string, upload?: Incoming): Promise<Download> {
    if (!isVersion(name) && !/^[\w-]{43}$/.test(name)) throw this.noPackage(name);
    const path = `${this.address.path}/${name}`;
    if (isVersion(name)) {
      this.rules.select(name);
      await this.findStoredIfKnown(name); // throws if the record is damaged or disagrees with the binding
    } else await this.checkShared(path, upload !== undefined);
    return this.openPackage(path, name, upload);
  }

  /** Refuses a shared package if the policy refuses a version that uses it. A version with a damaged record counts as one. */
  private async checkShared(path: string, isImport: boolean): Promise<void> {
    for (const record of await this.stored.listRecords()) {
      if (!record.isDamaged && record.path !== this.stored.placeOf(path).path) continue;
      if (isImport) this.rules.select(record.content.version);
      else await this.checkWithCooldown(record.content.version);
    }
  }

  /** @param name the version or package that was requested */
  private async openPackage(path: string, name: string, upload?: Incoming): Promise<Download> {
    const place = this.stored.placeOf(path);
    if (!this.view.isSealed()) await this.parts.confirmPackage(place.path);
    return this.downloadOf({
      ...place,
      name: `${this.address} ${name}`,
      maxBytes: Number.POSITIVE_INFINITY, // `modules.limits` apply
      expectedSha256: async () => upload && ((await place.recordedSha256()) ?? Promise.reject(this.noPackage(name))),
      fetch: async (_offset, signal) => upload ?? this.packWithRetry(path, name, signal),
      hash: (sha256) => sha256,
    });
  }

  /** Tells whether `importVersion` would take a version, and changes nothing. @throws NOT_ALLOWED, INTEGRITY, STORAGE */
  async checkImport(version: Version, exported: ExportedVersion): Promise<void> {
    await this.parts.bindings.checkImport(this.address, version, exported, await this.findStored(version));
  }

  /** Binds and records a version of an export. Its package is uploaded afterwards. @throws as `checkImport` */
  async importVersion(version: Version, exported: ExportedVersion): Promise<void> {
    const { binding, subdir: directory } = exported;
    await this.checkImport(version, exported);
    if (await this.stored.find(version)) return;
    if (binding) await this.parts.bindings.keep(this.address, version, { ...binding, directory }, 'in the export');
    if (await this.isOfUnknownCommit(version)) await this.stored.distrust(version);
    await this.stored.importVersion(version, exported);
  }

  protected override async notePrivate(): Promise<void> {
    await this.parts.ownNamespaces.notePrivate(this.address);
    this.rules.select(this.subject.version);
  }

  protected async listStored(): Promise<ListedVersion[]> {
    const versions = await this.stored.listVersions();
    return versions.map((version) => ({ version, published: version, protocols: [], platforms: [] }));
  }

  /** Assumes that a new version has its files at the same host as the newest stored version. */
  protected override async findStoredFileHost(stored: readonly ListedVersion[]): Promise<URL | undefined> {
    const newest = stored
      .map(({ version }) => version)
      .sort(compareVersions)
      .at(-1);
    // One damaged record must not fail the list of all versions.
    const release = newest && (await this.store.withoutOutage(this.stored.find(newest).catch(ignore('INTEGRITY'))));
    if (!release || !('source' in release.location)) return undefined;
    const { source } = release.location;
    const hosts = this.parts.config.git;
    const url = new URL('git' in source ? source.git : source.archive);
    return 'git' in source ? targetOf(hosts, url, rightsOf(this.upstream, hosts, url)) : url;
  }

  /** The package of a module may be in the directory of any other module of its registry. */
  protected override get artifactRoot(): string {
    return moduleLayout.directoryOf(this.address.hostname);
  }

  /** Returns undefined when the package of the version is not stored, and during an outage of the store. */
  private findStoredIfKnown(version: Version): Promise<StoredRelease | undefined> {
    return this.store.withoutOutage(this.findStored(version));
  }

  /**
   * Returns the record of a version whose package is stored, with the binding of an own module.
   * @throws INTEGRITY when the record is damaged, or disagrees with the binding; STORAGE
   */
  private async findStored(version: Version): Promise<StoredRelease | undefined> {
    const stored = await this.stored.find(version).catch(async (error) => {
      if (!hasCode(error, 'INTEGRITY')) throw error;
      await this.stored.restoreRecord(version, await this.view.metadata.findCached(this.releaseKey(version)));
      return this.stored.find(version);
    });
    if (!stored) return undefined;
    // Clients go on getting the stored bytes while the bindings cannot be read. Operators get the error.
    const isForClient = this.view.client !== undefined && this.view.client !== OPERATOR;
    const bound = await this.parts.bindings
      .read(this.address)
      .catch((error): Bound | Promise<never> => (isForClient ? {} : Promise.reject(error)));
    requireAgreement(this.address, version, stored, bound);
    if (stored.location.binding || !bound[version]) return stored;
    const { tag, commit, date } = bound[version]; // a record of 0.4 has no binding
    return { ...stored, location: { ...stored.location, binding: { tag, commit, date } } };
  }

  /**
   * Whether a package of an own module has lost its record. Only the record tells its commit, so a new record must not
   * adopt the package: the version may be bound to another commit now.
   */
  private async isOfUnknownCommit(version: Version): Promise<boolean> {
    return this.parts.ownNamespaces.includes(this.address) && this.stored.hasLostRecord(version);
  }

  /** Returns where the files of a version are and which package it has, from the cache or else from the origin. */
  private async release(version: Version, freshMs = this.parts.freshness.versions): Promise<ModuleRelease> {
    if (await this.store.withoutOutage(this.isOfUnknownCommit(version))) {
      refuseIfSealed(this.view, `record of ${this.address} ${version}`);
      await this.stored.distrust(version);
    }
    const load = async () => {
      const location = await this.askLocation(version);
      const hidden = hideLocation(location, this.parts.secrets);
      const release = hidden
        ? { location: hidden, package: `${this.address.path}/${version}`, isHidden: true }
        : { location, package: await this.packageOf(version, location) };
      // A version whose package is stored keeps it, wherever the registry points now.
      if (!(await this.findStoredIfKnown(version)))
        await this.store.writeRecord(this.stored.recordOf(version), release);
      return release;
    };
    const isComplete = ({ location }: ModuleRelease) => 'source' in location || 'elsewhere' in location; // an import has neither
    const question = { record: this.stored.recordOf(version), schema: moduleReleaseSchema, freshMs, load, isComplete };
    return (await this.readRelease(version, question)).value;
  }

  private async askLocation(version: Version): Promise<BoundLocation> {
    const listed = await this.find(version);
    return this.ask((origin) => origin.location(listed));
  }

  /**
   * Returns the path of a version's package. Modules at one git revision share a package, so that the mirror fetches
   * the repository once. That package is in the directory of the module that was requested first. It has a record of
   * its own, because the registry may name another source for that module by the time the package is made.
   */
  private async packageOf(version: Version, location: BoundLocation): Promise<string> {
    const source = 'source' in location && 'git' in location.source ? location.source : undefined;
    const isFixed = source?.ref?.includes(version) || /^[0-9a-f]{40}$/.test(source?.ref ?? ''); // else it may be a branch
    if (!isFixed || !this.origin.sharesPackages) return `${this.address.path}/${version}`;
    const id = hash('sha256', JSON.stringify(source), 'base64url');
    const { hostname, path } = this.address;
    const { metadata } = this.view;
    const key = `repository ${hostname} ${id}`;
    const { value } = await metadata.read(key, Number.POSITIVE_INFINITY, async () => `${path}/${id}`);
    const release: ModuleRelease = { location, package: value };
    await this.store.writeRecord(recordBeside(packagePath(hostname, value)), release);
    return value;
  }

  private noPackage(name: string): LarderError {
    return new LarderError('NOT_FOUND', `${this.address} has no package ${JSON.stringify(name.slice(0, 100))}`);
  }

  /** Makes a package. Requests its location again if that has expired: some are valid for only seconds. */
  private packWithRetry(path: string, name: string, signal: AbortSignal | undefined): Promise<Incoming> {
    const pack = (freshMs?: number): Promise<Incoming> =>
      this.withNewDeadline(() => this.pack(path, name, signal, freshMs));
    return pack().catch((error) => {
      if (hasCode(error, 'UPSTREAM_REFUSED', 'NOT_FOUND')) return pack(0);
      throw error;
    });
  }

  private async pack(path: string, name: string, signal: AbortSignal | undefined, freshMs?: number) {
    if (isVersion(name)) await this.checkWithCooldown(name); // its record may be older than the cooldown
    const isShared = !isVersion(posix.basename(path));
    const sharedRecord = recordBeside(packagePath(this.address.hostname, path));
    // The name of a shared package is the hash of its source, so its own record can be made again if it is damaged.
    let release =
      isShared && (await this.store.withoutOutage(this.store.readRecord(sharedRecord, moduleReleaseSchema)));
    if (!release && isVersion(name)) release = await this.release(name, freshMs);
    if (!release || (isShared && release.package !== path)) throw this.noPackage(name);
    const location = release.isHidden && isVersion(name) ? await this.askLocation(name) : release.location;
    if ('elsewhere' in location) throw this.noPackage(name);
    const fetchFiles = (workspace: Workspace) => this.ask((origin) => origin.fetchFiles(location, workspace, name));
    const source = { host: urlOf(location.source).host, requestedAt: performance.now() };
    const file = await this.parts.packer.pack(nameOf(location.source, this.parts.secrets), fetchFiles, { signal });
    return { body: file.createReadStream(), offset: 0, size: (await file.stat()).size, source };
  }
}

/** Removes the secret paths of configured URLs from a location, before it is stored. Returns undefined when it has none. */
function hideLocation(location: BoundLocation, secrets: SecretPaths): BoundLocation | undefined {
  if ('elsewhere' in location) return undefined;
  const { source } = location;
  const url = 'git' in source ? source.git : source.archive;
  const hidden = secrets.hide(url, new URL(url).host);
  if (hidden === url) return undefined;
  return { ...location, source: 'git' in source ? { ...source, git: hidden } : { ...source, archive: hidden } };
}
