import type { MetadataCache } from '../cache/metadata-cache.ts';
import { LarderError } from '../common/errors.ts';
import { type Client, OPERATOR } from '../policy/identity/client.ts';

/** The context of a request: who sends it, and whether upstreams may be contacted for it. */
export interface View {
  /** The client whose rules apply; undefined for maintenance, to which no rule applies. */
  readonly client: Client | undefined;
  readonly isSealed: () => boolean;
  /** The cache for the origins' responses. */
  readonly metadata: MetadataCache;
  /** Whether its requests to registries are optional, as `Upstream.isOptional` explains. */
  readonly isOptional?: boolean;
}

/** How long a job waits for one metadata value. Each upstream request has a shorter deadline of its own. */
const JOB_DEADLINE_MS = 300_000;

/**
 * Creates the views for clients, operators, jobs and maintenance. They share cached values but not running fetches,
 * because a fetch behaves like the view that started it: an operator's fetch fails while the store is down, and a
 * sealed view's fetch always fails. A client must not inherit such a failure.
 */
export class Views {
  private readonly operatorMetadata: MetadataCache;
  private readonly optionalMetadata: MetadataCache;
  private readonly jobMetadata: MetadataCache;

  constructor(
    private readonly isSealed: () => boolean,
    private readonly metadata: MetadataCache,
    private readonly sealedMetadata: MetadataCache,
  ) {
    this.operatorMetadata = metadata.fork();
    this.optionalMetadata = metadata.fork();
    this.jobMetadata = metadata.fork({ deadlineMs: JOB_DEADLINE_MS, isForJobs: true });
  }

  for(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: client === OPERATOR ? this.operatorMetadata : this.metadata };
  }

  /** Returns a view that waits for slow upstreams instead of using stale values, because no client waits for a job. */
  forJob(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: this.jobMetadata };
  }

  /** Returns a view for something that the client has not asked for, and can do without. */
  optionalFor(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: this.optionalMetadata, isOptional: true };
  }

  /** Returns a view of what the client would get if the mirror were sealed. */
  sealedFor(client: Client): View {
    return { client, isSealed: () => true, metadata: this.sealedMetadata };
  }

  /** Returns a view without any rules. Never use it to serve a client. */
  forMaintenance(): View {
    return { client: undefined, isSealed: this.isSealed, metadata: this.operatorMetadata };
  }
}

/** @param missing what is not stored @throws SEALED */
export function refuseIfSealed({ isSealed }: Pick<View, 'isSealed'>, missing: string): void {
  if (isSealed()) throw new LarderError('SEALED', `the mirror is sealed and has no ${missing}`);
}
