import type { MetadataCache } from '../cache/metadata-cache.ts';
import { LarderError } from '../errors.ts';
import { type Client, OPERATOR } from '../policy/client.ts';

/** For whom something is opened, and whether upstreams may be asked for it. */
export interface View {
  /** Whom the policy is asked about; undefined for maintenance, to which no rule applies. */
  readonly client: Client | undefined;
  readonly isSealed: () => boolean;
  /** The cache of what origins have answered. */
  readonly metadata: MetadataCache;
}

/** How long a job waits for one value. Each request for it has a shorter deadline of its own. */
const JOB_DEADLINE_MS = 300_000;

/**
 * Makes the views through which everything mirrored is opened. A fetch follows the rules of the view that began it: an
 * operator's fails while the store does, and a sealed one always. So these views share cached values, but no fetches.
 */
export class Views {
  private readonly operatorMetadata: MetadataCache;
  private readonly jobMetadata: MetadataCache;

  constructor(
    private readonly isSealed: () => boolean,
    private readonly metadata: MetadataCache,
    private readonly sealedMetadata: MetadataCache,
  ) {
    this.operatorMetadata = metadata.fork();
    this.jobMetadata = metadata.fork({ deadlineMs: JOB_DEADLINE_MS, isForJobs: true });
  }

  for(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: client === OPERATOR ? this.operatorMetadata : this.metadata };
  }

  /** Waits for slow upstreams, because no client waits for a job. */
  forJob(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: this.jobMetadata };
  }

  /** Shows what the client could have if the mirror were sealed. */
  sealedFor(client: Client): View {
    return { client, isSealed: () => true, metadata: this.sealedMetadata };
  }

  /** Has no rules, so it must serve no client. */
  forMaintenance(): View {
    return { client: undefined, isSealed: this.isSealed, metadata: this.operatorMetadata };
  }
}

/** @param missing what is not stored @throws SEALED */
export function refuseIfSealed({ isSealed }: Pick<View, 'isSealed'>, missing: string): void {
  if (isSealed()) throw new LarderError('SEALED', `the mirror is sealed and has no ${missing}`);
}
