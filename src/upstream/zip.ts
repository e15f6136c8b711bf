import type { Readable } from 'node:stream';
import { type Entry, fromFdPromise, openPromise } from 'yauzl';

/** The size of a local file header without its name. */
const HEADER_BYTES = 30;

interface ZipEntry {
  /** Its name is in `fileNameRaw`. */
  readonly entry: Entry;
  open(): Promise<Readable>;
}

/**
 * Yields the entries of a zip. Checks all of them first, so that a refusal is quick.
 * @param file a path, or a descriptor, which stays open
 * @param count gets the unpacked size of each entry, and throws to refuse the zip
 * @throws RangeError when entries overlap: such a zip can unpack to a million times its size
 */
export async function* readZip(file: string | number, count: (size: number) => void): AsyncGenerator<ZipEntry, void> {
  const options = { decodeStrings: false, autoClose: false };
  const zip = await (typeof file === 'string' ? openPromise(file, options) : fromFdPromise(file, options));
  try {
    const entries: Entry[] = [];
    let packedBytes = 0;
    for await (const entry of zip.eachEntry()) {
      packedBytes += HEADER_BYTES + entry.compressedSize;
      if (packedBytes > zip.fileSize) throw new RangeError('the entries of the zip overlap');
      count(entry.uncompressedSize);
      entries.push(entry);
    }
    for (const entry of entries) yield { entry, open: () => zip.openReadStreamPromise(entry) };
  } finally {
    if (typeof file === 'string') zip.close();
  }
}
