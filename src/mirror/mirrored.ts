import type * as z from 'zod';
import { Module, type Provider } from '../address/address.ts';
import type { Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import { unlessLate, within } from '../async.ts';
import type { Artifact } from '../cache/artifact-cache.ts';
import type { Answer, HostState } from '../cache/metadata-cache.ts';
import { Validity } from '../cache/validity.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import { parseDisposable } from '../json.ts';
import { type Client, OPERATOR } from '../policy/client.ts';
import type { OpenFile } from '../storage/files.ts';
import { discover, discoveryUrl, serviceUrl } from '../upstream/discovery.ts';
import { apiOf, filesOf } from '../upstream/health.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../upstream/version-list.ts';
import { type Ages, explainMissingDates, readAges } from './cooldown.ts';
import { confirmToken } from './forwarded-tokens.ts';
import { hasAdditions, type News, noteAdditions, selectDisplacing } from './new-versions.ts';
import type { Parts } from './parts.ts';
import { describeWithheld, readWithheld, type Withheld } from './withheld.ts';

/** How long one request waits for the store in all. The registry needs the rest of the client's time. */
const STORE_PATIENCE_MS = 3_000;
/** How long a request to a sealed mirror waits for downloads that are being moved into the store. */
const SETTLE_MS = 6_000;

/** A file for clients: a provider's archive, a module's package or the files of a commit. */
export interface Download {
  /** In bytes; undefined when it is not stored. */
  readonly size: number | undefined;
  /** Hexadecimal; undefined when it is not known yet. */
  readonly sha256: string | undefined;
  /** Fetches the file unless it is stored. */
  open(): Promise<OpenFile>;
  /** Does the same without reading it, which counts as use as well. Resolves when it is stored. */
  store(): Promise<void>;
  /** Asks the upstream for the file, in case the client comes for it within seconds. */
  beginEarly?(): void;
  /** Returns a URL of the bucket for a stored file, with `s3.redirect`. */
  link?(): Promise<string | undefined>;
}

/** The versions that a client is told about, and those that the policy refuses. */
export interface Offer extends VersionList {
  readonly withheld: readonly Withheld[];
  /** Why versions are held back although they may be old enough. */
  readonly missingDates?: LarderError | undefined;
}

interface Registry<A> {
  /** @param earlier is returned if the list has not changed */
  versions(address: A, earlier?: VersionList): Promise<VersionList>;
}

/**
 * A provider or a module, from its registry and the store. While the registry is in trouble, its last answers and
 * stored files are used.
 */
export abstract class Mirrored<A extends Provider | Module = Provider | Module, R extends Registry<A> = Registry<A>> {
  protected readonly kind: 'providers' | 'modules';
  /** What the client wants: the address, with the version once it has asked for one. */
  subject: Subject;
  /** Holds while everything that this object has returned is still true. */
  readonly validity = new Validity();
  /** Set by `offer`. Counts further requests that get the same answer. */
  countUses: ((count: number) => void) | undefined;
  /** An object serves one request, whose answers all have to come in time. */
  protected readonly startedAt = performance.now();
  /** Why the store could not be asked. Nothing is "not found" then, because the store may have it. */
  private outage: LarderError | undefined;
  private storePatienceMs = STORE_PATIENCE_MS;
  protected abstract readonly recordSchema: z.ZodType;

  /**
   * @param client whom the policy is asked about; undefined for maintenance, to which no rule applies
   * @throws a refusal of the policy
   */
  constructor(
    protected readonly parts: Parts,
    readonly upstream: Upstream,
    readonly address: A,
    private readonly client: Client | undefined,
  ) {
    const kind = address instanceof Module ? 'module' : 'provider';
    this.kind = `${kind}s`;
    this.subject = { kind, address: `${address}` };
    this.check();
    const { directory } = this;
    this.validity.while(parts.catalog.watch(directory), () => parts.catalog.renew(directory));
    this.validity.while(parts.policy.watch());
    const wasSealed = parts.isSealed();
    this.validity.while(() => parts.isSealed() === wasSealed);
  }

  /** @param base the URL of its API */
  protected abstract registry(base: string, upstream: Upstream): R;
  protected abstract listStored(): Promise<ListedVersion[]>;

  /**
   * Lists the versions that clients can have: those of the registry and those that are stored. While the mirror is
   * sealed, only the latter. Blocked versions of a module stay in the list, because the CLIs show a reason only when
   * its download fails.
   * @param suffices tells whether a cached list has what the caller wants; one that does not expires within seconds
   * @throws NOT_FOUND, SEALED
   */
  async versions(suffices?: (versions: Version[]) => boolean): Promise<Answer<Offer & News>> {
    const stored = (await this.withoutOutage(this.listStored())) ?? [];
    if (stored.length === 0) this.refuseIfSealed(`${this.address}`);
    const answer = await this.listed(this.parts.isSealed() ? undefined : suffices);
    const isSealed = this.parts.isSealed();
    const available = isSealed ? [] : answer.value.versions;
    const { since: firstSeen, missingDates } = await this.readAges(available, async () => stored);
    const versions = new Map(available.map((listed) => [listed.version, listed]));
    for (const entry of stored) {
      const listed = versions.get(entry.version) ?? entry;
      const platforms = new Set([...listed.platforms, ...entry.platforms]);
      versions.set(entry.version, { ...listed, platforms: [...platforms] });
      delete firstSeen[entry.version]; // what is stored has no cooldown
    }
    const now = Date.now();
    const withheld = [...versions.keys()].flatMap((version) => {
      const refusal = this.refusal(version, firstSeen[version]);
      return refusal ? [{ version, refusal: explainMissingDates(refusal, missingDates) }] : [];
    });
    for (const { version, refusal } of withheld) {
      const heldUntil = this.parts.policy.heldUntil({ ...this.subject, version }, firstSeen[version] ?? 0);
      if (heldUntil > now) this.validity.until(heldUntil);
      if (this.kind === 'providers' || refusal.code !== 'BLOCKED') versions.delete(version);
    }
    const { knownSince = now, added } = answer.value;
    const [isAdded, isStored] = [new Set(added), new Set(stored.map(({ version }) => version))];
    const wasHeld = (version: Version): boolean =>
      firstSeen[version] !== undefined &&
      this.parts.policy.heldUntil({ ...this.subject, version }, firstSeen[version]) > knownSince;
    const newcomers = [...versions.keys()].filter(
      (version) => !isStored.has(version) && (isAdded.has(version) || wasHeld(version)),
    );
    const warnings = [...answer.value.warnings, ...describeWithheld(withheld)];
    if (missingDates) warnings.push(`${explain(missingDates)}.`);
    if (isSealed) warnings.push('This mirror is sealed and lists only what is stored.');
    else withheld.push(...readWithheld(this.address, answer.value).filter(({ version }) => !versions.has(version)));
    return {
      ...(missingDates && { stale: missingDates }),
      ...(this.outage && { stale: this.outage }),
      ...answer,
      value: { versions: [...versions.values()], warnings, withheld, missingDates, stored, newcomers },
    };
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
    // Without a client there is no token for such a registry, so its lists cannot be refreshed ahead.
    if (!this.upstream.forwardsToken && kind !== 'repository')
      this.countUses = (count) => usedLists.note(kind, address, count);
    this.countUses?.(1);
    if (answer.value.missingDates && answer.value.versions.length === 0) throw answer.value.missingDates;
    const displacing = selectDisplacing(answer.value);
    if (displacing.length === 0) return answer;
    const fileHost = this.parts.client.health.of(await this.relateFileHost(answer.value.stored));
    const { apiHost } = this;
    const findFailure = (): LarderError | undefined =>
      [apiHost.findTrouble(), fileHost.findTrouble()].find((trouble) => trouble && trouble.kind !== 'slow')?.error;
    const outage = findFailure() ?? (apiHost.findTrouble()?.kind === 'slow' ? undefined : answer.stale);
    this.validity.while(() => !outage && !findFailure());
    if (!outage) return answer;
    const versions = answer.value.versions.filter(({ version }) => !displacing.includes(version));
    const warning = `Not stored, and left out while ${this.upstream.hostname} or its files cannot be reached: ${displacing.join(', ')}.`;
    return {
      ...answer,
      stale: outage,
      value: { ...answer.value, versions, warnings: [...answer.value.warnings, warning] },
    };
  }

  /** Notes which host has the files, if the store tells. Returns its name for `HostHealth`. */
  protected async relateFileHost(_stored: readonly ListedVersion[]): Promise<string> {
    return filesOf(this.address);
  }

  /** Returns when any replica has last fetched the list, in milliseconds since the epoch. */
  findListedAt(): Promise<number> {
    return this.parts.metadata.findFetchedAt(this.listKey);
  }

  /** Asks the registry for its list before a client needs it. */
  refreshList(): Promise<void> {
    return this.parts.metadata.refresh(this.listKey, (earlier) => this.list(earlier), hasAdditions);
  }

  /** The host of the registry's API. */
  get apiHost(): HostState {
    return this.parts.client.health.of(apiOf(this.upstream.hostname, this.kind));
  }

  /** Waits for what clients have received just before the seal, and what is still being moved into the store. */
  async settle(): Promise<void> {
    if (!this.parts.isSealed()) return;
    // The package of a module may be in the directory of another one.
    const prefix = this.kind === 'providers' ? this.directory : `modules/${this.address.hostname}`;
    await unlessLate(SETTLE_MS, this.parts.artifacts.settle(`${prefix}/`));
  }

  /** Asks a registry that gets the client's own token whether the client may see this. @throws UNAUTHENTICATED */
  async confirmAccess(): Promise<void> {
    const { parts, upstream, client, startedAt, validity } = this;
    if (!upstream.forwardsToken || !client || client.hasTicket) return;
    const request = async (asked: Upstream) => {
      const list = await this.list(undefined, asked);
      // So that a slow registry is not asked again for the same list.
      await this.listed(undefined, async (earlier) => noteAdditions(earlier, list));
    };
    await confirmToken(parts, upstream, client, `${this.address}`, request, {
      startedAt,
      validity,
      hosts: this.apiHost,
    });
  }

  /** Applies all rules to a version, also when its release is known. @throws a refusal of the policy */
  async checkWithCooldown(version: Version): Promise<void> {
    this.check(version);
    if (!this.client || this.parts.isSealed() || !this.parts.policy.hasCooldown(`${this.address}`)) return;
    const stored = await this.withoutOutage(this.listStored());
    if (!stored?.some((each) => each.version === version)) await this.find(version);
  }

  /** Applies the rules, except for a cooldown. @throws a refusal of the policy */
  check(version?: Version): void {
    const refusal = this.refusal(version);
    if (refusal) throw refusal;
    this.subject = { ...this.subject, version };
  }

  private refusal(version?: Version, firstSeen?: number): LarderError | undefined {
    return this.client && this.parts.policy.refusal(this.client, { ...this.subject, version }, firstSeen);
  }

  /** Asks the registry for its list. */
  private async list(earlier: VersionList | undefined, upstream: Upstream = this.upstream): Promise<VersionList> {
    return noteAdditions(earlier, await this.ask((registry) => registry.versions(this.address, earlier), upstream));
  }

  private get listKey(): string {
    return `versions ${this.directory}`;
  }

  protected get directory(): string {
    return `${this.kind}/${this.address}`;
  }

  /**
   * Asks the registry something. Believes "not found" only while its discovery document is there, because load balancers
   * say the same of a registry that is down.
   */
  protected async ask<T>(question: (registry: R) => Promise<T>, upstream: Upstream = this.upstream): Promise<T> {
    const { client, discover: findServices, isSealed } = this.parts;
    const { hostname } = this.upstream;
    if (isSealed()) throw new LarderError('SEALED', `the mirror is sealed and does not ask ${hostname}`);
    const api = apiOf(hostname, this.kind);
    client.health.relate(api, discoveryUrl(this.upstream)); // until the services are known
    const base = serviceUrl(await findServices(this.upstream), `${this.kind}.v1`, hostname);
    client.health.relate(api, new URL(base));
    return question(this.registry(base, upstream)).catch(async (error) => {
      if (hasCode(error, 'NOT_FOUND')) await discover(client, this.upstream);
      throw error;
    });
  }

  /** @param missing what is not stored @throws SEALED */
  protected refuseIfSealed(missing: string): void {
    if (this.parts.isSealed()) throw new LarderError('SEALED', `the mirror is sealed and has no ${missing}`);
  }

  /** Returns what the registry lists for a version. @throws NOT_FOUND, SEALED; NOT_ALLOWED during its cooldown */
  protected async find(version: Version): Promise<ListedVersion> {
    this.refuseIfSealed(`${this.address} ${version}`);
    const { value, stale } = await this.listed((versions) => versions.includes(version));
    const found = value.versions.find((listed) => listed.version === version);
    if (!found) {
      const withheld = readWithheld(this.address, value).find((each) => each.version === version);
      if (withheld) throw withheld.refusal;
      // An old list does not say what is missing.
      throw stale ?? new LarderError('NOT_FOUND', `${this.upstream.hostname} does not list ${this.address} ${version}`);
    }
    const listStored = async (): Promise<ListedVersion[]> => (await this.withoutOutage(this.listStored())) ?? [];
    const { since, missingDates } = await this.readAges(value.versions, listStored);
    const refusal = this.refusal(version, since[version]);
    // Once a version is stored for one platform, it is listed for all.
    if (refusal && !(await this.listStored()).some((stored) => stored.version === version))
      throw explainMissingDates(refusal, missingDates);
    return found;
  }

  /**
   * Resolves to undefined when the store fails or is slow, and the registry can be asked instead. Operations wait and
   * get the error, because they report on the store.
   */
  protected async withoutOutage<T>(reading: Promise<T>): Promise<T | undefined> {
    if (this.parts.isSealed() || !this.client || this.client === OPERATOR) return reading;
    const deadline = performance.now() + this.storePatienceMs;
    try {
      return await within(this.storePatienceMs, reading, () => new LarderError('STORAGE', 'the store takes too long'));
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      this.outage = error;
      this.validity.until(0);
    } finally {
      this.storePatienceMs = Math.max(0, deadline - performance.now());
    }
  }

  /** Replaces "not found" by the failure of the store, if there was one. */
  private readonly rethrow = (error: unknown): never => {
    throw (hasCode(error, 'NOT_FOUND') && this.outage) || error;
  };

  /** Describes an artifact without fetching it. */
  protected async downloadOf(artifact: Artifact): Promise<Download> {
    const { artifacts } = this.parts;
    const stored = await this.withoutOutage(artifacts.stored.find(artifact));
    return {
      size: stored?.size,
      sha256: stored?.sha256,
      open: () => artifacts.open(artifact),
      store: () => artifacts.store(artifact),
      beginEarly: () => {
        if (!stored && !this.outage && !this.parts.isSealed()) artifacts.beginEarly(artifact);
      },
      link: () => artifacts.link(artifact),
    };
  }

  /** Reads the record of a version. Returns undefined when it is missing or damaged. @throws STORAGE */
  protected async readRecord<T>(name: string, directory: string = this.directory): Promise<T | undefined> {
    const record = `${directory}/${name}`;
    const text = await this.parts.catalog.readText(record);
    const value = parseDisposable(this.recordSchema, text);
    if (text !== undefined && !value) this.parts.logger.warn('a record is damaged', { record });
    return value as T | undefined;
  }

  /**
   * Returns what the registry says about a version. A cached answer counts only while there is a record of it: `load`
   * writes the record, and operators remove it to have the registry asked again.
   */
  protected async readRelease<T>(
    version: Version,
    record: string,
    freshMs: number,
    load: () => Promise<T>,
    isComplete: (release: T) => boolean,
  ): Promise<Answer<T>> {
    this.check(version);
    const recorded = await this.withoutOutage(this.readRecord<T>(record));
    // While the record cannot be read, the cached answer is all that is known of it, and is not replaced.
    const isUnreadable = recorded === undefined && this.outage !== undefined && freshMs > 0;
    const maxAgeMs = isUnreadable ? Number.POSITIVE_INFINITY : recorded ? freshMs : 0;
    // Another request may have loaded the release since the record was looked for.
    const loadOnce = async (): Promise<T> => {
      const isNew = !recorded && (await this.withoutOutage(this.parts.catalog.find(`${this.directory}/${record}`)));
      const written = isNew ? await this.withoutOutage(this.readRecord<T>(record)) : undefined;
      return written && isComplete(written) ? written : load();
    };
    const reading = this.parts.metadata.read(`release ${this.directory} ${version}`, maxAgeMs, loadOnce, {
      startedAt: this.startedAt,
      validity: this.validity,
      isComplete: (release) => (isUnreadable || recorded !== undefined) && isComplete(release),
      findStored: async () => recorded,
      hosts: this.releaseHosts,
    });
    return reading.catch(this.rethrow);
  }

  /** The hosts that a release comes from. After a start, the file host of an address is not known yet. */
  protected get releaseHosts(): HostState {
    const { hostname } = this.upstream;
    return this.parts.client.health.of(apiOf(hostname, this.kind), filesOf(this.address), filesOf(hostname));
  }

  /** Writes a JSON file of this address. Logs errors, so that clients get their answers while the disk is full. */
  protected async writeRecord(name: string, value: unknown, directory: string = this.directory): Promise<void> {
    if (this.outage) return; // it might replace a record that could not be read
    const record = `${directory}/${name}`;
    const writing = this.parts.catalog.writeText(record, JSON.stringify(value)).catch((error) => {
      this.parts.logger.warn('a record could not be written', { record, error });
    });
    await this.withoutOutage(writing);
  }

  /**
   * Returns the registry's list; an empty and stale one when the registry is in trouble and something is stored.
   * @param suffices as for `versions`
   * @param list asks the registry
   */
  private listed(
    suffices?: (versions: Version[]) => boolean,
    list = (earlier: VersionList | undefined) => this.list(earlier),
  ): Promise<Answer<VersionList>> {
    const isComplete = ({ versions }: VersionList) => suffices?.(versions.map(({ version }) => version)) ?? true;
    const findStored = async () => {
      const stored = (await this.withoutOutage(this.listStored())) ?? [];
      return stored.length > 0 ? { versions: [], warnings: [] } : undefined;
    };
    const { metadata, freshness } = this.parts;
    const reading = metadata.read(this.listKey, freshness.versions, list, {
      startedAt: this.startedAt,
      validity: this.validity,
      isComplete,
      findStored,
      hosts: this.apiHost,
    });
    return reading.catch(this.rethrow);
  }

  private async readAges(listed: readonly ListedVersion[], listStored: () => Promise<ListedVersion[]>): Promise<Ages> {
    const { parts, directory, startedAt } = this;
    if (!parts.policy.hasCooldown(`${this.address}`)) return { since: {} };
    return readAges(parts, this, { directory, listed, listStored, startedAt });
  }
}
