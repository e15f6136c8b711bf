import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import type { ReadEntry } from 'tar';

const BLOCK_BYTES = 512;
/** What each entry may take beside its content: its header, a long name and the padding. */
const HEADER_BYTES = 4_096;
/** Of all that is no part of an entry, such as extended headers and what follows the end of the tar. */
const MAX_SPARE_BYTES = 64 * 2 ** 20;
/** Compressed bytes may grow a thousandfold, and parsing blocks the thread, so they are unpacked in slices. */
const SLICE_BYTES = 256 * 1024;

/** The bytes are no tar, or not all of one. */
class DamagedArchive extends Error {
  constructor(reason: string) {
    super(`this is no archive, or a damaged one (${reason})`);
  }
}

export interface TarVisitor {
  /** Is called for each entry. Listens to its `data` to get its content, and throws to refuse the tar. */
  onEntry(entry: ReadEntry): void;
  /** Is awaited after each slice of the tar. Returns true to leave the rest unread. */
  afterSlice?(): boolean | undefined | Promise<boolean | undefined>;
}

/** Decompresses gzip. The chunks may reuse their memory. @throws DamagedArchive, and what the chunks throw */
export async function* gunzip(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> {
  async function* copies(): AsyncGenerator<Buffer, void> {
    for await (const chunk of chunks) yield Buffer.from(chunk);
  }
  try {
    yield* pipeline(copies, createGunzip({ chunkSize: SLICE_BYTES }), () => {});
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw `${code}`.startsWith('Z_') ? new DamagedArchive(message) : error;
  }
}

/**
 * Goes through the entries of a tar that is not compressed, in linear time. The visitor limits their number and size.
 * @throws DamagedArchive; RangeError when too much of it belongs to no entry; what the visitor and the chunks throw
 */
export async function readTar(chunks: AsyncIterable<Buffer>, { onEntry, afterSlice }: TarVisitor): Promise<void> {
  const { Parser } = await import('tar'); // loaded late, for a faster start
  let bytesLeft = MAX_SPARE_BYTES;
  let hasEnded = false;
  // Calls its listeners within `write` and `end`, which therefore throw their errors.
  const parser = new Parser({ strict: true });
  parser.on('error', ({ message }) => {
    throw new DamagedArchive(message);
  });
  parser.on('ignoredEntry', ({ path, type, meta }: ReadEntry) => {
    if (type === 'SparseFile') throw new Error(`${path} is a sparse file; make the archive without --sparse`);
    // Without its header, the next file would get a shortened name.
    if (meta) throw new RangeError('an extended header of the tar has more than 1 MiB');
  });
  parser.on('entry', (entry: ReadEntry) => {
    bytesLeft += HEADER_BYTES + entry.size;
    onEntry(entry);
    entry.resume();
  });
  parser.on('eof', () => {
    hasEnded = true;
  });
  // The parser skips one empty block. It would otherwise unpack a second layer of gzip, past the limits here.
  parser.write(Buffer.alloc(BLOCK_BYTES));
  for await (const chunk of chunks) {
    // The parser would collect what follows the end, in quadratic time. That is still read, for the checksum of gzip.
    if (!hasEnded) parser.write(chunk);
    bytesLeft -= chunk.length;
    if (bytesLeft < 0) throw new RangeError('more than 64 MiB of the tar belong to no file');
    if (await afterSlice?.()) return;
  }
  parser.end();
}
