import { isDeepStrictEqual } from 'node:util';
import type * as z from 'zod';
import type { Version } from '../address/version.ts';
import type { Artifact } from '../cache/artifact.ts';
import type { Place } from '../cache/stored-artifacts.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { Layout } from '../storage/layout.ts';
import type { RequestStore, StoreParts } from './request-store.ts';

const SHA256 = /(?<=")[0-9a-f]{64}(?=")/g;

/** The release to record, and the files for which the origin now gives other checksums than the record. */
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
  /** Adds the new parts of a later release to the first one, whose checksums stay. @throws INTEGRITY */
  merge(version: Version, first: R | undefined, later: R): Merged<R> | Promise<Merged<R>>;
  /** Returns the SHA-256 that a release lists for the artifact at a path. */
  sha256Of(version: Version, release: R, path: string): string | undefined | Promise<string | undefined>;
  /** Computes the text of the hash file from the current content of a stored artifact. */
  computeHash(path: string, sha256: string): string | Promise<string>;
}

/**
 * Pins each release of one provider, CLI or tool to the checksums that the mirror first saw, by keeping a record of it
 * in the store. A version that is published again with other bytes is either a mistake or an attack. A damaged record
 * is replaced only by a release that agrees with the rest of the store.
 */
export class FirstReleases<R> {
  constructor(
    protected readonly parts: StoreParts,
    protected readonly store: RequestStore,
    private readonly form: ReleaseForm<R>,
  ) {}

  /** Returns undefined when the record is missing or damaged. Only `fetch` and `import` tell these apart. @throws STORAGE */
  read(version: Version): Promise<R | undefined> {
    return this.store.readRecord(this.form.recordOf(version), this.form.schema);
  }

  /** Merges the record into a cached release, because another process may have updated the record since. */
  async mergeWithRecord(version: Version, cached: R, merge: (first: R, later: R) => Merged<R>): Promise<R> {
    const first = await this.store.withoutOutage(this.read(version));
    return first ? merge(first, cached).release : cached;
  }

  /**
   * Fetches a release from the origin, and merges it into the record. Warns about files whose checksums have changed.
   * @param cached the copy of the record in the metadata cache, from which a damaged record is restored
   * @throws what `fetchRelease` throws; INTEGRITY if the store contradicts the release, or cannot confirm it
   */
  async fetch(version: Version, cached: R | undefined, fetchRelease: () => Promise<R>): Promise<R> {
    const { store, parts } = this;
    const record = this.form.recordOf(version);
    const damagedText = await store.withoutOutage(this.readDamagedText(version));
    if (damagedText !== undefined && cached && !(await this.compareWithStore(version, cached, damagedText)).conflict) {
      await store.writeRecord(record, cached);
      return cached;
    }
    const later = await fetchRelease().catch((error) => {
      if (damagedText === undefined) throw error;
      // Keep the code SEALED: an import treats it as "not stored", and goes on to repair the record.
      if (hasCode(error, 'SEALED'))
        throw new LarderError('SEALED', `${record} is damaged, and the mirror is sealed`, { hint: 'import it again' });
      throw this.reportDamaged(version, `it cannot be fetched again (${explain(error)})`);
    });
    const first = await store.withoutOutage(this.read(version));
    const { release, changed } = await this.form.merge(version, first, later);
    if (!first && !store.outage) await this.confirm(version, release, damagedText);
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
    if (!first) await this.confirm(version, release, await this.readDamagedText(version));
    await this.parts.catalog.writeText(this.form.recordOf(version), JSON.stringify(release));
  }

  /** Returns the record and the hint for the error about a download that does not match the record. */
  adviseOnMismatch(version: Version): Artifact['expectedBy'] {
    const hint = `if it happens again, ask its publisher; to accept a corrected release, run ${this.purgeCommand(version)}`;
    return { record: this.form.recordOf(version), hint };
  }

