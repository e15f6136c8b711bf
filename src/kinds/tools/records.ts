import { isDeepStrictEqual } from 'node:util';
import type { Tool, ToolList } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import type { RequestStore, StoreParts } from '../../mirror/request-store.ts';
import type { Files } from '../../storage/files.ts';
import { Checksums, type Proof } from './checksums.ts';
import { type Arrived, keepFirstHash, readFirstHash } from './first-hashes.ts';
import { recordName, toolLayout } from './layout.ts';
import { mergeRelease, type Release, type ReleaseFile, releaseSchema } from './release.ts';

export interface RecordParts extends StoreParts {
  readonly tools: ToolList;
  readonly files: Files;
}

/** What the store has recorded about the releases of one tool, so that each file stays as it was first. Asks no upstream. */
export class ReleaseRecords {
  constructor(
    private readonly parts: RecordParts,
    private readonly store: RequestStore,
    private readonly tool: Tool,
  ) {}

  /** Adds what GitHub says now to the record, and warns of files that have changed. @throws INTEGRITY */
  async keepFirst(version: Version, later: Release): Promise<Release> {
    const { first, release, changed } = await this.merge(version, later);
    const record = this.pathOf(version);
    if (changed.length > 0) {
      this.parts.metrics.changedReleases.inc();
      const hint = `to accept the new ones, run larder purge '${this.tool} ${version}'`;
      this.parts.logger.warn('a version was published again with other bytes; the first ones stay', {
        record,
        changed,
        hint,
      });
    }
    if (!isDeepStrictEqual(JSON.parse(JSON.stringify(release)), first)) await this.store.writeRecord(record, release);
    return release;
  }

  /** Verifies a release, gives its files the SHA-256 of its checksums, and joins it with the record. Writes nothing. */
  async merge(
    version: Version,
    later: Release,
  ): Promise<{ first: Release | undefined; release: Release; changed: string[] }> {
    const first = await this.store.withoutOutage(this.read(version));
    const checksums = await this.readChecksums(version, first ? mergeRelease(first, later).release : later);
    const isKnown = ({ name }: ReleaseFile): boolean => first?.files.some((each) => each.name === name) ?? false;
    const files = later.files.map((file) =>
      isKnown(file) ? file : { ...file, sha256: checksums.find(file.name) ?? file.sha256 },
    );
    return {
      first,
      ...(first ? mergeRelease(first, { ...later, files }) : { release: { ...later, files }, changed: [] }),
    };
  }

  /** Returns what is recorded for a file: a published SHA-256, or else that of its first bytes. @throws STORAGE */
  async findSha256(version: Version, { name, sha256 }: ReleaseFile): Promise<string | undefined> {
    return sha256 ?? readFirstHash(this.parts, this.tool, version, name);
  }

  /** Is called for each file that has arrived. @throws INTEGRITY, STORAGE */
  async accept(version: Version, file: ReleaseFile, proof: Proof, arrived: Arrived): Promise<void> {
    if (!file.sha256) await keepFirstHash(this.parts, this.tool, version, file, arrived);
    if (proof !== 'none' && proof !== 'digest') return;
    const message =
      proof === 'none'
        ? 'a file could not be verified, because its release has no checksum for it'
        : "a file was compared only with GitHub's digest, because its release has no checksum for it";
    this.parts.logger.warn(message, { release: `${this.tool} ${version}`, file: file.name, sha256: arrived.sha256 });
  }

  readChecksums(version: Version, release: Release): Promise<Checksums> {
    const checks = this.parts.tools.checksOf(`${this.tool}`, version);
    return Checksums.read(`${this.tool} ${version}`, release, checks);
  }

  read(version: Version): Promise<Release | undefined> {
    return this.store.readRecord(this.pathOf(version), releaseSchema);
  }

  pathOf(version: Version): string {
    return `${toolLayout.directoryOf(`${this.tool}`)}/${recordName(version)}`;
  }
}
