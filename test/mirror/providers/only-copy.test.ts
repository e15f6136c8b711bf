import { join } from 'node:path';
import { DiskFiles } from '../../../src/storage/files.ts';
import { startInProcess } from '../../support/in-process.ts';
import { testOnlyCopy } from '../../support/only-copy-table.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();

testOnlyCopy(registry, async (config) => {
  const larder = await startInProcess({ registry, config });
  return { larder, files: new DiskFiles(larder.data, join(larder.data, 'partial')), isBucket: false };
});
