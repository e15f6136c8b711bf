import type { Dates } from '../upstream/registry/publication-dates.ts';
import type { VersionList } from '../upstream/registry/version-list.ts';
import type { Upstream } from '../upstream/upstream.ts';

/**
 * The source of one address, such as its registry. Each kind adds the methods for its files. An origin only sends
 * requests: `Mirrored` applies the policy and caches lists and releases. The hosts are exposed so that `Mirrored` can
 * check their health. Any URL on a host identifies it.
 */
export interface Origin {
  readonly upstream: Upstream;
  /** The host that has the list of versions. */
  readonly listHost: URL;
  /** All hosts that are needed to describe one version. */
  readonly releaseHosts: readonly URL[];
  /** The host that has the files. Undefined until a response of the registry has named it. */
  readonly fileHost: URL | undefined;
  /** Undefined when the origin does not tell when versions were published. */
  readonly dates: DateSource | undefined;
  /**
   * @param earlier is returned if the list has not changed
   * @param upstream replaces `this.upstream`, to find out whether another token may see the address
   * @param newerThan for an origin that shares one fetch among addresses: the time after which that fetch must have begun
   * @throws NOT_FOUND when the origin has no such address
   */
  versions(earlier: VersionList | undefined, upstream?: Upstream, newerThan?: number): Promise<VersionList>;
  /** Returns false if the list is known to have changed. It is called for each request, so it must do no I/O. */
  isCurrent?(list: VersionList): boolean;
}

export interface DateSource {
  /** Whether a publisher can choose the date, as that of a git tag. */
  readonly canBeBackdated: boolean;
  /** Tells operators what to do if the dates cannot be read. */
  readonly hint: string;
  /** Omits versions without a date. Resolves to undefined if the upstream is another mirror that provides no dates. */
  fetch(options: Pick<Upstream, 'isOptional'>): Promise<Dates | undefined>;
}
