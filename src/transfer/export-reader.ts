import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LarderError } from '../common/errors.ts';
import { hashFile, MANIFEST_FILE, type Manifest } from './manifest.ts';

const AGAIN = 'copy or export it again';

/** A directory to import. Compares each file with the manifest, if that lists it. */
export class ExportReader {
  constructor(
    readonly root: string,
    readonly manifest: Manifest,
    /** The files that are in the directory, and those that its manifest lists. */
    readonly paths: ReadonlySet<string>,
    /** Whether a file that the manifest does not list is refused. */
    private readonly isStrict: boolean,
  ) {}

  /** Returns what the manifest says about a file that is left out, because an earlier export has carried it. */
  findEarlier(path: string): NonNullable<Manifest['earlier']>[string] | undefined {
    return this.paths.has(path) ? undefined : this.manifest.earlier?.[path];
  }

  /** Returns the SHA-256 of a file. @throws NOT_FOUND, INTEGRITY */
  async verify(path: string): Promise<string> {
    const listed = this.manifest.files[path] ?? this.manifest.earlier?.[path]?.sha256;
    const actual = await hashFile(join(this.root, path));
    if (!actual) throw new LarderError('NOT_FOUND', `the export lists ${path} and lacks it`, { hint: AGAIN });
    if (listed === undefined && this.isStrict)
      throw new LarderError('INTEGRITY', `${MANIFEST_FILE} does not list ${path}`);
    if (listed !== undefined && listed !== actual)
      throw new LarderError('INTEGRITY', `${path} is not what ${MANIFEST_FILE} lists`, { hint: AGAIN });
    return actual;
  }

  /** Returns a verified file; undefined when the export has none. @throws NOT_FOUND, INTEGRITY */
  async read(path: string): Promise<Buffer | undefined> {
    if (!this.paths.has(path)) return undefined;
    await this.verify(path);
    return readFile(join(this.root, path));
  }
}

/** @throws INTEGRITY */
export function refuseRecord(path: string): never {
  throw new LarderError('INTEGRITY', `${path} is damaged`, { hint: AGAIN });
}
