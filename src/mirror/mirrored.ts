import { createHash } from 'node:crypto';
import type { Module, Provider } from '../address/address.ts';
import type { Version } from '../address/version.ts';
import type { ArtifactCache } from '../cache/artifact-cache.ts';
import type { Answer, MetadataCache } from '../cache/metadata-cache.ts';
import type { Config } from '../config.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Files, OpenFile } from '../storage/files.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { discover, type Services, serviceUrl } from '../upstream/discovery.ts';
import type { PackOptions } from '../upstream/module-packer.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../upstream/version-list.ts';

/** What providers and modules are mirrored with. */
export interface Parts {
  readonly client: UpstreamClient;
  readonly discover: (upstream: Upstream) => Promise<Services>;
  readonly metadata: MetadataCache;
  /** Whether a registry shows an address to the owner of a token. In memory, because each CI job may have a new one. */
  readonly permissions: MetadataCache;
  readonly artifacts: ArtifactCache;
  readonly files: Files;
  /** Computes the `h1:` hash of an archive. */
  readonly hashZip: (file: string) => Promise<string>;
  readonly repositories: {
    readonly hosts: Config['git'];
    /** Where the mirrors are. */
    readonly directory: string;
    /** When each mirror was brought up to date. In memory, because replicas may have their own. */
    readonly refreshed: MetadataCache;
  };
  readonly packing: Pick<PackOptions, 'scratch' | 'repack'>;
  /** In milliseconds. */
  readonly freshness: Readonly<Record<'versions' | 'packages', number>>;
  /** How long a registry must have listed a version before it is offered, in milliseconds. */
  readonly cooldown: number | null;
  readonly isSealed: () => boolean;
  readonly logger: Logger;
}

/** A file for clients: a provider's archive or a module's package. */
export interface Download {
  /** In bytes; undefined when it is not stored. */
  readonly size: number | undefined;
  /** Hexadecimal; undefined when it is not known yet. */
  readonly sha256: string | undefined;
  /** Fetches the file unless it is stored. */
  open(): Promise<OpenFile>;
  /** Does the same without reading it, which counts as use as well. Resolves when it is stored. */
  store(): Promise<void>;
}

interface Registry<A> {
  versions(address: A): Promise<VersionList>;
}

/**
 * A provider or a module, from its registry and the store. While the registry is in trouble, its last answers and
 * stored files are used.
 */
export abstract class Mirrored<A extends Provider | Module = Provider | Module, R extends Registry<A> = Registry<A>> {
  protected abstract readonly kind: 'providers' | 'modules';
  /** An object serves one request, whose answers all have to come in time. */
  protected readonly startedAt = performance.now();

  constructor(
    protected readonly parts: Parts,
    readonly upstream: Upstream,
    readonly address: A,
  ) {}

  /** @param base the URL of its API */
  protected abstract registry(base: string): R;
  protected abstract listStored(): Promise<ListedVersion[]>;

  /**
   * Lists the versions that clients can have: those of the registry and those that are stored. While the mirror is
   * sealed, only the latter.
   * @throws NOT_FOUND, SEALED
   */
  async versions(): Promise<Answer<VersionList>> {
    const stored = await this.listStored();
    if (stored.length === 0) this.refuseIfSealed(`${this.address}`);
    const answer = await this.listed();
    const versions = new Map<Version, ListedVersion>();
    const available = this.parts.isSealed() ? [] : answer.value.versions;
    for (const listed of available) if (!this.heldUntil(listed)) versions.set(listed.version, listed);
    for (const entry of stored) {
      const listed = versions.get(entry.version) ?? entry;
      const platforms = new Set([...listed.platforms, ...entry.platforms]);
      versions.set(entry.version, { ...listed, platforms: [...platforms] });
    }
    const held = available.flatMap((listed) => {
      const until = versions.has(listed.version) ? undefined : this.heldUntil(listed);
      return until ? `${listed.version} until ${until}` : [];
    });
    const warnings = [...answer.value.warnings];
    if (held.length > 0) warnings.push(`This mirror holds back new versions: ${held.join(', ')}.`);
    return { ...answer, value: { versions: [...versions.values()], warnings } };
  }

  /**
   * Asks the registry whether it lets the owner of the upstream's token see this address.
   * @throws UNAUTHENTICATED when it does not
   */
  async confirmAccess(): Promise<void> {
    const token = digest((await this.upstream.token()) ?? '');
    const look = async () => {
      try {
        const list = await this.list();
        await this.listed(undefined, async () => list); // so that a slow registry is not asked again for the same list
        return true;
      } catch (error) {
        if (hasCode(error, 'UPSTREAM_REFUSED')) return false;
        throw error;
      }
    };
    const key = `access ${this.directory} ${token}`;
    const { startedAt } = this;
    const { value: isVisible } = await this.parts.permissions.read(key, this.parts.freshness.versions, look, {
      startedAt,
      isComplete: (isVisible) => isVisible,
    });
    if (isVisible) return;
    throw new LarderError('UNAUTHENTICATED', `${this.upstream.hostname} refuses ${this.address} to this client`, {
      hint: `it needs a token of ${this.upstream.hostname}`,
    });
  }

