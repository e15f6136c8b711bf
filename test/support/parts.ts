/** What the classes of the server need when a test creates one by itself. */
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { MetadataCache } from '../../src/cache/metadata-cache.ts';
import { createLogger } from '../../src/common/logger.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { TIMING } from '../../src/common/timing.ts';
import { inMemory } from '../../src/storage/metadata-store.ts';
import { UpstreamClient } from '../../src/upstream/http-client.ts';
import { Network } from '../../src/upstream/network/network.ts';

/** Has the worker threads' code, the web UI and the set-up scripts. The set-up of each run builds it. */
export const PROGRAM_DIRECTORY = join(import.meta.dirname, '../../dist');

export function silentLogger() {
  return createLogger({ level: 'error', format: 'text' }, new Writable({ write: (_line, _encoding, done) => done() }));
}

export function createMetadataCache(options = {}, documents = inMemory()): MetadataCache {
  const defaults = { deadlineMs: 7_000, patienceMs: TIMING.slowMs, absentMs: 1, keepMs: 1e9 };
  return new MetadataCache(documents, { ...defaults, incompleteMs: TIMING.incompleteMs, ...options }, new Metrics());
}

/** @param variables the environment variables, such as HTTPS_PROXY */
export function createUpstreamClient(options = {}, variables = {}): UpstreamClient {
  const defaults = { userAgent: 'Larder/test', timeoutMs: 20_000, downloads: 2, isSealed: () => false, timing: TIMING };
  return new UpstreamClient({ ...defaults, network: new Network(variables), metrics: new Metrics(), ...options });
}
