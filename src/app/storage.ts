import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import { ArtifactCache } from '../cache/artifact-cache.ts';
import { MetadataCache } from '../cache/metadata-cache.ts';
import { BulkTransfers } from '../common/bulk-transfers.ts';
import { createLogger } from '../common/logger.ts';
import { PINS_FILE, Retention, removeOld } from '../inventory/retention.ts';
import { KIND_CLASSES } from '../kinds/index.ts';
import { Catalog } from '../storage/catalog.ts';
import { DiskFiles } from '../storage/files.ts';
import { inMemory, MetadataStore } from '../storage/metadata-store.ts';
import { makeDirectory } from '../storage/owner.ts';
import { ProvenFiles } from '../storage/proven-files.ts';
import { SpareScratch } from '../storage/spare-scratch.ts';
import type { State } from '../storage/state.ts';
import { listStoredFiles, type StoredFiles } from '../storage/stored-files.ts';
import { readLastUses } from '../upgrade/store/last-use.ts';
import { upgradeStore } from '../upgrade/store/upgrade.ts';
import { type Base, upstreamDeadline } from './base.ts';

/** Replaces `Timing.listingMs` with a bucket. A bucket charges for listings, and the scans of the catalog suffice. */
const BUCKET_LISTING_MS = 600_000;
const CLEAN_EVERY_MS = 3_600_000;

export interface StorageParts extends Base {
  readonly metadataStore: MetadataStore;
  /** Creates a cache of upstreams' responses. It keeps them in this replica's memory, unless it gets `metadataStore`. */
  readonly createCache: (metadataStore?: MetadataStore) => MetadataCache;
  readonly catalog: Catalog;
  /** Each kind adds its files when it is created. The kinds need the cache, and the cache's disk limit needs their files. */
  readonly inventory: { readonly catalog: Catalog; readonly kinds: StoredFiles[] };
  readonly pins: State<readonly string[]>;
  readonly retention: Retention;
  readonly spareScratch: SpareScratch;
  readonly transfers: BulkTransfers;
  readonly artifacts: ArtifactCache;
}

/** Opens the store, upgrades it if an earlier release has written it, and creates the caches. */
export async function createStorage(base: Base): Promise<StorageParts> {
  const { config, environment, scratch, local, files, redis, stateStore, background, timing, metrics, logger } = base;
  await stateStore.prove();
  await prepareScratch(base);
  const progress = createLogger({ ...config.log, level: 'info' }, environment.log); // commands show it, too
  await upgradeStore({ files, local, data: config.data, scratch, redis }, environment.version, progress);
  await stateStore.start(background);

  const directory = new DiskFiles(join(config.data, 'metadata'), scratch);
  const metadataFiles = config.s3.bucket ? directory : new ProvenFiles(directory, () => stateStore.prove());
  const metadataStore = new MetadataStore(metadataFiles, redis, logger, metrics);
  const { absent: absentMs, keep: keepMs } = config.freshness;
  const deadlineMs = upstreamDeadline(config);
  const patienceMs = Math.min(timing.slowMs, deadlineMs);
  const cacheTiming = { deadlineMs, patienceMs, absentMs, keepMs, incompleteMs: timing.incompleteMs };
  const createCache = (kept = inMemory()): MetadataCache => new MetadataCache(kept, cacheTiming, metrics);
  background.every('removing old answers', CLEAN_EVERY_MS, () => removeOld(metadataFiles, keepMs), 0);

  const layouts = KIND_CLASSES.flatMap(({ layout, ownLayout }) => (ownLayout ? [layout, ownLayout] : layout));
  const listingMs = config.s3.bucket ? BUCKET_LISTING_MS : timing.listingMs;
  const catalog = new Catalog(files, layouts, listingMs, metrics, await readLastUses(files));
  await catalog.start(background);
  const inventory: StorageParts['inventory'] = { catalog, kinds: [] };
  const pins = stateStore.follow(PINS_FILE);
  const listStored = () => listStoredFiles(inventory.kinds);
  const retention = new Retention(catalog, listStored, config.limits.disk, pins, base.isSealed, metrics, logger);
  metrics.storedLimit.set(config.limits.disk ?? 0);

  const spareScratch = new SpareScratch(base.requireData);
  const maxDownloads = config.limits.downloads;
  const transfers = new BulkTransfers();
  const artifacts = new ArtifactCache({ ...base, catalog, spareScratch, add: retention.add, maxDownloads, transfers });
  return {
    ...base,
    metadataStore,
    createCache,
    catalog,
    inventory,
    pins,
    retention,
    spareScratch,
    transfers,
    artifacts,
  };
}

/** A mirror whose data directory has `state/` also starts on a full disk, and serves what it has. */
async function prepareScratch({ config, scratch, logger }: Base): Promise<void> {
  try {
    await makeDirectory(scratch);
    await access(scratch, constants.W_OK);
  } catch (error) {
    if (!existsSync(join(config.data, 'state'))) throw error;
    logger.error('the data directory cannot be written, so nothing new is stored', { error });
  }
}
