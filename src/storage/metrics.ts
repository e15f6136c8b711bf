import { Counter, Gauge, Histogram } from 'prom-client';

export const storeUp = new Gauge({
  name: 'larder_store_up',
  help: '1 while the data directory or the bucket can be read.',
});
export const stateProblems = new Gauge({
  name: 'larder_state_problems',
  help: 'Files of seal, blocks, tokens, keys, pins and first-seen dates that are not good. condition: unreadable, damaged, or unreachable, which is 1 for the whole store.',
  labelNames: ['condition'],
});
export const bucketRequests = new Counter({
  name: 'larder_bucket_requests_total',
  help: 'Calls to the bucket, each with its retries. operation: read or write. outcome: ok or error.',
  labelNames: ['operation', 'outcome'],
});
bucketRequests.inc({ operation: 'write', outcome: 'error' }, 0); // or alerts miss the first one
export const localCopyBytes = new Gauge({
  name: 'larder_bucket_cache_bytes',
  help: 'Of local copies, which s3.cache limits.',
});
export const metadataUp = new Gauge({
  name: 'larder_metadata_store_up',
  help: '1 while the store of cached answers works. kind: redis, or embedded for the local directory.',
  labelNames: ['kind'],
});
export const metadataSeconds = new Histogram({
  name: 'larder_metadata_store_seconds',
  help: 'How long Redis and the local directory of cached answers take.',
  labelNames: ['operation'],
  buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2],
});
export const metadataFailures = new Counter({
  name: 'larder_metadata_store_failures_total',
  help: 'Failed calls to Redis and the local directory of cached answers.',
  labelNames: ['operation'],
});
export const unsharedLeases = new Counter({
  name: 'larder_leases_unshared_total',
  help: 'Leases that were taken while Redis failed, so that another replica may have done the same work.',
});
