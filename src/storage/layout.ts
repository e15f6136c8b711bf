import type { Platform } from '../address/address.ts';
import type { KindName, Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';

/** A version of an address, or a git repository as a whole. */
export interface Content extends Subject {
  /** Empty for a repository. */
  readonly version: Version;
}

/** What the path of a stored file tells about it. */
export interface ParsedPath extends Content {
  /** An artifact is a file that clients download. A record holds what the origin has said about a version. */
  readonly role: 'artifact' | 'record';
  /** Of an artifact that is built for one platform. */
  readonly platform?: Platform | undefined;
}

/** The only code that spells the paths of a kind in the store. It reads nothing, so commands load it without a server. */
export interface Layout {
  readonly kind: KindName;
  /** The top directory, such as `providers`. */
  readonly root: string;
  /** Returns the directory that has the files of an address. */
  directoryOf(address: string): string;
  /** Tells an artifact by its name alone. The catalog asks this about every file, so it has to be cheap. */
  isArtifact(name: string): boolean;
  /** Returns undefined for a hash file, and for a file that the mirror has not written. */
  parse(path: string): ParsedPath | undefined;
  /** Returns the path of the small file that is written after an artifact, and vouches for it. */
  hashPathOf(artifact: string): string;
}

export function isInLayout({ root }: Pick<Layout, 'root'>, path: string): boolean {
  return path.startsWith(root) && path[root.length] === '/';
}
