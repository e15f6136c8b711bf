import type { Tool, ToolList } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import type { Place } from '../../cache/stored-artifacts.ts';
import { LarderError } from '../../common/errors.ts';
import { FirstReleases, type Merged } from '../../mirror/first-releases.ts';
import type { RequestStore, StoreParts } from '../../mirror/request-store.ts';
import { splitPath } from '../../storage/listing.ts';
import { Checksums, type Proof } from './checksums.ts';
import { assetPath, firstHashPath, parseAssetName, recordPath, toolLayout } from './layout.ts';
import { mergeRelease, type Release, type ReleaseFile, releaseSchema } from './release.ts';

const SHA256 = /^[0-9a-f]{64}$/;

export interface RecordParts extends StoreParts {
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
        return file && (file.sha256 ?? this.readFirstHash(version, file.name));
      },
      computeHash: (_path, sha256) => sha256,
    });
  }

  /**
   * Returns the recorded SHA-256 of a file: the published one, or else the one from its first download.
   * @throws INTEGRITY when it has both, and they differ; STORAGE
   */
  async findSha256(version: Version, { name, sha256 }: ReleaseFile): Promise<string | undefined> {
    if (!sha256) return this.readFirstHash(version, name);
    const first = await this.store.withoutOutage(this.findFirstHash(version, name));
    if (!first || first === sha256) return sha256;
    const [record, other] = [recordPath(this.tool, version), firstHashPath(this.tool, version, name)];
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
  async accept(
    version: Version,
    file: ReleaseFile,
    checksums: Checksums,
    sha256: string,
    bytes: number,
  ): Promise<void> {
    if (!file.sha256) await this.keepFirstHash(version, file, sha256, bytes);
    const proof = checksums.proofOf(file, sha256);
    if (proof !== 'none' && proof !== 'digest') return;
    const verdict = proof === 'none' ? 'could not be verified' : "was compared only with GitHub's digest";
    const message = `a file ${verdict}, because ${checksums.explainMissing(file.name)}`;
    this.parts.logger.warn(message, { release: `${this.tool} ${version}`, file: file.name, sha256 });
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

  /**
   * Returns the SHA-256 from the first download of a file without a published checksum; undefined for a file that has
   * never been fetched or imported. Restores a missing or damaged hash from the hash file of the stored file.
   * @throws INTEGRITY, STORAGE
   */
  private async readFirstHash(version: Version, name: string): Promise<string | undefined> {
    const { catalog, artifacts } = this.parts;
    const path = firstHashPath(this.tool, version, name);
    const text = (await catalog.readText(path))?.trim();
    if (text && SHA256.test(text)) return text;
    const hashPath = toolLayout.hashPathOf(assetPath(this.tool, version, name));
    const copy = (await catalog.find(hashPath)) && (await catalog.readText(hashPath))?.trim();
    if (copy && SHA256.test(copy)) {
      await catalog.writeText(path, copy);
      return copy;
    }
    if (text === undefined) return undefined;
    const hint = `restore it, or run larder purge '${this.tool} ${version}' to accept whatever GitHub has now`;
    throw artifacts.disputes.note(path, path, new LarderError('INTEGRITY', `${path} is damaged`, { hint }));
  }

  /** Like `readFirstHash`, but looks at the listing first. That saves a read for files that rarely have a first hash. */
  private async findFirstHash(version: Version, name: string): Promise<string | undefined> {
    const entry = await this.parts.catalog.find(firstHashPath(this.tool, version, name));
    return entry && this.readFirstHash(version, name);
  }

  /**
   * Records the first hash of a file, unless another replica already has. Only a purge removes it.
   * @throws INTEGRITY if the hashes differ; STORAGE
   */
  private async keepFirstHash(version: Version, file: ReleaseFile, sha256: string, bytes: number): Promise<void> {
    const { name, size } = file;
    const subject = `${name} of ${this.tool} ${version}`;
    // Without this check, the error page of a proxy could be recorded as the file.
    if (bytes !== size) throw new LarderError('INTEGRITY', `${subject} should have ${size} bytes but has ${bytes}`);
    const path = firstHashPath(this.tool, version, name);
    const first = (await this.parts.files.createText(path, sha256)).trim();
    if (first !== sha256)
      throw new LarderError('INTEGRITY', `${subject} should have the SHA-256 ${first} but has ${sha256}`);
    await this.parts.catalog.writeText(path, sha256); // so that the catalogs of all replicas learn of it
  }

  /** Returns the path of the record that has the SHA-256 of a file. */
  private recordOf(version: Version, { name, sha256 }: ReleaseFile): string {
    return sha256 ? recordPath(this.tool, version) : firstHashPath(this.tool, version, name);
  }
}