  /**
   * Returns where an artifact is stored, and how to check it against its record.
   * @param record the file that has its SHA-256, if that is not the release's record
   */
  protected placeOf(version: Version, path: string, record = this.form.recordOf(version)): Place {
    return {
      path,
      hashPath: this.form.layout.hashPathOf(path),
      recordedSha256: async () => {
        const release = await this.read(version);
        return release && this.form.sha256Of(version, release, path);
      },
      findDispute: async (actual, recorded) => {
        if (!(await this.matchesHashFile(path, actual))) return undefined;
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

  /** Remembers an error about the record of a version, so that `status` shows it. Returns the error. */
  private reportRecord(version: Version, error: LarderError): LarderError {
    const record = this.form.recordOf(version);
    return this.parts.artifacts.disputes.note(record, record, error);
  }

  /** Returns the command that removes a version with its pinned checksums. */
  private purgeCommand(version: Version): string {
    return `larder purge '${this.form.address} ${version}'`;
  }

  /** Returns the text of a damaged record; undefined if the record is intact or missing. */
  private async readDamagedText(version: Version): Promise<string | undefined> {
    const { catalog } = this.parts;
    const record = this.form.recordOf(version);
    const text = (await catalog.find(record)) && (await catalog.readText(record));
    return parseDisposable(this.form.schema, text) ? undefined : text;
  }

  /** Checks a release before it replaces a missing or damaged record. @throws INTEGRITY */
  private async confirm(version: Version, release: R, damagedText: string | undefined): Promise<void> {
    const { conflict, isConfirmed } = await this.compareWithStore(version, release, damagedText);
    if (conflict) throw this.reportDamaged(version, conflict, damagedText === undefined ? 'missing' : 'damaged');
    if (damagedText !== undefined && !isConfirmed && !this.store.outage)
      throw this.reportDamaged(version, 'no stored file shows that the release is still the same');
  }

  /**
   * Compares a release with the stored artifacts of its version, and with the checksums that are still readable in a
   * damaged record. Returns the first `conflict`, or else whether a stored file matches the release. If the store fails
   * meanwhile, the remaining files are skipped, and the release is served but not recorded.
   */
  private async compareWithStore(
    version: Version,
    release: R,
    damagedText: string | undefined,
  ): Promise<{ conflict?: string; isConfirmed?: boolean }> {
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
      // If the artifact does not match, it may be damaged too. Its hash file can still confirm the release.
      const hash = actual === sha256 ? undefined : await catalog.readText(layout.hashPathOf(path));
      if (actual === sha256 || hash?.includes(sha256)) isConfirmed = true;
      else if (await this.matchesHashFile(path, actual))
        return { conflict: `the release now gives the SHA-256 ${sha256}, while ${this.describeStored(path, actual)}` };
      else if (damagedText !== undefined && file.size !== 0)
        return { conflict: `the release now gives the SHA-256 ${sha256}, while ${path} has ${actual}` };
    }
    const text = JSON.stringify(release);
    const lost = damagedText?.match(SHA256)?.find((sha256) => !text.includes(sha256));
    return lost ? { conflict: `it has the SHA-256 ${lost}, which the release now lacks` } : { isConfirmed };
  }

  private async matchesHashFile(path: string, sha256: string): Promise<boolean> {
    const hash = (await this.parts.catalog.readText(this.form.layout.hashPathOf(path)))?.trim();
    return Boolean(hash) && hash === (await this.form.computeHash(path, sha256));
  }

  private describeStored(path: string, sha256: string): string {
    return `${path} has ${sha256} and matches ${this.form.layout.hashPathOf(path)}`;
  }

  private reportDamaged(version: Version, reason: string, condition = 'damaged'): LarderError {
    const hint = `restore the record from a backup, or run ${this.purgeCommand(version)} to accept what is published now`;
    const message = `${this.form.recordOf(version)} is ${condition}, and ${reason}`;
    return this.reportRecord(version, new LarderError('INTEGRITY', message, { hint }));
  }
}
