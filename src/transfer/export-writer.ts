import { createWriteStream } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { LarderError } from '../common/errors.ts';
import type { AdminApi, TransferState } from './admin-api.ts';
import { hashBytes, hashFile, type Manifest, writeWhole } from './manifest.ts';

/** What earlier exports have carried to the importing mirror, as `--since` tells. */
export interface Carried extends Pick<Manifest, 'since'> {
  readonly earlier: NonNullable<Manifest['earlier']>;
  readonly refs: NonNullable<Manifest['refs']>;
}

/** Writes the files of an export. Its downloads ask no upstream and do not count as use of a file. */
export class ExportWriter {
  /** The digest of each file that is written or found. */
  private readonly files: Manifest['files'];
  /** The refs in each bundle, by path. */
  readonly refs: Carried['refs'];

  /**
   * @param present the manifest that the directory has already
   * @param carried what the importing mirror has from earlier exports
   */
  constructor(
    readonly server: AdminApi,
    readonly root: string,
    private readonly present: Manifest,
    readonly carried: Carried,
    readonly isDryRun: boolean,
  ) {
    this.files = { ...present.files };
    this.refs = { ...present.refs };
  }

  /** Returns what the manifest says about the files. */
  describe(isStored: (path: string) => boolean): Omit<Manifest, 'absent'> {
    const { files, present, carried } = this;
    const all = Object.entries({ ...present.earlier, ...carried.earlier });
    const earlier = Object.fromEntries(all.filter(([path]) => !files[path] && isStored(path)));
    const refs = [
      ...Object.entries({ ...present.refs, ...carried.refs }).filter(([path]) => earlier[path]),
      ...Object.entries(this.refs).filter(([path]) => files[path]),
    ];
    return { files, earlier, refs: Object.fromEntries(refs), since: carried.since ?? present.since };
  }

  /** Whether an earlier export has carried a file that this directory lacks. @param sha256 if given, it has to match */
  isCarried(path: string, sha256?: string): boolean {
    const earlier = this.files[path] ? undefined : this.carried.earlier[path];
    return earlier !== undefined && (sha256 ?? earlier.sha256) === earlier.sha256;
  }

  /**
   * Downloads a file unless the directory has it or an earlier export has carried it. The server names its SHA-256 as
   * the entity tag.
   * @param source its route below `/admin/files/`
   */
  async download(path: string, source = path): Promise<TransferState> {
    const file = join(this.root, path);
    const found = await hashFile(file);
    const known = found ?? (this.isCarried(path) ? this.carried.earlier[path]?.sha256 : undefined);
    const unless = this.isDryRun ? '*' : known && `"${known}"`;
    const { headers, body } = await this.server.send(`/admin/files/${source}`, {
      headers: unless ? { 'if-none-match': unless } : {},
    });
    const { etag } = headers;
    const isPresent = known !== undefined && etag === `"${known}"`;
    if (isPresent && found) this.files[path] = found;
    if (isPresent || this.isDryRun) {
      await body.dump();
      return isPresent ? 'present' : 'stored';
    }
    const partial = `${file}.partial`;
    try {
      await mkdir(dirname(file), { recursive: true });
      await pipeline(body, createWriteStream(partial));
      const sha256 = await hashFile(partial);
      if (!sha256 || (etag && etag !== `"${sha256}"`))
        throw new LarderError('INTEGRITY', `${path} arrived damaged`, { hint: 'run larder verify' });
      await rename(partial, file);
      this.files[path] = sha256;
      return 'stored';
    } finally {
      await body.dump();
      await rm(partial, { force: true });
    }
  }

  /** Whether this directory has a file, from this run or an earlier one. */
  has(path: string): boolean {
    return this.files[path] !== undefined;
  }

  /** Writes a JSON file that the manifest lists. */
  async writeRecord(path: string, value: unknown): Promise<void> {
    if (this.isDryRun) return;
    const text = JSON.stringify(value);
    await writeWhole(join(this.root, path), text);
    this.files[path] = hashBytes(text);
  }
}
