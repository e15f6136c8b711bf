import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { FirstSeenRecords } from '../../src/mirror/first-seen.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const DIRECTORY = 'providers/registry.example.test/acme/widget';

function setUp() {
  const data = temporaryDirectory();
  const scratch = join(data, 'partial');
  const files = new DiskFiles(data, scratch);
  const catalog = new Catalog(files, 5_000);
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
  expect(await note('1.0.0')).toEqual({ '1.0.0': 0 });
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
