import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { DiskFiles } from '../../../src/storage/files.ts';
import { testFiles } from '../../support/files-table.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

const scratch = temporaryDirectory();

describe('files in a directory', () => testFiles(test, new DiskFiles(join(scratch, 'root'), scratch)));

test('the lock of a process that died expires', async () => {
  const root = temporaryDirectory();
  const count = { path: 'count', schema: z.number(), initial: 0 };
  const dying = Object.assign(new DiskFiles(root, scratch), { remove: async () => {} });
  await openStore(dying)
    .follow(count)
    .update((count) => count + 1);
  const [lock = ''] = await dying.list('state/locks');
  const earlier = new Date(Date.now() - 21_000);
  utimesSync(join(root, 'state/locks', lock), earlier, earlier);
  expect(
    await openStore(new DiskFiles(root, scratch))
      .follow(count)
      .update((count) => count + 1),
  ).toBe(2);
  expect(await dying.list('state/locks')).toEqual([]);
});
