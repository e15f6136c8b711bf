import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import { Retention } from '../../src/inventory/retention.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { StoredFiles } from '../../src/storage/stored-files.ts';
import { temporaryDirectory } from '../support/resources.ts';

const ARCHIVE = 'providers/registry.example.com/acme/widget/terraform-provider-widget_1.0.0_linux_amd64.zip';

test('a new file has room if another replica evicts a file while this one looks for files to evict', async () => {
  const root = temporaryDirectory();
  const metrics = new Metrics();
  const catalog = new Catalog(new DiskFiles(root, join(root, 'partial')), [providerLayout], 5_000, metrics);
  await catalog.writeText(ARCHIVE, 'x'.repeat(80));
  const listAfterEviction = async () => {
    await catalog.remove(ARCHIVE);
    return new StoredFiles(providerLayout, catalog).list();
  };
  const pins = { read: async () => [] };
  const retention = new Retention(catalog, listAfterEviction, 100, pins, () => false, metrics, console);
  expect(await retention.selectEvicted(80)).toEqual([]);
  await expect(retention.selectEvicted(101)).rejects.toThrow('limits.disk leaves no room for 101 bytes');
});
