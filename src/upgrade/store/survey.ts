import { posix } from 'node:path';
import { parseDisposable } from '../../common/json.ts';
import { packageRecordSchema } from '../../kinds/modules/format-1.ts';
import type { Files } from '../../storage/files.ts';
import { currentPath } from '../../transfer/format-1.ts';

/** What there is to do in a store that does not name its format. */
export interface Survey {
  /** Whether it has files that only 0.1 writes. */
  readonly isOld: boolean;
  /** Of providers and modules. */
  readonly directories: ReadonlySet<string>;
  /** The archives and packages without a hash file: their last use, by their current path. */
  readonly lastUses: ReadonlyMap<string, number>;
  /** First-seen records at a path with capitals. 0.2 kept one for each spelling of a module. */
  readonly spellings: readonly string[];
}

export async function surveyStore(files: Files): Promise<Survey> {
  let isOld = (await files.size('pins.json')) !== undefined;
  const directories = new Set<string>();
  const lastUses = new Map<string, number>();
  const hashed: string[] = [];
  const spellings: string[] = [];
  for (const root of ['providers', 'modules']) {
    for await (const { path, modifiedAt } of files.walk(root)) {
      directories.add(posix.dirname(path));
      if (/\.(?:zip|tar\.gz)$/.test(path)) lastUses.set(currentPath(path), Math.floor(modifiedAt));
      else if (/\.(?:h1|sha256)$/.test(path)) hashed.push(path.replace(/\.\w+$/, ''));
      else if (/(?:_release|\.zip)\.json$/.test(path)) isOld = true;
      else if (/\p{Lu}.*\/first-seen\.json$/u.test(path)) spellings.push(path);
    }
  }
  for (const path of hashed) lastUses.delete(path);
  for await (const marker of files.walk('last-use')) {
    isOld = true;
    const path = currentPath(marker.path.slice('last-use/'.length));
    if (lastUses.has(path)) lastUses.set(path, Math.floor(marker.modifiedAt));
  }
  for (const path of lastUses.keys()) {
    if (isOld || !/^modules\/.*\.tar\.gz$/.test(path)) continue;
    isOld = parseDisposable(packageRecordSchema, await files.readText(path.replace(/tar\.gz$/, 'json'))) !== undefined;
  }
  return { isOld, directories, lastUses, spellings };
}
