import { isDeepStrictEqual } from 'node:util';
import type * as z from 'zod';
import type { Version } from '../address/version.ts';
import type { Artifact } from '../cache/artifact.ts';
import type { Place } from '../cache/stored-artifacts.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import { parseDisposable } from '../json.ts';
import type { Files } from '../storage/files.ts';
import type { Layout } from '../storage/layout.ts';
import type { RequestStore, StoreParts } from './request-store.ts';

const SHA256 = /(?<=")[0-9a-f]{64}(?=")/g;

export interface FirstReleaseParts extends StoreParts {
  readonly files: Files;
}

/** A release as it is kept, and its files that the origin now has with other bytes. */
export interface Merged<R> {
  readonly release: R;
  readonly changed: readonly string[];
}

/** How a kind records the releases of one address. */
export interface ReleaseForm<R> {
  readonly layout: Layout;
  readonly address: string;
  readonly schema: z.ZodType<R>;
  recordOf(version: Version): string;
  /** Adds to the first release what is new in a later one. @throws INTEGRITY */
  merge(version: Version, first: R | undefined, later: R): Merged<R> | Promise<Merged<R>>;
  /** Returns the SHA-256 that a release gives to the artifact at a path. */
  sha256Of(version: Version, release: R, path: string): string | undefined | Promise<string | undefined>;
  /** Returns the text of the hash file for a stored artifact as it is now. */
  computeHash(path: string, sha256: string): string | Promise<string>;
}

/**
 * Keeps the releases of one provider, CLI or tool as they were first. A version that is published again with other bytes
 * is either a mistake or an attack. A damaged record is replaced only by a release that the rest of the store confirms.
 */
export class FirstReleases<R> {
  constructor(
    protected readonly parts: FirstReleaseParts,
    protected readonly store: RequestStore,
    private readonly form: ReleaseForm<R>,
  ) {}

  /** Returns undefined when the record is missing or damaged. Only `fetch` and `import` tell these apart. @throws STORAGE */
  read(version: Version): Promise<R | undefined> {
    return this.store.readRecord(this.form.recordOf(version), this.form.schema);
  }

  /** Adds what the record knows to a cached release, because another process may have written the record since. */
  async mergeWithRecord(version: Version, cached: R, merge: (first: R, later: R) => Merged<R>): Promise<R> {
    const first = await this.store.withoutOutage(this.read(version));
    return first ? merge(first, cached).release : cached;
  }

  /**
   * Asks the origin, and adds its answer to the record. Warns of files that have changed.
   * @param cached the copy of the record in the metadata cache, from which a damaged record is restored
   * @throws what `ask` throws; INTEGRITY when the store contradicts the answer, or cannot confirm it
   */
  async fetch(version: Version, cached: R | undefined, ask: () => Promise<R>): Promise<R> {
    const { store, parts } = this;
    const record = this.form.recordOf(version);
    const remains = await store.withoutOutage(this.readRemains(version));
    if (remains !== undefined && cached && !(await this.compareWithStore(version, cached, remains)).objection) {
      await store.writeRecord(record, cached);
      return cached;
    }
    const later = await ask().catch((error) => {
      if (remains === undefined) throw error;
      // An import takes SEALED for "not stored", and so goes on to mend the record.
      if (hasCode(error, 'SEALED'))
        throw new LarderError('SEALED', `${record} is damaged, and the mirror is sealed`, { hint: 'import it again' });
      throw this.damaged(version, `it cannot be fetched again (${explain(error)})`);
    });
    const first = await store.withoutOutage(this.read(version));
    const { release, changed } = await this.form.merge(version, first, later);
    if (!first && !store.outage) await this.confirm(version, release, remains);
    if (changed.length > 0) {
      parts.metrics.changedReleases.inc();
      const details = { record, changed, hint: `to accept the new ones, run ${this.purgeCommand(version)}` };
      parts.logger.warn('a version was published again with other bytes; the first ones stay', details);
    }
    if (!isDeepStrictEqual(JSON.parse(JSON.stringify(release)), first)) await store.writeRecord(record, release);
    return release;
  }

  /** Adds a release from an export to the record. @throws INTEGRITY as `fetch`; STORAGE */
  async import(version: Version, imported: R): Promise<void> {
    const first = await this.read(version);
    const { release } = await this.form.merge(version, first, imported);
    if (!first) await this.confirm(version, release, await this.readRemains(version));
    await this.parts.catalog.writeText(this.form.recordOf(version), JSON.stringify(release));
  }

  /** Says what to do about a download that differs from the record, which only an operator may replace. */
  adviseOnMismatch(version: Version): Artifact['expectedBy'] {
    const hint = `if it happens again, ask its publisher; to accept a corrected release, run ${this.purgeCommand(version)}`;
    return { record: this.form.recordOf(version), hint };
  }

