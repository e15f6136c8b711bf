import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { FirstSeenRecords } from '../../src/mirror/first-seen.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const DIRECTORY = 'providers/registry.example.test/acme/widget';

function setUp() {
  const data = temporaryDirectory();
  const scratch = join(data, 'partial');
  const files = new DiskFiles(data, scratch);
  const catalog = new Catalog(files, [providerLayout], 5_000, new Metrics());
  const records = new FirstSeenRecords(catalog, openStore(files));
  const note = (...versions) =>
    records.note(
      DIRECTORY,
      versions.map((version) => ({ version })),
    );
  return { data, scratch, catalog, note };
}

test('a version that is published while no date can be written is new, and the dates are written later', async () => {
  const { data, scratch, note } = setUp();
  writeFileSync(scratch, '');
  expect(await note('1.0.0')).toEqual({ '1.0.0': 0, 'first list': expect.any(Number) });
  const before = Date.now();
  const dates = await note('1.0.0', '2.0.0');
  expect(dates['1.0.0']).toBe(0);
  expect(dates['2.0.0']).toBeGreaterThanOrEqual(before);

  rmSync(scratch);
  expect(await note('1.0.0', '2.0.0')).toEqual(dates);
  expect(JSON.parse(readFileSync(join(data, DIRECTORY, 'first-seen.json'), 'utf8'))).toEqual(dates);
});

test('a version that is published while the first dates are being written is new', async () => {
  const { catalog, note } = setUp();
  await new Promise((resolve) => {
    vi.spyOn(catalog, 'writeText').mockImplementationOnce(() => new Promise(resolve));
    void note('1.0.0');
  });
  expect((await note('1.0.0', '2.0.0'))['2.0.0']).toBeGreaterThan(0);
});

test('a read that misses a late write does not make a new version old', async () => {
  const { scratch, catalog, note } = setUp();
  writeFileSync(scratch, '');
  await note('1.0.0');
  const dates = await note('1.0.0', '2.0.0');
  rmSync(scratch);
  vi.spyOn(catalog, 'readText').mockImplementationOnce(async () => {
    await note('1.0.0', '2.0.0');
    return undefined;
  });
  expect(await note('1.0.0', '2.0.0')).toEqual(dates);
});

/** Returns a store in which 1.0.0 is old and 2.0.0 is new, and what starts a process on it. */
async function withNewVersion() {
  const files = new MemoryFiles();
  const start = async () => {
    const store = openStore(files);
    await store.prove();
    const records = new FirstSeenRecords(new Catalog(files, [providerLayout], 0, new Metrics()), store);
    const list = (...versions) => versions.map((version) => ({ version }));
    return { store, records, note: (...versions) => records.note(DIRECTORY, list(...versions)) };
  };
  files.texts.set('state/store-id', randomUUID());
  const first = await start();
  await first.note('1.0.0');
  const dates = await first.note('1.0.0', '2.0.0');
  expect(dates['2.0.0']).toBeGreaterThan(0);
  return { files, start, first, dates };
}

const RECORD = `${DIRECTORY}/first-seen.json`;
const COPY = `state/first-seen/${DIRECTORY}.json`;

test('a backup of state/ keeps the dates, and the record is written again for earlier releases', async () => {
  const { files, start, dates } = await withNewVersion();
  files.texts = new Map([...files.texts].filter(([path]) => path.startsWith('state/')));
  expect(await (await start()).note('1.0.0', '2.0.0')).toEqual(dates);
  expect(JSON.parse(`${files.texts.get(RECORD)}`)).toEqual(dates);
});

test('the record of an earlier release is copied without a client', async () => {
  const { files, start } = await withNewVersion();
  files.texts.delete(COPY);
  const background = new Background(console);
  (await start()).records.start(background);
  await expect.poll(() => files.texts.get(COPY)).toBe(files.texts.get(RECORD));
  await background.close();
});

test('a store that has vanished does not make a list the first one', async () => {
  const { files, start, first, dates } = await withNewVersion();
  const other = await start();
  files.texts.clear();
  const later = await first.note('1.0.0', '2.0.0', '3.0.0');
  expect([later['2.0.0'], later['3.0.0'] > 0]).toEqual([dates['2.0.0'], true]);
  await expect(other.note('1.0.0', '2.0.0')).rejects.toThrow('this is not the store');
  expect(files.texts.size).toBe(0);
});

test.for(['[]', '{}'])('a record of %s without a copy holds all versions back until it is removed', async (text) => {
  const { files, start } = await withNewVersion();
  files.texts.set(RECORD, text).delete(COPY);
  const { store, note } = await start();
  expect((await note('1.0.0'))['1.0.0']).toBeGreaterThan(0);
  expect(store.warnings()).toEqual([expect.stringContaining(`${RECORD} is damaged`)]);
  files.texts.delete(RECORD);
  expect([await note('1.0.0'), store.warnings()]).toMatchObject([{ '1.0.0': 0 }, []]);
});

test('the time of the first list stays when versions are added, also to the record of an earlier release', async () => {
  const { files, start, first, dates } = await withNewVersion();
  const noted = await first.records.findFirstList(DIRECTORY, dates);
  expect(await first.records.findFirstList(DIRECTORY, await first.note('3.0.0'))).toBe(noted);
  files.texts.set(RECORD, '{"1.0.0":0,"2.0.0":5}');
  const { records, note } = await start();
  expect(await records.findFirstList(DIRECTORY, await note('1.0.0', '3.0.0'))).toBeLessThanOrEqual(5);
});

test('a first list is refused rather than another forgotten when too many dates cannot be written', async () => {
  const { files, first } = await withNewVersion();
  const note = (name, ...versions) =>
    first.records.note(
      `${DIRECTORY}-${name}`,
      versions.map((version) => ({ version })),
    );
  files.isFull = true;
  for (let name = 0; name < 10_000; name += 1) await note(name, '1.0.0');
  await expect(note('more', '1.0.0')).rejects.toThrow('cannot be stored, and those of 10000 other addresses');
  expect((await first.note('1.0.0', '3.0.0'))['3.0.0']).toBeGreaterThan(0);
  expect((await note(0, '1.0.0', '2.0.0'))['2.0.0']).toBeGreaterThan(0);
  files.isFull = false;
  expect(await note('more', '1.0.0')).toMatchObject({ '1.0.0': 0 });
});
