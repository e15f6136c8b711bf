import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { DiskFiles } from '../../src/storage/files.ts';
import { Tally } from '../../src/storage/tally.ts';
import { silentLogger } from '../support/parts.ts';
import { temporaryDirectory } from '../support/resources.ts';

function open(directory: string, maxRows = 100): Tally<[string]> {
  const files = new DiskFiles(directory, temporaryDirectory());
  return new Tally(files, 'counts.json', silentLogger(), { maxRows });
}

async function countsOf(tally: Tally<[string]>): Promise<Record<string, number>> {
  return Object.fromEntries((await tally.read()).rows.map(([[key], count]) => [key, count]));
}

test('replicas that write at the same time lose no count', async () => {
  const directory = temporaryDirectory();
  const count = async (tally: Tally<[string]>): Promise<void> => {
    for (let round = 0; round < 5; round += 1) {
      tally.add(['a']);
      const flushed = tally.flush();
      tally.add(['a'], 2);
      await Promise.all([flushed, tally.flush()]);
    }
  };
  await Promise.all([open(directory), open(directory), open(directory)].map(count));
  await expect.poll(() => countsOf(open(directory))).toEqual({ a: 45 });
});

test('a full tally drops what was counted longest ago, and says since when it is complete', async () => {
  const tally = open(temporaryDirectory(), 2);
  const times: number[] = [];
  for (const key of ['a', 'b', 'c', 'b', 'd']) {
    await delay(3);
    times.push(Date.now());
    tally.add([key]);
  }
  expect(await countsOf(tally)).toEqual({ b: 2, d: 1 });
  expect((await tally.read()).since).toBeGreaterThanOrEqual(times[2] as number);
});

test('counts wait while the store cannot be written, and replace a damaged file', async () => {
  const directory = temporaryDirectory();
  const [tally, file] = [open(directory), join(directory, 'counts.json')];
  mkdirSync(join(file, 'obstacle'), { recursive: true });
  tally.add(['a']);
  await tally.flush();
  rmSync(file, { recursive: true });
  writeFileSync(file, '{"rows": [');
  tally.add(['a']);
  await tally.flush();
  expect(await countsOf(open(directory))).toEqual({ a: 2 });
});
