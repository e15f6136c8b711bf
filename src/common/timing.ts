export const DAY_MS = 86_400_000;

/**
 * The waits that tests would otherwise have to outlast, in milliseconds. They are not settings: the program always uses
 * `TIMING`, and only tests pass shorter ones to `createApp`.
 */
export interface Timing {
  /** The pause between two listings of `state/`. With the time of a listing and a read, a change arrives within 2 s. */
  readonly statePollMs: number;
  /** Within this time every replica has read a change of the state. A refresh request waits so long. */
  readonly allReplicasMs: number;
  /** The pause between two reads of the changes that other replicas have made to the store. */
  readonly changesPollMs: number;
  /** How long a listing of the data directory is used, and so how long a change by hand may go unnoticed. */
  readonly listingMs: number;
  /** The pause between two writes of the usage, traffic and failure counts to the store. */
  readonly countsMs: number;
  /** A host that takes longer to send metadata is slow. No client waits longer if a stale value is cached. */
  readonly slowMs: number;
  /**
   * A host that has sent nothing for this long, while a document is awaited, has an outage. It leaves a host with a latency
   * of 5 s the time to connect.
   */
  readonly silentMs: number;
  /** A download that gets almost nothing for this long is idle. It goes on, but no other download waits for it. */
  readonly idleDownloadMs: number;
  /** When a download has had no response for this long, its host is probed. Some hosts first fetch the file themselves. */
  readonly suspectMs: number;
  /** A git host that has not listed its refs after this time counts as silent. */
  readonly silentGitMs: number;
  /** The longest pause after a 5xx with `Retry-After`. Then a probe finds out whether the host is back. */
  readonly unavailableMs: number;
  /** How long a request waits for the store or Redis to read or write the pauses that replicas share. */
  readonly sharedPausesMs: number;
  /** For this long, GitHub may refuse a token that it has just issued to an App. */
  readonly newTokenMs: number;
  /** How long one request waits for the store in total. The rest of the client's timeout is left for the upstream. */
  readonly storeMs: number;
  /** The deadline for a metadata request to an upstream. Clients give up earlier, and get the result on a retry. */
  readonly documentMs: number;
  /** The pause between two probes of a host in trouble. It grows while the host is only slow. */
  readonly probeMs: number;
  /**
   * How long a cached response is fresh if it lacks what a client wants. It is not 0, or each request for an unknown
   * version would reach the registry.
   */
  readonly incompleteMs: number;
  /** The pause before a failed request is sent again. It doubles with each attempt. */
  readonly retryMs: number;
  /** The pauses before the second and the third attempt of a warm job, which are made when an upstream was unreachable. */
  readonly warmPausesMs: readonly number[];
}

export const TIMING: Timing = {
  statePollMs: 1_300,
  allReplicasMs: 2_000,
  changesPollMs: 1_000,
  listingMs: 5_000,
  countsMs: 30_000,
  slowMs: 1_500,
  silentMs: 6_000,
  idleDownloadMs: 10_000,
  suspectMs: 5_000,
  silentGitMs: 7_000,
  unavailableMs: 30_000,
  sharedPausesMs: 500,
  newTokenMs: 5_000,
  storeMs: 3_000,
  documentMs: 30_000,
  probeMs: 3_000,
  incompleteMs: 10_000,
  retryMs: 200,
  warmPausesMs: [10_000, 30_000],
};
