import { expect } from 'vitest';
import { traceInit, traceModules } from '../support/bucket-requests.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('minio', 'terraform');

const registry = await startRegistry();
const s3 = await startS3();

function expectAtMost(limit: number, requests: string[]): void {
  expect(requests.length, requests.join('\n')).toBeLessThanOrEqual(limit);
}

test('a warm init costs four requests for each provider on a new replica, then one at most', {
  timeout: 90_000,
}, async () => {
  const { first, again } = await traceInit(registry, s3);
  expectAtMost(40, first);
  expectAtMost(10, again);
});

test('lists, the status and limits.disk do not read 600 records', { timeout: 90_000 }, async () => {
  const { list, status, store } = await traceModules(registry, s3);
  expectAtMost(3, list);
  expectAtMost(15, status);
  expectAtMost(15, store);
});