  /** Describes where an artifact is. @param record the file that has its SHA-256, if that is not the release's record */
  protected placeOf(version: Version, path: string, record = this.form.recordOf(version)): Place {
    return {
      path,
      hashPath: this.form.layout.hashPathOf(path),
      recordedSha256: async () => {
        const release = await this.read(version);
        return release && this.form.sha256Of(version, release, path);
      },
      findDispute: async (actual, recorded) => {
        if (!(await this.fitsHashFile(path, actual))) return undefined;
        const message = `${record} gives the SHA-256 ${recorded}, but ${this.describeStored(path, actual)}`;
        const hint = `to keep the stored file, restore the record from a backup or remove it; to fetch the version again, run ${this.purgeCommand(version)}`;
        return this.parts.artifacts.disputes.note(path, record, new LarderError('INTEGRITY', message, { hint }));
      },
    };
  }

  /** Returns the error for two records that disagree. @param message names both */
  protected dispute(version: Version, message: string): LarderError {
    const hint = `to accept what is published now, run ${this.purgeCommand(version)}`;
    return this.reportRecord(version, new LarderError('INTEGRITY', message, { hint }));
  }

  /** Lets `status` repeat an error about the record of a version. */
  private reportRecord(version: Version, error: LarderError): LarderError {
    const record = this.form.recordOf(version);
    return this.parts.artifacts.disputes.note(record, record, error);
  }

  /** Returns the command that forgets the first bytes of a version. */
  private purgeCommand(version: Version): string {
    return `larder purge '${this.form.address} ${version}'`;
  }

  /** Returns what remains of a damaged record; undefined for one that is intact or missing. */
  private async readRemains(version: Version): Promise<string | undefined> {
    const { catalog } = this.parts;
    const record = this.form.recordOf(version);
    const text = (await catalog.find(record)) && (await catalog.readText(record));
    return parseDisposable(this.form.schema, text) ? undefined : text;
  }

  /** Checks a release that is to take the place of a missing or damaged record. @throws INTEGRITY */
  private async confirm(version: Version, release: R, remains: string | undefined): Promise<void> {
    const { objection, isConfirmed } = await this.compareWithStore(version, release, remains);
    if (objection) throw this.damaged(version, objection, remains === undefined ? 'missing' : 'damaged');
    if (remains !== undefined && !isConfirmed && !this.store.outage)
      throw this.damaged(version, 'no stored file shows that the release is still the same');
  }

  /**
   * Compares a release with the stored artifacts of its version, and with the digests that a damaged record still has.
   * If the store fails meanwhile, the rest is not compared. The release is then served, but not recorded.
   */
  private async compareWithStore(
    version: Version,
    release: R,
    remains: string | undefined,
  ): Promise<{ objection?: string; isConfirmed?: boolean }> {
    const { store } = this;
    const { catalog, files } = this.parts;
    const { layout, address } = this.form;
    const directory = layout.directoryOf(address);
    let isConfirmed = false;
    for (const name of (await store.withoutOutage(catalog.list(directory)))?.keys() ?? []) {
      const path = `${directory}/${name}`;
      if (!layout.isArtifact(name) || layout.parse(path)?.version !== version) continue;
      const sha256 = await store.withoutOutage(Promise.resolve(this.form.sha256Of(version, release, path)));
      const file = sha256 && !store.outage && (await store.hashFile(files.open(path)));
      if (!file) continue;
      const actual = file.sha256;
      // A file that is damaged too tells nothing, but its hash file still may.
      const hash = actual === sha256 ? undefined : await catalog.readText(layout.hashPathOf(path));
      if (actual === sha256 || hash?.includes(sha256)) isConfirmed = true;
      else if (await this.fitsHashFile(path, actual))
        return { objection: `the release now gives the SHA-256 ${sha256}, while ${this.describeStored(path, actual)}` };
      else if (remains !== undefined && file.size !== 0)
        return { objection: `the release now gives the SHA-256 ${sha256}, while ${path} has ${actual}` };
    }
    const text = JSON.stringify(release);
    const lost = remains?.match(SHA256)?.find((sha256) => !text.includes(sha256));
    return lost ? { objection: `it has the SHA-256 ${lost}, which the release now lacks` } : { isConfirmed };
  }

  private async fitsHashFile(path: string, sha256: string): Promise<boolean> {
    const hash = (await this.parts.catalog.readText(this.form.layout.hashPathOf(path)))?.trim();
    return Boolean(hash) && hash === (await this.form.computeHash(path, sha256));
  }

  private describeStored(path: string, sha256: string): string {
    return `${path} has ${sha256} and matches ${this.form.layout.hashPathOf(path)}`;
  }

  private damaged(version: Version, reason: string, condition = 'damaged'): LarderError {
    const hint = `restore the record from a backup, or run ${this.purgeCommand(version)} to accept what is published now`;
    const message = `${this.form.recordOf(version)} is ${condition}, and ${reason}`;
    return this.reportRecord(version, new LarderError('INTEGRITY', message, { hint }));
  }
}
