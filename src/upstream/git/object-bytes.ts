import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';

/** Returns the size of a bare repository's objects in bytes, for the log. Skips the files that cannot be read. */
export async function countObjectBytes(directory: string): Promise<number> {
  const objects = join(directory, 'objects');
  let bytes = 0;
  for (const name of await readdir(objects, { recursive: true }).catch(() => [])) {
    const stats = await stat(join(objects, name)).catch(() => undefined);
    if (stats?.isFile()) bytes += stats.size;
  }
  return bytes;
}
