import { expect, vi } from 'vitest';
import { Metrics } from '../../../src/common/metrics.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { MetadataStore } from '../../../src/storage/metadata-store.ts';
import { silentLogger } from '../../support/parts.ts';
import { openRedis, startRedis } from '../../support/redis.ts';
import { atEnd, temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('redis-server');

test('replicas see new documents of each other, and old ones do not come back from a full Redis', async () => {
  const server = await startRedis();
  const logger = silentLogger();
  const start = async () => {
    const redis = await openRedis({ url: server.url });
    const directory = temporaryDirectory();
    const documents = new MetadataStore(new DiskFiles(directory, directory), redis, logger, new Metrics());
    atEnd(() => documents.close());
    await vi.waitFor(() => redis.client.ping(), 15_000);
    return { documents, redis };
  };
  const [{ documents, redis }, other] = await Promise.all([start(), start()]);
  let now = performance.now();
  vi.spyOn(performance, 'now').mockImplementation(() => now);

  await documents.set('list', 'first', 60_000);
  await other.documents.set('list', 'second', 60_000);
  now += 10_000;
  expect(await documents.get('list')).toBe('second');

  await redis.client.sendCommand(['CONFIG', 'SET', 'maxmemory', '1']);
  await documents.set('list', 'third', 60_000);
  now += 10_000;
  expect(await documents.get('list')).toBe('third');
});
