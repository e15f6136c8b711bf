import { hash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ArtifactCache } from '../../src/cache/artifact-cache.ts';
import { HeadStarts } from '../../src/cache/head-starts.ts';
import { BulkTransfers } from '../../src/common/bulk-transfers.ts';
import { LarderError } from '../../src/common/errors.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { TIMING } from '../../src/common/timing.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { DiskFiles } from '../../src/storage/files.ts';

const BYTES = Buffer.alloc(200_000, 'archive');
const SHA256 = hash('sha256', BYTES);
const DIRECTORY = 'providers/a.test/acme/demo';

/** A promise that the test settles. */
function createGate<T = void>() {
  const gate = {} as { promise: Promise<T>; open: (value: T) => void; fail: (error: Error) => void };
  gate.promise = new Promise<T>((open, fail) => Object.assign(gate, { open, fail }));
  return gate;
}

/** A cache on a disk. The move into the store and the hash wait for the test. */
function createCache(bytes = BYTES) {
  const root = mkdtempSync(join(tmpdir(), 'larder-test-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const scratch = join(root, 'partial');
  const files = new DiskFiles(root, scratch);
  const catalog = new Catalog(files, [providerLayout], 5_000, new Metrics());
  const [moving, hashing] = [createGate(), createGate<string>()];
  const add = (file: string, path: string, size: number) => moving.promise.then(() => catalog.add(file, path, size));
  const common = { logger: { warn: vi.fn() }, metrics: new Metrics(), timing: TIMING };
  const transfers = new BulkTransfers();
  const cache = new ArtifactCache({ files, catalog, scratch, add, maxDownloads: 16, transfers, ...common });
  const artifact = {
    path: `${DIRECTORY}/a.zip`,
    hashPath: `${DIRECTORY}/a.zip.h1`,
    recordedSha256: async () => SHA256,
    expectedSha256: async () => SHA256,
    fetch: vi.fn(async () => ({ body: Readable.from([bytes]), offset: 0, size: bytes.length })),
    hash: () => () => hashing.promise,
  };
  const download = async () => {
    const file = await cache.open(artifact);
    const chunks: Buffer[] = [];
    try {
      for await (const chunk of file.read()) chunks.push(Buffer.from(chunk));
    } finally {
      await file.close();
    }
    return Buffer.concat(chunks).equals(BYTES);
  };
  const listStored = () => readdirSync(root, { recursive: true }).filter((path) => /\.zip/.test(`${path}`));
  return { cache, artifact, moving, hashing, download, listStored };
}

test('an archive counts as stored once it is verified, and its hash follows', async () => {
  const { cache, artifact, moving, hashing, download, listStored } = createCache();
  expect(await Promise.all([download(), download()])).toEqual([true, true]);
  const found = cache.settle(DIRECTORY).then(() => cache.stored.find(artifact));
  moving.open();
  expect(await found).toMatchObject({ sha256: SHA256, hasHash: false });
  expect(await download()).toBe(true);
  hashing.open('h1:');
  await cache.store(artifact);
  expect([listStored(), artifact.fetch.mock.calls.length]).toEqual([[artifact.path, artifact.hashPath], 1]);
});

test('an archive whose hash is refused does not stay', async () => {
  const { cache, artifact, moving, hashing, listStored } = createCache();
  const storing = cache.store(artifact);
  moving.open();
  await vi.waitFor(() => expect(listStored()).toHaveLength(1));
  hashing.fail(new LarderError('UPSTREAM_INVALID', 'the entries of the zip overlap'));
  await expect(storing).rejects.toThrow('overlap');
  expect(listStored()).toEqual([]);
});

test('wrong bytes reach no client whole, and are not stored', async () => {
  const { download, listStored } = createCache(Buffer.alloc(BYTES.length, 'forged'));
  await expect(download()).rejects.toMatchObject({ code: 'INTEGRITY' });
  expect(listStored()).toEqual([]);
});

test.for(['download', 'head start'])("a client does not get the 429 of another client's %s", async (kind) => {
  const { cache, artifact, moving, hashing, download } = createCache();
  const refusing = createGate<never>();
  const limited = { ...artifact, fetch: () => refusing.promise };
  const error = new LarderError('UPSTREAM_UNREACHABLE', '429', { limited: 'client' });
  const first = kind === 'download' ? cache.open(limited).catch((thrown) => thrown) : cache.beginEarly(limited);
  const takeHeadStart = vi.spyOn(HeadStarts.prototype, 'take');
  onTestFinished(() => takeHeadStart.mockRestore());
  if (first) await vi.waitFor(() => expect(takeHeadStart).toHaveBeenCalled(), 10_000);
  const find = vi.spyOn(cache.stored, 'find');
  const others = Promise.all([download(), download()]);
  await Promise.all(find.mock.results.map(({ value }) => value));
  await vi.waitFor(() => expect(takeHeadStart).toHaveBeenCalled(), 10_000);
  refusing.fail(error);
  expect([await first, await others]).toEqual([first && error, [true, true]]);
  moving.open();
  hashing.open('h1:');
  await cache.store(artifact);
  expect(artifact.fetch).toHaveBeenCalledOnce();
});
