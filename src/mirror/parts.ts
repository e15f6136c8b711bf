import type { ArtifactCache } from '../cache/artifact-cache.ts';
import type { HeadStarts } from '../cache/head-starts.ts';
import type { MetadataCache } from '../cache/metadata-cache.ts';
import type { Release } from '../kinds/providers/registry.ts';
import type { Repositories } from '../kinds/repositories/clones.ts';
import type { Logger } from '../logger.ts';
import type { Policy } from '../policy/policy.ts';
import type { Config } from '../settings/schema.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { Files } from '../storage/files.ts';
import type { Services } from '../upstream/discovery.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import type { Packer } from '../upstream/module-packer.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { FirstSeenRecords } from './first-seen.ts';
import type { UsedLists } from './used-lists.ts';

/** What providers, modules and repositories are mirrored with. */
export interface Parts {
  readonly client: UpstreamClient;
  readonly discover: (upstream: Upstream) => Promise<Services>;
  readonly metadata: MetadataCache;
  /** Whether a registry shows an address to the owner of a token. In memory, because each CI job may have a new one. */
  readonly permissions: MetadataCache;
  readonly artifacts: ArtifactCache;
  readonly catalog: Catalog;
  readonly files: Files;
  readonly firstSeen: FirstSeenRecords;
  readonly usedLists: UsedLists;
  /** The releases that clients will probably ask for next. */
  readonly nextReleases: HeadStarts<Release>;
  /** Computes the `h1:` hash of an open archive. */
  readonly hashZip: (descriptor: number) => Promise<string>;
  readonly git: {
    readonly hosts: Config['git'];
    readonly repositories: Repositories;
    /** When each mirror was brought up to date. In memory, because replicas may have their own. */
    readonly refreshed: MetadataCache;
  };
  readonly packer: Packer;
  /** Removes a stored package that was made with credentials which its registry may not use. */
  readonly confirmPackage: (path: string) => Promise<void>;
  readonly unsupported: Config['modules']['unsupported'];
  /** In milliseconds. */
  readonly freshness: Readonly<Record<'versions' | 'packages', number>>;
  readonly policy: Policy;
  readonly isSealed: () => boolean;
  readonly logger: Logger;
}
