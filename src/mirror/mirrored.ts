import type * as z from 'zod';
import type { KindName, Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import type { Artifact } from '../cache/artifact.ts';
import type { HostState } from '../cache/host-state.ts';
import type { Fetched } from '../cache/metadata-cache.ts';
import { Validity } from '../cache/validity.ts';
import { unlessLate } from '../common/async.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import type { Layout } from '../storage/layout.ts';
import { WITHDRAWN_FILE } from '../storage/listing.ts';
import type { HostHealth } from '../upstream/health/health.ts';
import type { ListedVersion, VersionList } from '../upstream/registry/version-list.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { ClientRules } from './client-rules.ts';
import { type Ages, type CooldownParts, findRefusal, readAges } from './cooldown.ts';
import { type DatedAddress, type Publication, readDates } from './dates.ts';
import type { Download } from './download.ts';
import { confirmToken, type TokenParts } from './forwarded-tokens.ts';
import { hasAdditions, noteAdditions, selectDisplacing } from './new-versions.ts';
import { findOmission, makeOffer, type Offer } from './offer.ts';
import type { DateSource, Origin } from './origin.ts';
import type { Outages } from './outages.ts';
import { RequestStore, type StoreParts } from './request-store.ts';
import type { UsedLists } from './used-lists.ts';
import { refuseIfSealed, type View } from './view.ts';
import { noteWithdrawn } from './withdrawn.ts';
import { readWithheld } from './withheld.ts';

/** How long a request to a sealed mirror waits for downloads that are being moved into the store. */
const SETTLE_MS = 6_000;

/** The dependencies of every kind of content that has versions. */
export interface VersionParts extends StoreParts, CooldownParts, TokenParts {
  readonly health: HostHealth;
  readonly outages: Outages;
  readonly usedLists: UsedLists;
}

/** How to read and fetch a release: the origin's metadata for one version, such as its files and checksums. */
interface ReleaseQuery<T> {
  /** The path of the release's record in the store. */
  readonly record: string;
  readonly schema: z.ZodType<T>;
  readonly freshMs: number;
  /** Fetches the release from the origin, and writes the record. @param cached the cached release, if any */
  readonly load: (cached: T | undefined) => Promise<T>;
  /** An incomplete release expires within seconds. */
  readonly isComplete: (release: T) => boolean;
}

/**
 * Serves one address, such as a provider or a module, for the duration of one request. It combines the origin's
 * metadata, which it reads through the metadata cache, with the stored files, and applies the policy. While the origin
 * is slow or failing, it serves stale metadata and stored files. A subclass adds the files of its kind.
 */
export abstract class Mirrored<
  A extends object = object,
  O extends Origin = Origin,
  P extends VersionParts = VersionParts,
> {
  /** Tells `ResponseCache` how long it may reuse a response that was built from this object's results. */
  readonly validity = new Validity();
  /** Set by `offer`. `ResponseCache` calls it to count the requests that it serves with the cached response. */
  countUses: ((count: number) => void) | undefined;
  /**
   * When the request began, by `performance.now()`. All waits of this object share one deadline that counts from here,
   * so each request needs an object of its own. Only `withNewDeadline` resets it.
   */
  protected startedAt = performance.now();
  protected readonly directory: string;
  protected readonly rules: ClientRules;
  protected readonly store: RequestStore;
  /** Whether blocked versions stay in the list, because clients show a reason only when a download fails. */
  protected readonly listsBlocked: boolean = false;
  /** Set by `versionsSince` until the list has been read. */
  private listNewerThan: number | undefined;

  /**
   * @param store that of another object for the same request, so that the request waits for a silent store only once
   * @throws a refusal of the policy
   */
  constructor(
    protected readonly parts: P,
    protected readonly view: View,
    readonly layout: Layout,
    protected readonly origin: O,
    readonly address: A,
    store?: RequestStore,
  ) {
    this.rules = new ClientRules(parts.policy, view.client, { kind: layout.kind, address: `${address}` });
    this.store = store ?? new RequestStore(parts, view, this.validity);
    const directory = layout.directoryOf(`${address}`);
    this.directory = directory;
    this.validity.while(parts.catalog.watch(directory), () => parts.catalog.renew(directory));
    this.validity.while(parts.policy.watch());
    const wasSealed = view.isSealed();
    this.validity.while(() => view.isSealed() === wasSealed);
  }

  /** Describes a version for its page in the web UI. Fetches no artifact. @throws NOT_FOUND, a refusal of the policy */
  abstract describe(version: Version): Promise<{ readonly kind: KindName }>;

  /** Lists the versions that can be served without the origin. @throws STORAGE */
  protected abstract listStored(): Promise<ListedVersion[]>;

  /** Records that another Larder marks the address as private, and then checks the client's access again. */
  protected notePrivate?(): Promise<void>;

  /** What the client wants: the address, with the version once it has asked for one. */
  get subject(): Subject {
    return this.rules.subject;
  }

  get upstream(): Upstream {
    return this.origin.upstream;
  }

  get listHost(): HostState {
    return this.healthOf(() => [this.origin.listHost]);
  }

  /**
   * Lists the versions that a client may use: the origin's and the stored ones. A sealed mirror lists only stored ones.
   * @param isSufficient whether a cached list has what the caller needs. If not, the list expires within seconds.
   * @throws NOT_FOUND, SEALED
   */
  async versions(isSufficient?: (versions: Version[]) => boolean): Promise<Fetched<Offer>> {
    const stored = await this.listStoredIfKnown();
    if (stored.length === 0) refuseIfSealed(this.view, `${this.address}`);
    const result = await this.readList(this.view.isSealed() ? undefined : isSufficient);
    const isSealed = this.view.isSealed();
    const ages = await this.readAges(isSealed ? [] : result.value.versions, async () => stored);
    const sources = { list: result.value, stored, ages, isSealed, listsBlocked: this.listsBlocked };
    const stale = this.store.outage ?? ages.missingDates;
    return { ...(stale && { stale }), ...result, value: makeOffer(sources, this.rules, this.validity) };
  }

  /**
   * Lists the versions for a client that will choose one and download it. During an outage, it omits new versions that
   * are not stored and that the client might prefer to a stored one. So an `init` that has worked before still works.
   * @throws as `versions`; UPSTREAM_UNREACHABLE when all versions are held back because their dates cannot be read
   */
  async offer(): Promise<Fetched<Offer>> {
    const result = await this.versions();
    const { kind, address } = this.subject;
    const { usedLists } = this.parts;
    const { hostname, forwardsToken } = this.upstream;
    // Only clients have a token for such a registry, so its lists cannot be refreshed ahead.
    if (!forwardsToken) this.countUses = (count) => usedLists.note(kind, address, count);
    this.countUses?.(1);
    if (result.value.missingDates && result.value.versions.length === 0) throw result.value.missingDates;
    const displacing = selectDisplacing(result.value);
    if (displacing.length === 0) return result;
    const storedHost = await this.findStoredFileHost(result.value.stored);
    const fileHost = this.healthOf(() => [storedHost ?? this.origin.fileHost]);
    const { listHost, startedAt, validity } = this;
    const { deadlineMs } = this.view.metadata.options;
    const request = { address, hostname, listHost, fileHost, startedAt, deadlineMs, validity };
    return this.parts.outages.hide(result, displacing, request);
  }

  /**
   * Like `versions`, but fetches the list even if the cached one is fresh. If that fails, the result is stale.
   * @param time what was released before it must be listed; in milliseconds since the epoch
   */
  versionsSince(time: number, isSufficient?: (versions: Version[]) => boolean): Promise<Fetched<Offer>> {
    // Without a client's token, a registry that needs one may respond with "not found", which would be cached for all.
    if (!this.view.isSealed() && !this.upstream.forwardsToken) this.listNewerThan = time;
    return this.versions(isSufficient);
  }

  /**
   * Lists the versions that `offer` would keep during an outage although they are not stored, so that a client which
   * chooses one fails. In a sealed view, it sends no request.
   */
  async listUnstoredInOutage(): Promise<Pick<Offer, 'versions' | 'withheld'>> {
    const list = await this.findCachedList();
    if (!list) return { versions: [], withheld: [] };
    const stored = await this.listStored();
    const dates = this.dateSource;
    const source: DateSource | undefined = dates && {
      ...dates,
      fetch: (options) => this.ask(() => dates.fetch(options)),
    };
    const ages = await this.readAges(list.versions, async () => stored, { ...this.datedAddress, source });
    const sources = { list, stored, ages, isSealed: false, listsBlocked: this.listsBlocked };
    const offer = makeOffer(sources, this.rules, this.validity);
    const others = new Set([...stored.map(({ version }) => version), ...selectDisplacing(offer)]);
    return { versions: offer.versions.filter(({ version }) => !others.has(version)), withheld: offer.withheld };
  }

  /** Returns the publication dates that the origin provides. */
  readDates(wanted: readonly Version[]): Promise<Publication> {
    return readDates(this.parts, this.datedAddress, { wanted, canDoWithout: false });
  }

  /** Returns when any replica has last fetched the list, in milliseconds since the epoch. */
  findListedAt(): Promise<number> {
    return this.view.metadata.findFetchedAt(this.listKey);
  }

  /** Fetches the list of versions in the background, before the cached one expires. */
  refreshList(): Promise<void> {
    return this.view.metadata.refresh(this.listKey, (earlier) => this.fetchList(earlier, true), hasAdditions);
  }

  /** While the mirror is sealed, waits for files that clients have just received and that are not in the store yet. */
  async settle(): Promise<void> {
    if (this.view.isSealed()) await unlessLate(SETTLE_MS, this.parts.artifacts.settle(`${this.artifactRoot}/`));
  }

  /** With `credentials.forward`, checks that the registry lets this client see the address. @throws UNAUTHENTICATED */
  async confirmAccess(): Promise<void> {
    const { parts, upstream, startedAt, validity } = this;
    const { client } = this.view;
    if (!upstream.forwardsToken || !client || client.hasTicket) return;
    const request = async (asked: Upstream): Promise<void> => {
      const list = await this.ask((origin) => origin.versions(undefined, asked));
      // Cache this list, so that the same client does not wait for a slow registry twice.
      await this.readList(undefined, (earlier) => this.annotateList(earlier, list));
    };
    await confirmToken(parts, upstream, client, `${this.address}`, request, {
      startedAt,
      validity,
      hosts: this.listHost,
    });
  }

  /**
   * Applies all rules to a version, including the cooldown, even if its release is cached.
   * @throws a refusal of the policy
   */
  async checkWithCooldown(version: Version): Promise<void> {
    this.rules.select(version);
    if (!this.view.client || this.view.isSealed() || !this.rules.hasCooldown) return;
    if (!(await this.listStoredIfKnown()).some((each) => each.version === version)) await this.find(version);
  }

  /** The directory that contains all artifacts of this address. */
  protected get artifactRoot(): string {
    return this.directory;
  }

  protected get dateSource(): DateSource | undefined {
    return this.origin.dates;
  }

  protected get releaseHosts(): HostState {
    return this.parts.health.of(() => this.origin.releaseHosts);
  }

  /** Returns the host that has the files, if the records of stored versions name it. */
  protected async findStoredFileHost(_stored: readonly ListedVersion[]): Promise<URL | undefined> {
    return undefined;
  }

  /**
   * Returns the versions that their publisher has withdrawn.
   * @param unlisted the stored versions that the origin does not list
   * @param list undefined when the origin does not have the address at all
   */
  protected async selectWithdrawn(
    unlisted: readonly ListedVersion[],
    list: VersionList | undefined,
    earlier: VersionList | undefined,
  ): Promise<Version[]> {
    const versions = unlisted.map(({ version }) => version);
    // Only versions that the origin has listed before count. The others were imported, and it may never have had them.
    if (!list) return versions.filter((version) => earlier?.versions.some((each) => each.version === version));
    const withheld = new Set(readWithheld(`${this.address}`, list).map(({ version }) => version));
    return findOmission(list) ? [] : versions.filter((version) => !withheld.has(version));
  }

  /** Every request to the origin goes through this method, so that a sealed view sends none. @throws SEALED */
  protected async ask<T>(request: (origin: O) => Promise<T>): Promise<T> {
    if (this.view.isSealed())
      throw new LarderError('SEALED', `the mirror is sealed and does not ask ${this.upstream.hostname}`);
    return request(this.origin);
  }

  /** Describes an artifact without fetching it. Each step of its download has a deadline of its own. */
  protected async downloadOf(original: Artifact): Promise<Download> {
    const { artifacts } = this.parts;
    const artifact: Artifact = {
      ...original,
      expectedSha256: () => this.withNewDeadline(() => original.expectedSha256()),
      fetch: (offset, signal) => this.withNewDeadline(() => original.fetch(offset, signal)),
    };
    const stored = await this.store.withoutOutage(artifacts.stored.find(artifact));
    return {
      size: stored?.size,
      sha256: stored?.sha256,
      open: () => artifacts.open(artifact),
      store: (onBytes) => artifacts.store(artifact, onBytes),
      beginEarly: () => {
        if (!stored && !this.store.outage && !this.view.isSealed()) artifacts.beginEarly(artifact);
      },
      link: () => artifacts.link(artifact),
    };
  }

  /**
   * Restarts the deadline for a step of a download that may fetch metadata. Waiting for the store, another replica or
   * an earlier transfer may have used up the request's deadline.
   */
  protected withNewDeadline<T>(step: () => Promise<T>): Promise<T> {
    this.startedAt = performance.now();
    return step();
  }

  /** Returns a version's entry in the origin's list. @throws NOT_FOUND, SEALED; NOT_ALLOWED during its cooldown */
  protected async find(version: Version): Promise<ListedVersion> {
    refuseIfSealed(this.view, `${this.address} ${version}`);
    const { value, stale } = await this.readList((versions) => versions.includes(version));
    const found = value.versions.find((listed) => listed.version === version);
    if (!found) {
      const withheld = readWithheld(`${this.address}`, value).find((each) => each.version === version);
      if (withheld) throw withheld.refusal;
      // A stale list may lack a version that exists.
      throw stale ?? new LarderError('NOT_FOUND', `${this.upstream.hostname} does not list ${this.address} ${version}`);
    }
    const ages = await this.readAges(value.versions, () => this.listStoredIfKnown());
    const refusal = findRefusal(this.rules, version, ages);
    if (refusal && !(await this.listStoredIfKnown()).some((stored) => stored.version === version)) throw refusal;
    return found;
  }

  /**
   * Returns the release of a version through the metadata cache. The release's record in the store decides how long the
   * cached release is fresh, and is the fallback if none is cached.
   */
  protected async readRelease<T>(
    version: Version,
    { record, schema, freshMs, load, isComplete }: ReleaseQuery<T>,
  ): Promise<Fetched<T>> {
    const { store } = this;
    this.rules.select(version);
    const recorded = await store.withoutOutage(store.readRecord(record, schema));
    // If the record exists, the cached release is fresh for `freshMs`. If it is missing, the release is fetched now,
    // because operators remove a record to force that. If the store is down, the cached release does not expire,
    // because a new one could not be compared with the record.
    const isUnreadable = recorded === undefined && store.outage !== undefined && freshMs > 0;
    const maxAgeMs = isUnreadable ? Number.POSITIVE_INFINITY : recorded ? freshMs : 0;
    // A concurrent request may have written the record since it was read above. Then no fetch is needed.
    const loadUnlessRecorded = async (cached: T | undefined): Promise<T> => {
      const isNew = !recorded && (await store.withoutOutage(this.parts.catalog.find(record)));
      const written = isNew ? await store.withoutOutage(store.readRecord(record, schema)) : undefined;
      return written && isComplete(written) ? written : load(cached);
    };
    const reading = this.view.metadata.read(this.releaseKey(version), maxAgeMs, loadUnlessRecorded, {
      startedAt: this.startedAt,
      validity: this.validity,
      isComplete: (release) => (isUnreadable || recorded !== undefined) && isComplete(release),
      findStored: async () => recorded,
      hosts: this.releaseHosts,
    });
    return reading.catch((error) => store.rethrow(error));
  }

  /** Returns the key under which the metadata cache has a copy of the record of a version. */
  protected releaseKey(version: Version): string {
    return `release ${this.directory} ${version}`;
  }

  /** Returns the health of some hosts. For a module, a pause of git's credentials counts too. */
  private healthOf(listHosts: () => readonly (URL | undefined)[]): HostState {
    return this.parts.health.of(listHosts, this.subject.kind === 'module' ? 'git' : 'http');
  }

  /** Like `listStored`, but empty during an outage of the store. */
  private async listStoredIfKnown(): Promise<ListedVersion[]> {
    return (await this.store.withoutOutage(this.listStored())) ?? [];
  }

  /**
   * Fetches the list of versions from the origin, and records which stored versions the publisher has withdrawn.
   * @param isBackground true for a background refresh, in which an unchanged list should cost no request to the store
   */
  private async fetchList(earlier: VersionList | undefined, isBackground = false): Promise<VersionList> {
    const newerThan = this.listNewerThan;
    const list = await this.ask((origin) => origin.versions(earlier, undefined, newerThan)).catch(async (error) => {
      // With a forwarded token, "not found" may only mean that this client cannot see the address.
      if (hasCode(error, 'NOT_FOUND') && !error.answer?.meaning && !this.upstream.forwardsToken)
        await this.updateWithdrawn(undefined, earlier);
      throw error;
    });
    const namesOf = ({ versions }: VersionList): string => versions.map(({ version }) => version).join();
    // If the list is unchanged and nothing is withdrawn, the stored versions need not be compared with it again.
    if (isBackground && earlier?.withdrawn?.length === 0 && namesOf(earlier) === namesOf(list)) {
      const listing = await this.parts.catalog.recall(this.directory).catch(() => undefined);
      if (!listing?.has(WITHDRAWN_FILE)) return { ...noteAdditions(earlier, list), withdrawn: [] };
    }
    return this.annotateList(earlier, list);
  }

  /** Returns a fetched list, annotated with the versions that were added and those that were withdrawn. */
  private async annotateList(earlier: VersionList | undefined, list: VersionList): Promise<VersionList> {
    return { ...noteAdditions(earlier, list), withdrawn: await this.updateWithdrawn(list, earlier) };
  }

  /** Records which stored versions are withdrawn, and returns them. A failure of the store does not fail the list. */
  private async updateWithdrawn(
    list: VersionList | undefined,
    earlier: VersionList | undefined,
  ): Promise<readonly Version[] | undefined> {
    const { catalog, logger } = this.parts;
    const listed = new Set(list?.versions.map(({ version }) => version));
    let withdrawn = earlier?.withdrawn?.filter((version) => !listed.has(version));
    try {
      const stored = this.store.outage ? undefined : await this.store.withoutOutage(this.listStored());
      if (!stored) return withdrawn;
      const unlisted = stored.filter(({ version }) => !listed.has(version));
      withdrawn = [...(withdrawn ?? []), ...(await this.selectWithdrawn(unlisted, list, earlier))];
      return (await this.store.withoutOutage(noteWithdrawn(catalog, this.directory, withdrawn, listed))) ?? withdrawn;
    } catch (error) {
      if (!hasCode(error, 'STORAGE', 'INTEGRITY')) throw error;
      logger.warn('withdrawn versions could not be noted', { address: `${this.address}`, error });
      return withdrawn;
    }
  }

  /**
   * Returns the origin's list of versions through the metadata cache. If the origin has an outage and no cached list
   * can be served, the fallback is an empty list marked as stale, provided that versions are stored. `versions` then
   * adds the stored ones.
   * @param isSufficient as for `versions`
   */
  protected async readList(
    isSufficient?: (versions: Version[]) => boolean,
    fetchList = (earlier: VersionList | undefined) => this.fetchList(earlier),
  ): Promise<Fetched<VersionList>> {
    const freshMs = this.listNewerThan === undefined ? this.parts.freshness.versions : 0;
    const reading = this.view.metadata.read(this.listKey, freshMs, fetchList, {
      startedAt: this.startedAt,
      validity: this.validity,
      isComplete: ({ versions }) => isSufficient?.(versions.map(({ version }) => version)) ?? true,
      isDoubtful: ({ versions }) => versions.length === 0,
      isCurrent: (list) => this.origin.isCurrent?.(list) ?? true,
      findStored: async () =>
        (await this.listStoredIfKnown()).length > 0 ? { versions: [], warnings: [] } : undefined,
      isStoredPartial: true,
      hosts: this.listHost,
    });
    const list = await reading.catch((error) => this.store.rethrow(error));
    this.listNewerThan = undefined;
    if (list.value.isPrivate) await this.notePrivate?.();
    return list;
  }

  /** Returns the cached list, however old it is. */
  protected findCachedList(): Promise<VersionList | undefined> {
    return this.view.metadata.findCached(this.listKey);
  }

  protected get listKey(): string {
    return `versions ${this.directory}`;
  }

  private async readAges(
    listed: readonly ListedVersion[],
    listStored: () => Promise<ListedVersion[]>,
    dated?: DatedAddress,
  ): Promise<Ages> {
    const { parts, rules, directory, startedAt } = this;
    if (!rules.hasCooldown) return { since: {} };
    return readAges(parts, dated ?? this.datedAddress, { rules, directory, listed, listStored, startedAt });
  }

  private get datedAddress(): DatedAddress {
    return {
      address: `${this.address}`,
      source: this.dateSource,
      isOptional: !this.rules.hasCooldown,
      metadata: this.view.metadata,
      validity: this.validity,
    };
  }
}
