import type { Tool, ToolList } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import type { Place } from '../../cache/stored-artifacts.ts';
import type { LarderError } from '../../common/errors.ts';
import { type FirstReleaseParts, FirstReleases, type Merged } from '../../mirror/first-releases.ts';
import type { RequestStore } from '../../mirror/request-store.ts';
import { splitPath } from '../../storage/listing.ts';
import { Checksums, type Proof } from './checksums.ts';
import { type Arrived, findFirstHash, keepFirstHash, readFirstHash } from './first-hashes.ts';
import { assetPath, firstHashPath, parseAssetName, recordPath, toolLayout } from './layout.ts';
import { mergeRelease, type Release, type ReleaseFile, releaseSchema } from './release.ts';

export interface RecordParts extends FirstReleaseParts {
  readonly tools: ToolList;
}

interface Verdict {
  readonly sha256: string | undefined;
  readonly proof: Proof;
  readonly refusal: LarderError | undefined;
}

/** The stored records of one tool's releases, which pin each file to its original content. Calls no upstream. */
export class ReleaseRecords extends FirstReleases<Release> {
  constructor(
    protected override readonly parts: RecordParts,
    store: RequestStore,
    private readonly tool: Tool,
  ) {
    super(parts, store, {
      layout: toolLayout,
      address: `${tool}`,
      schema: releaseSchema,
      recordOf: (version) => recordPath(tool, version),
      merge: (version, first, later) => this.merge(version, first, later),
      sha256Of: (version, { files }, path) => {
        const name = parseAssetName(splitPath(path)[1])?.file;
        const file = files.find((each) => each.name === name);
        return file && (file.sha256 ?? readFirstHash(parts, tool, version, file.name));
      },
      computeHash: (_path, sha256) => sha256,
    });
  }

  /**
   * Returns the recorded SHA-256 of a file: the published one, or else the one from its first download.
   * @throws INTEGRITY when it has both, and they differ; STORAGE
   */
  async findSha256(version: Version, { name, sha256 }: ReleaseFile): Promise<string | undefined> {
    const { parts, tool } = this;
    if (!sha256) return readFirstHash(parts, tool, version, name);
    const first = await this.store.withoutOutage(findFirstHash(parts, tool, version, name));
    if (!first || first === sha256) return sha256;
    const [record, other] = [recordPath(tool, version), firstHashPath(tool, version, name)];
    throw this.dispute(version, `${record} gives ${name} the SHA-256 ${sha256}, but ${other} gives ${first}`);
  }

  /**
   * Returns the SHA-256 that a file must have, how that is proven, and the error if the file must not be served.
   * @throws as `findSha256`
   */
  async judge(version: Version, file: ReleaseFile, checksums: Checksums): Promise<Verdict> {
    const sha256 = (await this.findSha256(version, file)) ?? checksums.find(file.name);
    const proof = checksums.proofOf(file, sha256);
    const refusal = checksums.refusal(file, proof) ?? this.findContradiction(version, file, sha256, checksums);
    return { sha256, proof, refusal };
  }

  /** Returns INTEGRITY when a checksum file of the release, such as one that was added later, contradicts the record. */
  findContradiction(
    version: Version,
    file: ReleaseFile,
    sha256: string | undefined,
    checksums: Checksums,
  ): LarderError | undefined {
    const other = sha256 && checksums.findOther(file.name, sha256);
    if (!other) return undefined;
    const said = `${other.list} of the release gives ${other.sha256}`;
    return this.dispute(
      version,
      `${this.recordOf(version, file)} gives ${file.name} the SHA-256 ${sha256}, but ${said}`,
    );
  }

  placeOfFile(version: Version, file: ReleaseFile): Place {
    const place = this.placeOf(version, assetPath(this.tool, version, file.name), this.recordOf(version, file));
    return {
      ...place,
      recordedSha256: () => this.findSha256(version, file),
      isInDoubt: async (recorded) => (await this.parts.catalog.readText(place.hashPath))?.trim() !== recorded,
    };
  }

  /** Records the hash of a fetched or imported file, and warns if it has no checksum. @throws INTEGRITY, STORAGE */
  async accept(version: Version, file: ReleaseFile, checksums: Checksums, arrived: Arrived): Promise<void> {
    if (!file.sha256) await keepFirstHash(this.parts, this.tool, version, file, arrived);
    const proof = checksums.proofOf(file, arrived.sha256);
    if (proof !== 'none' && proof !== 'digest') return;
    const verdict = proof === 'none' ? 'could not be verified' : "was compared only with GitHub's digest";
    const message = `a file ${verdict}, because ${checksums.explainMissing(file.name)}`;
    this.parts.logger.warn(message, { release: `${this.tool} ${version}`, file: file.name, sha256: arrived.sha256 });
  }

  readChecksums(version: Version, release: Release): Promise<Checksums> {
    const checks = this.parts.tools.checksOf(`${this.tool}`, version);
    return Checksums.read(`${this.tool} ${version}`, release, checks);
  }

  /** Verifies a release, takes the SHA-256 of new files from its checksums, and merges it with the recorded one. */
  private async merge(version: Version, first: Release | undefined, answer: Release): Promise<Merged<Release>> {
    const { movedTo: _moves, isWithdrawn: _withdrawn, ...later } = answer;
    const checksums = await this.readChecksums(version, first ? mergeRelease(first, later).release : later);
    const isKnown = ({ name }: ReleaseFile): boolean => first?.files.some((each) => each.name === name) ?? false;
    const files = later.files.map((file) =>
      isKnown(file) ? file : { ...file, sha256: checksums.find(file.name) ?? file.sha256 },
    );
    return first ? mergeRelease(first, { ...later, files }) : { release: { ...later, files }, changed: [] };
  }

  /** Returns the path of the record that has the SHA-256 of a file. */
  private recordOf(version: Version, { name, sha256 }: ReleaseFile): string {
    return sha256 ? recordPath(this.tool, version) : firstHashPath(this.tool, version, name);
  }
}
