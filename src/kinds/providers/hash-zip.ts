import { createHash } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { readZip } from '../../upstream/archives/zip.ts';

/** The largest providers unpack to about 1 GB, in a few files. */
const MAX_BYTES = 4e9;
const MAX_FILES = 100_000;

/** Returns a function that counts the entries of one zip by their unpacked sizes, and throws RangeError past a limit. */
export function createZipLimits(): (size: number) => void {
  let files = 0;
  let bytes = 0;
  return (size) => {
    files += 1;
    bytes += size;
    if (files > MAX_FILES) throw new RangeError(`the zip has more than ${MAX_FILES} files`);
    if (bytes > MAX_BYTES) throw new RangeError(`the zip unpacks to more than ${MAX_BYTES / 1e9} GB`);
  };
}

/**
 * Computes the `h1:` hash of a zip as Go's `dirhash.HashZip` does: the SHA-256 of one line for each entry, directories
 * included, sorted by the entry's name. Returns an empty string when the file cannot be read as a zip. Reads all of it,
 * so it runs in a worker thread.
 * @param file a path or a descriptor
 * @param directories false leaves the entries of directories out, as the hash of the unpacked files does
 * @throws RangeError when its entries overlap, or are too many or too large
 */
export async function hashZip(file: string | number, { directories = true } = {}): Promise<string> {
  const names: string[] = []; // in latin1, so that the names sort like their bytes
  const digests = new Map<string, string>();
  try {
    for await (const { entry, open } of readZip(file, createZipLimits())) {
      const name = entry.fileNameRaw.toString('latin1');
      if (!directories && name.endsWith('/')) continue;
      const hash = createHash('sha256');
      if (!name.endsWith('/')) await pipeline(await open(), hash);
      names.push(name);
      digests.set(name, hash.digest('hex')); // when two entries have the same name, both lines have the last digest
    }
  } catch (error) {
    // Pass on errors of the disk, or the caller would remove a good file for being no zip.
    if (error instanceof RangeError || (error as NodeJS.ErrnoException).syscall) throw error;
    return '';
  }
  const lines = names.sort().map((name) => `${digests.get(name)}  ${name}\n`);
  return `h1:${createHash('sha256').update(lines.join(''), 'latin1').digest('base64')}`;
}