  /** Asks the registry for its list. */
  private list(): Promise<VersionList> {
    return this.ask((registry) => registry.versions(this.address));
  }

  protected get directory(): string {
    return `${this.kind}/${this.address}`;
  }

  /**
   * Asks the registry something. Believes "not found" only while its discovery document is there, because load balancers
   * say the same of a registry that is down.
   */
  protected async ask<T>(question: (registry: R) => Promise<T>): Promise<T> {
    const { client, discover: findServices, isSealed } = this.parts;
    const { hostname } = this.upstream;
    if (isSealed()) throw new LarderError('SEALED', `the mirror is sealed and does not ask ${hostname}`);
    const base = serviceUrl(await findServices(this.upstream), `${this.kind}.v1`, hostname);
    return question(this.registry(base)).catch(async (error) => {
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
    const { value, stale } = await this.listed(version);
    const found = value.versions.find((listed) => listed.version === version);
    if (!found) {
      // An old list does not say what is missing.
      throw stale ?? new LarderError('NOT_FOUND', `${this.upstream.hostname} does not list ${this.address} ${version}`);
    }
    const held = this.heldUntil(found);
    if (!held) return found;
    throw new LarderError('NOT_ALLOWED', `${this.address} ${version} is new and held back until ${held}`);
  }

  /** Reads a JSON file of this address. Returns undefined when it is missing or damaged. */
  protected async readRecord<T>(name: string): Promise<T | undefined> {
    const text = await this.parts.files.readText(`${this.directory}/${name}`);
    try {
      return text === undefined ? undefined : JSON.parse(text);
    } catch (error) {
      this.parts.logger.warn('a record is damaged', { record: `${this.directory}/${name}`, error });
    }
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
    const recorded = await this.readRecord<T>(record);
    return this.parts.metadata.read(`release ${this.directory} ${version}`, recorded ? freshMs : 0, load, {
      startedAt: this.startedAt,
      isComplete: (release) => recorded !== undefined && isComplete(release),
      findStored: async () => recorded,
    });
  }

  /** Writes a JSON file of this address. Logs errors, so that clients get their answers while the disk is full. */
  protected async writeRecord(name: string, value: unknown): Promise<void> {
    const record = `${this.directory}/${name}`;
    await this.parts.files.writeText(record, JSON.stringify(value)).catch((error) => {
      this.parts.logger.warn('a record could not be written', { record, error });
    });
  }

  /**
   * Returns the registry's list; an empty and stale one when the registry is in trouble and something is stored.
   * @param version should be in the list
   * @param list asks the registry
   */
  private listed(version?: Version, list = () => this.list()): Promise<Answer<VersionList>> {
    const isComplete = ({ versions }: VersionList) =>
      version === undefined || versions.some((listed) => listed.version === version);
    const findStored = async () => {
      const stored = await this.listStored();
      return stored.length > 0 ? { versions: [], warnings: [] } : undefined;
    };
    const load = async () => this.noteFirstSeen(await list());
    const { metadata, freshness } = this.parts;
    return metadata.read(`versions ${this.directory}`, freshness.versions, load, {
      startedAt: this.startedAt,
      isComplete,
      findStored,
    });
  }

  /** With a cooldown, adds when each version was first listed. Those of the first list count as old. */
  private async noteFirstSeen(list: VersionList): Promise<VersionList> {
    if (this.parts.cooldown === null) return list;
    const known = await this.readRecord<Record<Version, number>>('first-seen.json');
    const seen = { ...known };
    for (const { version } of list.versions) seen[version] ??= known ? Date.now() : 0;
    if (Object.keys(seen).length > Object.keys(known ?? {}).length)
      await this.parts.files.writeText(`${this.directory}/first-seen.json`, JSON.stringify(seen));
    return { ...list, versions: list.versions.map((listed) => ({ ...listed, firstSeen: seen[listed.version] })) };
  }

  /** Returns the day on which the cooldown of a version ends; undefined when it has ended. */
  private heldUntil({ firstSeen = 0 }: ListedVersion): string | undefined {
    const until = firstSeen + (this.parts.cooldown ?? 0);
    return until > Date.now() ? new Date(until).toISOString().slice(0, 10) : undefined;
  }
}

/** Hashes a text, such as a secret that must not be part of a key. */
export function digest(text: string): string {
  return createHash('sha256').update(text).digest('base64url');
}
