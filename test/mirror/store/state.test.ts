import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { DiskFiles } from '../../../src/storage/files.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { type Mend, type Place, starter, testStateTable } from '../../support/state-table.ts';

const registry = await startRegistry();

function onDisk(name: string): Place {
  const data = join(temporaryDirectory(), 'data');
  const vanish = (): Mend => {
    renameSync(data, `${data}.away`);
    mkdirSync(data, { recursive: true });
    return () => {
      rmSync(data, { recursive: true, maxRetries: 3 });
      renameSync(`${data}.away`, data);
    };
  };
  return {
    name: `disk ${name}`,
    registry,
    files: new DiskFiles(data, join(data, 'partial')),
    start: starter(registry, { data }),
    outages: { 'a mount that has vanished': vanish },
    // A link to itself, because no mode keeps root from reading.
    async makeUnreadable(path) {
      const [file, away] = [join(data, path), join(temporaryDirectory(), 'file')];
      writeFileSync(away, (await this.files.readText(path)) ?? '');
      symlinkSync(file, `${away}.link`);
      renameSync(`${away}.link`, file);
      return () => renameSync(away, file);
    },
  };
}

testStateTable(test, onDisk);
