import type { FileInfo, Files } from './files.ts';

/** This file in an address's directory lists the versions that the publisher has withdrawn. */
export const WITHDRAWN_FILE = 'withdrawn.json';

/** The catalog's information about one file. */
export interface Entry extends Pick<FileInfo, 'size' | 'modifiedAt'> {
  /** Changes when the content changes. */
  readonly tag: string;
}

/** The files of a directory, by name. A listing is immutable: when the directory changes, it gets a new listing. */
export type Listing = ReadonlyMap<string, Entry>;

/** The totals for one directory. */
export interface Summary {
  readonly bytes: number;
  readonly files: number;
  /** How many of the files are downloads for clients, such as archives. */
  readonly artifacts: number;
  readonly hasWithdrawn: boolean;
}

export function summarize(listing: Listing, isArtifact: (name: string) => boolean): Summary {
  let bytes = 0;
  let artifacts = 0;
  for (const [name, { size }] of listing) {
    bytes += size;
    if (size > 0 && isArtifact(name)) artifacts += 1;
  }
  return { bytes, files: listing.size, artifacts, hasWithdrawn: listing.has(WITHDRAWN_FILE) };
}

export function isSameListing(a: Listing, b: Listing): boolean {
  for (const [name, { tag, modifiedAt }] of a) {
    const other = b.get(name);
    if (other?.tag !== tag || other.modifiedAt !== modifiedAt) return false;
  }
  return a.size === b.size;
}

export function splitPath(path: string): [directory: string, name: string] {
  const slash = path.lastIndexOf('/');
  return [path.slice(0, slash), path.slice(slash + 1)];
}

/** Yields the listing of each directory with files, from `root` down, as soon as it is complete. @throws STORAGE */
export async function* readListings(files: Files, root: string): AsyncGenerator<[string, Map<string, Entry>], void> {
  const open = new Map<string, Map<string, Entry>>();
  for await (const { path, size, modifiedAt, tag } of files.walk(root)) {
    const [directory, name] = splitPath(path);
    let listing = open.get(directory);
    if (!listing) {
      // A walk does not return to a directory that it has left.
      for (const [other, complete] of open) {
        if (path.startsWith(`${other}/`)) continue;
        open.delete(other);
        yield [other, complete];
      }
      listing = new Map();
      open.set(directory, listing);
    }
    // Copy the strings, because a substring keeps its whole source in memory, such as a page of a bucket listing.
    listing.set(copyOf(name), { size, modifiedAt, tag: copyOf(tag ?? `${size} ${modifiedAt}`) });
  }
  yield* open;
}

function copyOf(text: string): string {
  return Buffer.from(text).toString();
}
