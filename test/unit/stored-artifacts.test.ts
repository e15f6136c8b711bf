import { hash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { StoredArtifacts } from '../../src/cache/stored-artifacts.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { computeSha256, DiskFiles } from '../../src/storage/files.ts';
import { MemoryFiles } from '../support/memory-files.ts';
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

const PLACE = { path: 'tools/a.asset', hashPath: 'tools/a.asset.sha256' };

test.for([
  ['before', 'remove', PLACE.hashPath],
  ['before', 'removeAll', [PLACE.hashPath]],
  ['before', 'setAside', PLACE.hashPath],
  ['during', 'remove', PLACE.hashPath],
  ['during', 'removeAll', [PLACE.hashPath]],
  ['during', 'setAside', PLACE.hashPath],
])('marking a file as used %s %s does not bring its hash file back', async ([when, method, paths]) => {
  const files = new MemoryFiles();
  const catalog = new Catalog(files, [], 60_000, new Metrics());
  const artifacts = new StoredArtifacts(files, catalog, silentLogger());
  await catalog.list('tools');
  await catalog.writeText(PLACE.hashPath, sha256);
  vi.spyOn(files, 'move').mockImplementation((path) => files.remove(path));
  vi.spyOn(files, 'writeText').mockImplementation(async (path, text) => {
    await setImmediate(); // a write takes longer than a removal
    files.texts.set(path, text);
  });

  const mark = () => artifacts.markUsed(PLACE);
  const remove = () => catalog[method](paths);
  await Promise.all(when === 'before' ? [mark(), remove()] : [remove(), mark()]);
  expect(files.texts.has(PLACE.hashPath)).toBe(false);
});
