import { createHash } from 'node:crypto';
import { bulkhead } from 'cockatiel';
import { LRUCache } from 'lru-cache';
import { SingleFlight } from '../common/async.ts';
import { LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { upTo } from '../common/remember.ts';
import type { Catalog } from '../storage/catalog.ts';
import { type Chunks, computeSha256, type Files, type OpenFile } from '../storage/files.ts';
import { type Entry, splitPath } from '../storage/listing.ts';

/** The length of an `h1:` hash, which is the shortest kind. A shorter hash file is truncated, and is written again. */
const MIN_HASH_BYTES = 47;

/** Where an artifact is in the store, and what the store says about it. */
export interface Place {
  readonly path: string;
  /** The path of the hash file. It is written after verification, so an artifact that is no newer than this file is trusted. */
  readonly hashPath: string;
  /** Returns the SHA-256 in the store's records, in hexadecimal. Asks no upstream. */
  recordedSha256(): Promise<string | undefined>;
  /** Whether the store also has a conflicting SHA-256. If so, the file is verified before any of it is sent. */
  isInDoubt?(recorded: string): Promise<boolean>;
  /**
   * Is called for a file that does not match its record. Returns an error if the record may be wrong and the file
   * right. Such a file is neither served nor replaced.
   */
  findDispute?(actual: string, recorded: string): Promise<LarderError | undefined>;
}

interface Verdict {
  /** The recorded SHA-256 that the file was compared with. */
  readonly sha256: string;
  readonly isIntact: boolean;
  readonly dispute?: LarderError | undefined;
}

export interface Stored extends Entry {
  readonly findDispute?: Place['findDispute'];
  readonly path: string;
  readonly sha256: string;
  /** Whether the hash file exists. It is missing while it is computed, and until a copied-in file is first used. */
  readonly hasHash: boolean;
}

/**
 * Decides which stored artifacts can be served, by comparing them with the SHA-256 in their records. A file whose hash
 * file is missing or older is verified before it is served. Any other file is verified while this process first streams
 * it in full. A damaged file counts as missing, so a download replaces it.
 */
export class StoredArtifacts {
  /** The SHA-256 of each download that is verified and has no hash file yet, by path. */
  readonly justVerified = new Map<string, string>();
  /** By `keyOf`. */
  private readonly verdicts = new LRUCache<string, Verdict>(upTo(20_000));
  private readonly comparing = new SingleFlight<Verdict | undefined>();
  /** The open file of the one reader that hashes an artifact while streaming it, by `comparisonKeyOf`. */
  private readonly hashingReaders = new Map<string, OpenFile>();
  private readonly rereading = new SingleFlight<Verdict>();
  private readonly comparisonLimit = bulkhead(4, Number.POSITIVE_INFINITY);
  /** When each artifact was last marked as used, by path. */
  private readonly markedAt = new LRUCache<string, number>(upTo(10_000));

  constructor(
    private readonly files: Files,
    private readonly catalog: Catalog,
    private readonly logger: Logger,
  ) {}

  /** Whether a file is neither missing, nor empty, nor known to be damaged. Reads nothing. */
  seemsIntact(path: string, entry: Entry | undefined): boolean {
    return entry !== undefined && entry.size > 0 && this.verdicts.get(keyOf(path, entry))?.isIntact !== false;
  }

  /** Returns an artifact if it is stored and can be served. @throws STORAGE; INTEGRITY if its record is disputed */
  async find({ path, hashPath, recordedSha256, isInDoubt, findDispute }: Place): Promise<Stored | undefined> {
    const [entry, hashFile] = await Promise.all([this.catalog.find(path), this.catalog.find(hashPath)]);
    const hasHash = hashFile !== undefined && hashFile.size >= MIN_HASH_BYTES;
    const sha256 = entry?.size && (await recordedSha256());
    if (!entry || !sha256) return undefined;
    const stored = { ...entry, path, sha256, hasHash, findDispute };
    const isTrusted = (hasHash && hashFile.modifiedAt >= entry.modifiedAt) || this.justVerified.get(path) === sha256;
    let verdict = this.verdictOn(stored);
    if (!verdict && isTrusted && !(hasHash && (await isInDoubt?.(sha256)))) return stored;
    verdict ??= await this.compare(stored);
    if (verdict?.dispute && hasHash) throw verdict.dispute;
    return verdict?.isIntact ? stored : undefined;
  }

  /** Compares an artifact with its record again, even if it is trusted. `find` then follows the result. @throws as `find` */
  async recheck(place: Place): Promise<void> {
    await this.catalog.confirm(place.path);
    const stored = await this.find(place);
    if (stored) await this.compare(stored);
  }

  /** Returns undefined if the file has vanished or changed its size since `find`. @throws STORAGE */
  async open(stored: Stored): Promise<OpenFile | undefined> {
    const file = await this.files.open(stored.path, stored.sha256);
    if (file?.size !== stored.size) {
      await file?.close();
      if (await this.catalog.confirm(stored.path)) await this.recordVerdict(stored, undefined);
      return undefined;
    }
    if (this.verdictOn(stored)?.isIntact) return file;
    const key = comparisonKeyOf(stored);
    return {
      size: file.size,
      read: (range, chunkBytes) =>
        range ? file.read(range, chunkBytes) : this.readAndCompare(stored, file, chunkBytes),
      close: () => {
        if (this.hashingReaders.get(key) === file) this.hashingReaders.delete(key);
        return file.close();
      },
    };
  }

  /**
   * Rewrites the hash file, because its modification time records when the artifact was last used.
   * @param everyMs the minimum time between two writes
   */
  async markUsed({ path, hashPath }: Place, everyMs = 3_600_000): Promise<void> {
    if (Date.now() - (this.markedAt.get(path) ?? 0) < everyMs) return;
    this.markedAt.set(path, Date.now());
    try {
      await this.catalog.touch(hashPath);
    } catch {
      // the disk may be full
    }
  }

  /**
   * Streams a file, and throws instead of yielding the last chunk if the file is damaged. Of several concurrent
   * readers, only the first one computes the hash.
   */
  private async *readAndCompare(stored: Stored, file: OpenFile, chunkBytes?: number): Chunks {
    const key = comparisonKeyOf(stored);
    const hash = this.hashingReaders.has(key) ? undefined : createHash('sha256');
    if (hash) this.hashingReaders.set(key, file);
    const findVerdict = async (): Promise<Verdict> => {
      if (hash) return this.recordVerdict(stored, hash.digest('hex'));
      // A reader that finishes before the hashing reader does not wait for it. Such readers share one extra read of the
      // file. If that read fails because its client has disconnected, each of them reads the file itself.
      const reread = async (): Promise<Verdict> => this.recordVerdict(stored, await computeSha256(file));
      return this.verdictOn(stored) ?? this.rereading.run(key, reread).catch(reread);
    };
    let bytes = 0;
    for await (const chunk of file.read(undefined, chunkBytes)) {
      hash?.update(chunk);
      bytes += chunk.length;
      const verdict = bytes === stored.size ? await findVerdict() : undefined;
      if (verdict && !verdict.isIntact) {
        const hint = 'try again: it is fetched anew, unless the mirror is sealed';
        throw verdict.dispute ?? new LarderError('INTEGRITY', `${stored.path} is damaged in the store`, { hint });
      }
      yield chunk;
    }
  }

  private compare(stored: Stored): Promise<Verdict | undefined> {
    const compare = async (): Promise<Verdict | undefined> => {
      const file = await this.files.open(stored.path);
      return file && this.recordVerdict(stored, await computeSha256(file).finally(() => file.close()));
    };
    return this.comparing.run(comparisonKeyOf(stored), () => this.comparisonLimit.execute(compare));
  }

  private verdictOn(stored: Stored): Verdict | undefined {
    const verdict = this.verdicts.get(keyOf(stored.path, stored));
    return verdict?.sha256 === stored.sha256 ? verdict : undefined;
  }

  /** Remembers whether a file matches its record. @param actual its SHA-256; undefined if it has the wrong size */
  private async recordVerdict(stored: Stored, actual: string | undefined): Promise<Verdict> {
    const { path, sha256, hasHash } = stored;
    const isIntact = actual === sha256;
    const dispute = actual && !isIntact ? await stored.findDispute?.(actual, sha256) : undefined;
    const verdict = { sha256, isIntact, dispute };
    this.verdicts.set(keyOf(path, stored), verdict);
    if (!isIntact) this.logger.warn('a stored file does not match its record', { path, hint: 'run larder verify' });
    // Cached lists of versions treat a file with a hash file as intact. Invalidate them if this check disagrees.
    if (isIntact !== hasHash) this.catalog.endWatches(splitPath(path)[0]);
    return verdict;
  }
}

/** @throws INTEGRITY when a file differs from its record, and the record may be the wrong one of the two */
export async function refuseIfDisputed({ findDispute }: Place, actual: string, recorded: string): Promise<void> {
  const dispute = actual === recorded ? undefined : await findDispute?.(actual, recorded);
  if (dispute) throw dispute;
}

function keyOf(path: string, { tag, modifiedAt }: Entry): string {
  return `${path} ${tag} ${modifiedAt}`;
}

function comparisonKeyOf(stored: Stored): string {
  return `${keyOf(stored.path, stored)} ${stored.sha256}`;
}
