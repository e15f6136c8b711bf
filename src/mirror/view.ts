import type { MetadataCache } from '../cache/metadata-cache.ts';
import { LarderError } from '../errors.ts';
import type { Client } from '../policy/client.ts';

/** For whom something is opened, and whether upstreams may be asked for it. */
export interface View {
  /** Whom the policy is asked about; undefined for maintenance, to which no rule applies. */
  readonly client: Client | undefined;
  readonly isSealed: () => boolean;
  /** The cache of what origins have answered. */
  readonly metadata: MetadataCache;
}

/** Makes the views through which everything mirrored is opened. */
export class Views {
  /** @param sealedMetadata separate, so that a real client never joins a sealed lookup and gets its SEALED error */
  constructor(
    private readonly isSealed: () => boolean,
    private readonly metadata: MetadataCache,
    private readonly sealedMetadata: MetadataCache,
  ) {}

  for(client: Client): View {
    return { client, isSealed: this.isSealed, metadata: this.metadata };
  }

  /** Shows what the client could have if the mirror were sealed. */
  sealedFor(client: Client): View {
    return { client, isSealed: () => true, metadata: this.sealedMetadata };
  }

  /** Has no rules, so it must serve no client. */
  forMaintenance(): View {
    return { client: undefined, isSealed: this.isSealed, metadata: this.metadata };
  }
}

/** @param missing what is not stored @throws SEALED */
export function refuseIfSealed({ isSealed }: Pick<View, 'isSealed'>, missing: string): void {
  if (isSealed()) throw new LarderError('SEALED', `the mirror is sealed and has no ${missing}`);
}
