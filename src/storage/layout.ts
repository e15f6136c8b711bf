import type { Platform } from '../address/address.ts';
import type { KindName, Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';

/** A version of an address, or a git repository as a whole. */
export interface Content extends Subject {
  /** Empty for a repository. */
  readonly version: Version;
}

/** The information that can be read from the path of a stored file. */
export interface ParsedPath extends Content {
  /** An artifact is a file that clients download. A record holds the origin's metadata for a version. */
  readonly role: 'artifact' | 'record';
  /** Set if the artifact is built for one platform. */
  readonly platform?: Platform | undefined;
}

/**
 * Builds and parses the store paths of one kind; no other code may do so. It reads no files, so commands can use it
 * without a server.
 */
export interface Layout {
  readonly kind: KindName;
  /** The top directory, such as `providers`. */
  readonly root: string;
  /** Set if no upstream may have these files, so that only an explicit purge removes them. */
  readonly isOnlyCopy?: true;
  /** Returns the directory that has the files of an address. */
  directoryOf(address: string): string;
  /** Whether a file name belongs to an artifact. The catalog calls this for every file, so it must be fast. */
  isArtifact(name: string): boolean;
  /** Returns undefined for a hash file, and for a file that Larder did not write. */
  parse(path: string): ParsedPath | undefined;
  /**
   * Returns the path of an artifact's hash file. That file is written last, and shows that the artifact was verified.
   */
  hashPathOf(artifact: string): string;
}

export function isInLayout({ root }: Pick<Layout, 'root'>, path: string): boolean {
  return path.startsWith(root) && path[root.length] === '/';
}
