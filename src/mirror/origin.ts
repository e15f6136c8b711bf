import type { Dates } from '../upstream/publication-dates.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { VersionList } from '../upstream/version-list.ts';

/**
 * Where the versions of one address come from, such as its registry. Each kind adds the methods for its files. An origin
 * applies no rule, and leaves the caching of lists and releases to `Mirrored`. It names its hosts, each by any URL of it,
 * so that `Mirrored` can tell when they are in trouble.
 */
export interface Origin {
  readonly upstream: Upstream;
  /** The host that has the list of versions. */
  readonly listHost: URL;
  /** All hosts that are needed to describe one version. */
  readonly releaseHosts: readonly URL[];
  /** The host that has the files. Undefined while no answer of a registry has named it. */
  readonly fileHost: URL | undefined;
  /** Undefined when the origin does not tell when versions were published. */
  readonly dates: DateSource | undefined;
  /**
   * @param earlier is returned if the list has not changed
   * @param upstream replaces `this.upstream`, to find out whether another token may see the address
   * @throws NOT_FOUND when the origin has no such address
   */
  versions(earlier: VersionList | undefined, upstream?: Upstream): Promise<VersionList>;
  /** Returns false for a list that the origin has announced a change of. It is called for each request, and reads nothing. */
  isCurrent?(list: VersionList): boolean;
}

export interface DateSource {
  /** Whether a publisher can choose the date, as that of a git tag. */
  readonly canBeBackdated: boolean;
  /** Says how to do without dates that cannot be read. */
  readonly hint: string;
  /** Leaves out versions without a date. Resolves to undefined when another mirror is asked and has no dates at all. */
  fetch(): Promise<Dates | undefined>;
}
