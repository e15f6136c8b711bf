import { hash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { StoredArtifacts } from '../../src/cache/stored-artifacts.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { computeSha256, DiskFiles } from '../../src/storage/files.ts';
import { silentLogger } from '../support/parts.ts';
import { temporaryDirectory } from '../support/resources.ts';

const ORIGINAL = randomBytes(600_000);
const sha256 = hash('sha256', ORIGINAL);

/** Opens a stored file for three clients. The first has begun to read it, so it is the one that hashes. */
async function openThrice(content: Buffer) {
  const root = temporaryDirectory();
  writeFileSync(join(root, 'a.zip'), content);
  const files = new DiskFiles(root, root);
  const artifacts = new StoredArtifacts(files, new Catalog(files, [], 0, new Metrics()), silentLogger());
  const stored = { path: 'a.zip', size: content.length, modifiedAt: 1, sha256, hasHash: true };
  const [first, ...others] = await Promise.all([1, 2, 3].map(() => artifacts.open(stored)));
  await first?.read().next();
  const results = await Promise.allSettled(others.map((file) => file && computeSha256(file)));
  for (const file of [first, ...others]) await file?.close();
  return results.map((result) => (result.status === 'fulfilled' ? result.value : result.reason.message));
}

test('clients get a stored file although the client that hashes it has stalled', async () => {
  expect(await openThrice(ORIGINAL)).toEqual([sha256, sha256]);
});

test('no client gets all of a damaged file although the client that hashes it has stalled', async () => {
  expect(await openThrice(randomBytes(ORIGINAL.length))).toEqual(Array(2).fill('a.zip is damaged in the store'));
});
