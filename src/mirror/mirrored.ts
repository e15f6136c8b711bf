import type * as z from 'zod';
import type { KindName, Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import { unlessLate } from '../async.ts';
import type { Artifact } from '../cache/artifact.ts';
import type { Answer, HostState } from '../cache/metadata-cache.ts';
import { Validity } from '../cache/validity.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Layout } from '../storage/layout.ts';
import { WITHDRAWN_FILE } from '../storage/listing.ts';
import type { HostHealth } from '../upstream/health.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../upstream/version-list.ts';
import { ClientRules } from './client-rules.ts';
import { type Ages, type CooldownParts, findRefusal, readAges } from './cooldown.ts';
import type { DatedAddress } from './dates.ts';
import { type Publication, readDates } from './dates.ts';
import type { Download } from './download.ts';
import { confirmToken, type TokenParts } from './forwarded-tokens.ts';
import { hasAdditions, type News, noteAdditions, selectDisplacing } from './new-versions.ts';
import { isPartial, leaveOutInOutage, makeOffer, type Offer } from './offer.ts';
import type { DateSource, Origin } from './origin.ts';
import { RequestStore, type StoreParts } from './request-store.ts';
import type { UsedLists } from './used-lists.ts';
import { refuseIfSealed, type View } from './view.ts';
import { noteWithdrawn } from './withdrawn.ts';
import { readWithheld } from './withheld.ts';

/** How long a request to a sealed mirror waits for downloads that are being moved into the store. */
const SETTLE_MS = 6_000;

/** What every kind with versions needs. */
export interface VersionParts extends StoreParts, CooldownParts, TokenParts {
  readonly health: HostHealth;
  readonly usedLists: UsedLists;
}

/** How to read and fetch what an origin says about one version. */
interface ReleaseQuestion<T> {
  /** The path of its record. */
  readonly record: string;
  readonly schema: z.ZodType<T>;
  readonly freshMs: number;
  /** Asks the origin, and writes the record. @param cached the last answer, if the cache has it */
  readonly load: (cached: T | undefined) => Promise<T>;
  /** An incomplete release expires within seconds. */
  readonly isComplete: (release: T) => boolean;
}

/**
 * An address with versions, from its origin and the store, for one request. While the origin is in trouble, its last
 * answers and stored files are used. A subclass adds the files of its kind.
 */
export abstract class Mirrored<
  A extends object = object,
  O extends Origin = Origin,
  P extends VersionParts = VersionParts,
> {
  /** Tells the answer cache for how long everything that this object has returned stays true. */
  readonly validity = new Validity();
  /** Set by `offer`. Counts further requests that get the same answer. */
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
  protected abstract readonly listsBlocked: boolean;

  /** @throws a refusal of the policy */
  constructor(
    protected readonly parts: P,
    protected readonly view: View,
    readonly layout: Layout,
    protected readonly origin: O,
    readonly address: A,
  ) {
    this.rules = new ClientRules(parts.policy, view.client, { kind: layout.kind, address: `${address}` });
    this.store = new RequestStore(parts, view, this.validity);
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

  /** What the client wants: the address, with the version once it has asked for one. */
  get subject(): Subject {
    return this.rules.subject;
  }

  get upstream(): Upstream {
    return this.origin.upstream;
  }

  get listHost(): HostState {
    return this.stateOf(() => [this.origin.listHost]);
  }

  /**
   * Lists the versions that clients can have: those of the origin and those that are stored. While the mirror is sealed,
   * only the latter.
   * @param suffices tells whether a cached list has what the caller wants; one that does not expires within seconds
   * @throws NOT_FOUND, SEALED
   */
  async versions(suffices?: (versions: Version[]) => boolean): Promise<Answer<Offer & News>> {
    const stored = await this.listStoredIfKnown();
    if (stored.length === 0) refuseIfSealed(this.view, `${this.address}`);
    const answer = await this.readList(this.view.isSealed() ? undefined : suffices);
    const isSealed = this.view.isSealed();
    const ages = await this.readAges(isSealed ? [] : answer.value.versions, async () => stored);
    const sources = { list: answer.value, stored, ages, isSealed, listsBlocked: this.listsBlocked };
    const stale = this.store.outage ?? ages.missingDates;
    return { ...(stale && { stale }), ...answer, value: makeOffer(sources, this.rules, this.validity) };
  }

  /**
   * Lists the versions for a client that will choose one and download it. During an outage, leaves out new versions that
   * it would choose instead of a stored one, so that an `init` that has succeeded before succeeds again.
   * @throws as `versions`; UPSTREAM_UNREACHABLE when all versions are held back because their dates cannot be read
   */
  async offer(): Promise<Answer<Offer & News>> {
    const answer = await this.versions();
    const { kind, address } = this.subject;
    const { usedLists } = this.parts;
    const { hostname, forwardsToken } = this.upstream;
    // Only clients have a token for such a registry, so its lists cannot be refreshed ahead.
    if (!forwardsToken) this.countUses = (count) => usedLists.note(kind, address, count);
    this.countUses?.(1);
    if (answer.value.missingDates && answer.value.versions.length === 0) throw answer.value.missingDates;
    const displacing = selectDisplacing(answer.value);
    if (displacing.length === 0) return answer;
    const storedHost = await this.findStoredFileHost(answer.value.stored);
    const fileHost = this.stateOf(() => [storedHost ?? this.origin.fileHost]);
    return leaveOutInOutage(answer, displacing, { hostname, listHost: this.listHost, fileHost }, this.validity);
  }

  /** Returns when versions were published, as far as the origin says. */
  readDates(wanted: readonly Version[]): Promise<Publication> {
    return readDates(this.parts, this.datedAddress, { wanted, canDoWithout: false });
  }

  /** Returns when any replica has last fetched the list, in milliseconds since the epoch. */
  findListedAt(): Promise<number> {
    return this.view.metadata.findFetchedAt(this.listKey);
  }

  /** Asks the origin for its list before a client needs it. */
  refreshList(): Promise<void> {
    return this.view.metadata.refresh(this.listKey, (earlier) => this.fetchList(earlier, true), hasAdditions);
  }

  /** While the mirror is sealed, waits for files that clients have just received and that are not in the store yet. */
  async settle(): Promise<void> {
    if (this.view.isSealed()) await unlessLate(SETTLE_MS, this.parts.artifacts.settle(`${this.artifactRoot}/`));
  }

  /** Asks a registry that gets the client's own token whether the client may see this. @throws UNAUTHENTICATED */
  async confirmAccess(): Promise<void> {
    const { parts, upstream, startedAt, validity } = this;
    const { client } = this.view;
    if (!upstream.forwardsToken || !client || client.hasTicket) return;
    const request = async (asked: Upstream): Promise<void> => {
      const list = await this.ask((origin) => origin.versions(undefined, asked));
      // Cache this answer, so that a slow registry is not asked again for the same list.
      await this.readList(undefined, (earlier) => this.compareList(earlier, list));
    };
    await confirmToken(parts, upstream, client, `${this.address}`, request, {
      startedAt,
      validity,
      hosts: this.listHost,
    });
  }

  /** Applies all rules to a version, also when its release is known. @throws a refusal of the policy */
  async checkWithCooldown(version: Version): Promise<void> {
    this.rules.select(version);
    if (!this.view.client || this.view.isSealed() || !this.rules.hasCooldown) return;
    if (!(await this.listStoredIfKnown()).some((each) => each.version === version)) await this.find(version);
  }

  /** The directory below which all artifacts of this address are. */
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
    return isPartial(list) ? [] : versions.filter((version) => !withheld.has(version));
  }

  /** Every question to the origin goes through this, so that a sealed view asks nobody. @throws SEALED */
  protected async ask<T>(question: (origin: O) => Promise<T>): Promise<T> {
    if (this.view.isSealed())
      throw new LarderError('SEALED', `the mirror is sealed and does not ask ${this.upstream.hostname}`);
    return question(this.origin);
  }

  /** Describes an artifact without fetching it. Each step of its download has a deadline of its own. */
  protected downloadOf(artifact: Artifact): Promise<Download> {
    return this.store.downloadOf({
      ...artifact,
      expectedSha256: () => this.withNewDeadline(() => artifact.expectedSha256()),
      fetch: (offset, signal) => this.withNewDeadline(() => artifact.fetch(offset, signal)),
    });
  }

  /**
   * Gives the origin its full time for the documents that a step of a download needs. The store, another replica or an
   * earlier transfer may have used up the deadline of the request.
   */
  protected withNewDeadline<T>(step: () => Promise<T>): Promise<T> {
    this.startedAt = performance.now();
    return step();
  }

  /** Returns what the origin lists for a version. @throws NOT_FOUND, SEALED; NOT_ALLOWED during its cooldown */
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
   * Returns what the origin says about a version. A cached answer counts only while the store has its record, because
   * operators remove the record to have the origin asked again.
   */
  protected async readRelease<T>(
    version: Version,
    { record, schema, freshMs, load, isComplete }: ReleaseQuestion<T>,
  ): Promise<Answer<T>> {
    const { store } = this;
    this.rules.select(version);
    const recorded = await store.withoutOutage(store.readRecord(record, schema));
    // While the record cannot be read, the cached answer is all that is known of it, and is not replaced.
    const isUnreadable = recorded === undefined && store.outage !== undefined && freshMs > 0;
    const maxAgeMs = isUnreadable ? Number.POSITIVE_INFINITY : recorded ? freshMs : 0;
    // Another request may have loaded the release since the record was looked for.
    const loadOnce = async (cached: T | undefined): Promise<T> => {
      const isNew = !recorded && (await store.withoutOutage(this.parts.catalog.find(record)));
      const written = isNew ? await store.withoutOutage(store.readRecord(record, schema)) : undefined;
      return written && isComplete(written) ? written : load(cached);
    };
    const reading = this.view.metadata.read(this.releaseKey(version), maxAgeMs, loadOnce, {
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

  /** Only modules may come from git. */
  private stateOf(listHosts: () => readonly (URL | undefined)[]): HostState {
    return this.parts.health.of(listHosts, this.subject.kind === 'module' ? 'git' : 'http');
  }

  /** Like `listStored`, but empty during an outage of the store. */
  private async listStoredIfKnown(): Promise<ListedVersion[]> {
    return (await this.store.withoutOutage(this.listStored())) ?? [];
  }

  /** @param isAhead whether no client has asked, so that an unchanged list should cost no request to the store */
  private async fetchList(earlier: VersionList | undefined, isAhead = false): Promise<VersionList> {
    const list = await this.ask((origin) => origin.versions(earlier)).catch(async (error) => {
      // A registry that gets the client's own token may only hide the address from this client.
      if (hasCode(error, 'NOT_FOUND') && !error.answer?.meaning && !this.upstream.forwardsToken)
        await this.updateWithdrawn(undefined, earlier);
      throw error;
    });
    const namesOf = ({ versions }: VersionList): string => versions.map(({ version }) => version).join();
    // If the list is unchanged and nothing is withdrawn, the stored versions need not be compared with it again.
    if (isAhead && earlier?.withdrawn?.length === 0 && namesOf(earlier) === namesOf(list)) {
      const listing = await this.parts.catalog.recall(this.directory).catch(() => undefined);
      if (!listing?.has(WITHDRAWN_FILE)) return { ...noteAdditions(earlier, list), withdrawn: [] };
    }
    return this.compareList(earlier, list);
  }

  /** Returns a new list with what the origin has added and withdrawn. */
  private async compareList(earlier: VersionList | undefined, list: VersionList): Promise<VersionList> {
    return { ...noteAdditions(earlier, list), withdrawn: await this.updateWithdrawn(list, earlier) };
  }

  /** Notes the stored versions that are withdrawn, and returns them. The list is served even if the store fails. */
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
   * Returns the origin's list from the cache; an empty and stale one when the origin is in trouble and something is stored.
   * @param suffices as for `versions`
   */
  protected readList(
    suffices?: (versions: Version[]) => boolean,
    fetchList = (earlier: VersionList | undefined) => this.fetchList(earlier),
  ): Promise<Answer<VersionList>> {
    const reading = this.view.metadata.read(this.listKey, this.parts.freshness.versions, fetchList, {
      startedAt: this.startedAt,
      validity: this.validity,
      isComplete: ({ versions }) => suffices?.(versions.map(({ version }) => version)) ?? true,
      isDoubtful: ({ versions }) => versions.length === 0,
      isCurrent: (list) => this.origin.isCurrent?.(list) ?? true,
      findStored: async () =>
        (await this.listStoredIfKnown()).length > 0 ? { versions: [], warnings: [] } : undefined,
      hosts: this.listHost,
    });
    return reading.catch((error) => this.store.rethrow(error));
  }

  protected get listKey(): string {
    return `versions ${this.directory}`;
  }

  private async readAges(listed: readonly ListedVersion[], listStored: () => Promise<ListedVersion[]>): Promise<Ages> {
    const { parts, rules, directory, startedAt } = this;
    if (!rules.hasCooldown) return { since: {} };
    return readAges(parts, this.datedAddress, { rules, directory, listed, listStored, startedAt });
  }

  private get datedAddress(): DatedAddress {
    return {
      address: `${this.address}`,
      source: this.dateSource,
      metadata: this.view.metadata,
      validity: this.validity,
    };
  }
}
