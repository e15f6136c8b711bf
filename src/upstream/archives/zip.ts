import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { pipeline, Readable } from 'node:stream';
import { createInflateRaw } from 'node:zlib';
import { type Entry, fromRandomAccessReaderPromise, RandomAccessReader, type ZipFile } from 'yauzl';

/** The size of a local file header without its name. */
const HEADER_BYTES = 30;
/** The record that ends a zip. Its last two bytes are the length of the comment that follows it. */
const END = { signature: 'PK\x05\x06', bytes: 22, searchedBytes: 65 * 1024 };
/** Of the names, extra fields and comments of all entries, which are held in memory. */
const MAX_DIRECTORY_BYTES = 64 * 2 ** 20;
const READ_BYTES = 256 * 1024;
const DEFLATED = 8;

interface ZipEntry {
  /** Its name is in `fileNameRaw`. */
  readonly entry: Entry;
  open(): Promise<Readable>;
}

/**
 * Yields the entries of a zip. Checks all of them first, so that a refusal is quick. Blocks the thread.
 * @param file a path, or a descriptor, which stays open
 * @param count gets the unpacked size and the name of each entry, and throws to refuse the zip
 * @throws RangeError past a limit, and when entries overlap: such a zip can unpack to a million times its size
 */
export async function* readZip(
  file: string | number,
  count: (size: number, name: string) => void,
): AsyncGenerator<ZipEntry, void> {
  const reader = new FileReader(typeof file === 'string' ? openSync(file, 'r') : file);
  try {
    const zip = await fromRandomAccessReaderPromise(reader, reader.findEnd(), {
      decodeStrings: false,
      autoClose: false,
    });
    const entries: Entry[] = [];
    let packedBytes = 0;
    let directoryBytes = 0;
    for await (const entry of zip.eachEntry()) {
      packedBytes += HEADER_BYTES + entry.compressedSize;
      if (packedBytes > zip.fileSize) throw new RangeError('the entries of the zip overlap');
      directoryBytes += entry.fileNameLength + entry.extraFieldLength + entry.fileCommentLength;
      if (directoryBytes > MAX_DIRECTORY_BYTES) throw new RangeError('the directory of the zip has more than 64 MiB');
      count(entry.uncompressedSize, entry.fileNameRaw.toString('latin1'));
      entries.push(entry);
    }
    for (const entry of entries) yield { entry, open: () => openEntry(zip, entry) };
  } finally {
    reader.isClosed = true;
    if (typeof file === 'string') closeSync(reader.descriptor);
  }
}

/** yauzl inflates 16 KiB at a time, each in the thread pool. For a large provider, that takes as long as the inflating. */
async function openEntry(zip: ZipFile, entry: Entry): Promise<Readable> {
  const isLarge = entry.compressionMethod === DEFLATED && !entry.isEncrypted() && entry.uncompressedSize > READ_BYTES;
  if (!isLarge) return zip.openReadStreamPromise(entry);
  const packed = await zip.openReadStreamPromise(entry, { decodeFileData: false });
  const chunks = pipeline(packed, createInflateRaw({ chunkSize: READ_BYTES }), () => {}); // its reader gets the error
  return Readable.from(withSize(chunks, entry.uncompressedSize), { objectMode: false });
}

/** Throws unless an entry has the size that the zip declares. The limits were checked against that size. */
async function* withSize(chunks: AsyncIterable<Buffer>, size: number): AsyncGenerator<Buffer, void> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > size) throw new Error(`too many bytes in the stream: the zip declares ${size}`);
    yield chunk;
  }
  if (bytes < size) throw new Error(`not enough bytes in the stream: the zip declares ${size}, but has ${bytes}`);
}

/** Lets yauzl read a file whose size it is told, so that it does not see what follows the zip. */
class FileReader extends RandomAccessReader {
  /** Keeps a stream that was left unfinished from reading another file that has got the same descriptor. */
  isClosed = false;

  constructor(readonly descriptor: number) {
    super();
  }

  /** Returns where the zip ends. The CLIs ignore bytes behind that, such as the padding of bsdtar; yauzl refuses them. */
  findEnd(): number {
    const { size } = fstatSync(this.descriptor);
    const start = Math.max(0, size - END.searchedBytes);
    const tail = this.readBytes(start, size - start);
    const record = tail.length < END.bytes ? -1 : tail.lastIndexOf(END.signature, tail.length - END.bytes, 'latin1');
    if (record < 0) return size;
    return Math.min(size, start + record + END.bytes + tail.readUInt16LE(record + END.bytes - 2));
  }

  override _readStreamForRange(start: number, end: number): Readable {
    return Readable.from(this.readRange(start, end), { objectMode: false });
  }

  override read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead?: number) => void,
  ): void {
    try {
      process.nextTick(done, null, this.readBytes(position, length).copy(buffer, offset));
    } catch (error) {
      process.nextTick(done, error);
    }
  }

  private *readRange(start: number, end: number): Generator<Buffer, void> {
    for (let position = start; position < end; position += READ_BYTES)
      yield this.readBytes(position, Math.min(READ_BYTES, end - position));
  }

  private readBytes(position: number, length: number): Buffer {
    if (this.isClosed || !Number.isSafeInteger(position)) return Buffer.alloc(0);
    const buffer = Buffer.allocUnsafe(length);
    return buffer.subarray(0, readSync(this.descriptor, buffer, 0, length, position));
  }
}
