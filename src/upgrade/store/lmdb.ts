/**
 * Reads the LMDB file in which 0.1 kept its metadata. The library for it is 20 MB of native code, and ends the process
 * when a file is damaged. Offsets are those of data version 2 on 64-bit little-endian machines.
 */
import { open } from 'node:fs/promises';

const MAGIC = 0xbeefc0de;
const PAGE = { flags: 18, pointerBytes: 20, body: 24 };
const META = { magic: 24, pageBytes: 48, root: 136, transaction: 152, end: 160 };
const NODE = { flags: 4, keyBytes: 6, key: 8 };
const BRANCH_PAGE = 0x01;
const LEAF_PAGE = 0x02;
const OVERFLOW_NODE = 0x01;

/** Returns the entries with wanted keys. Rejects when the file cannot be read or is damaged. */
export async function readLmdb(path: string, isWanted: (key: string) => boolean): Promise<Map<string, string>> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const read = async (position: number, length: number): Promise<Buffer> => {
      if (position + length > size) throw new Error('it is truncated');
      return (await file.read(Buffer.alloc(length), 0, length, position)).buffer;
    };

    const first = await read(0, META.end);
    if (first.readUInt32LE(META.magic) !== MAGIC) throw new Error('it is not an LMDB file');
    const pageBytes = first.readUInt32LE(META.pageBytes);
    const second = await read(pageBytes, META.end);
    const isFirstNewer = first.readBigUInt64LE(META.transaction) > second.readBigUInt64LE(META.transaction);
    const root = Number((isFirstNewer ? first : second).readBigInt64LE(META.root));

    const entries = new Map<string, string>();
    const pages = new Set(root < 0 ? [] : [root]); // grows during the loop
    for (const number of pages) {
      const page = await read(number * pageBytes, pageBytes);
      const flags = page.readUInt16LE(PAGE.flags);
      if (!(flags & (BRANCH_PAGE | LEAF_PAGE))) throw new Error(`its page ${number} is damaged`);
      for (const node of nodesOf(page)) {
        if (flags & BRANCH_PAGE) {
          pages.add(node.readUIntLE(0, 6));
          continue;
        }
        const data = NODE.key + node.readUInt16LE(NODE.keyBytes);
        const key = node.toString('utf8', NODE.key, data);
        if (!isWanted(key)) continue;
        const length = node.readUInt32LE(0);
        const value =
          node.readUInt16LE(NODE.flags) & OVERFLOW_NODE
            ? await read(node.readUIntLE(data, 6) * pageBytes + PAGE.body, length)
            : node.subarray(data, data + length);
        entries.set(key, value.toString());
      }
    }
    return entries;
  } finally {
    await file.close();
  }
}

function* nodesOf(page: Buffer): Generator<Buffer, void> {
  const body = page.subarray(PAGE.body);
  for (let pointer = 0; pointer < page.readUInt16LE(PAGE.pointerBytes); pointer += 2) {
    yield body.subarray(body.readUInt16LE(pointer));
  }
}
