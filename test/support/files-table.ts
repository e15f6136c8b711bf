/** What every implementation of `Files` must do. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestAPI } from 'vitest';
import * as z from 'zod';
import { type ByteRange, DiskFiles, type Files, type OpenFile } from '../../src/storage/files.ts';
import { temporaryDirectory } from './resources.ts';
import { openStore } from './state.ts';

export const LARGE = Buffer.alloc(12_000_000, 'the same text again and again, '); // in three parts

/** Declares the tests for an empty store. */
export function testFiles(test: TestAPI, files: Files): void {
  test('are written, created once, listed, moved and removed', async () => {
    await files.writeText('a/b/one.json', 'first');
    await files.writeText('a/b/one.json', 'second');
    const created = await Promise.all(['x', 'y', 'z'].map((text) => files.createText('a/key+1', text)));
    const key = await files.readText('a/key+1');
    expect(key).toMatch(/^[xyz]$/);
    expect([...created, await files.createText('a/key+1', 'later')]).toEqual([key, key, key, key]);
    await files.writeText('a/empty', '');
    expect(await files.readText('a/empty')).toBe('');
    expect(await read(files, 'a/empty')).toEqual(Buffer.alloc(0));

    await files.move('a/b/one.json', 'a/c/two.json');
    expect((await files.list('a')).sort()).toEqual(['empty', 'key+1']);
    const found = new Map<string, number>();
    for await (const { path, size, modifiedAt } of files.walk('.')) {
      found.set(path, size);
      expect(Math.abs(Date.now() - modifiedAt)).toBeLessThan(10_000);
    }
    expect(Object.fromEntries(found)).toEqual({ 'a/c/two.json': 6, 'a/empty': 0, 'a/key+1': 1 });
    for (const path of found.keys()) await files.remove(path);
    expect(await files.list('a')).toEqual([]);
  });

  test('that do not exist are undefined', async () => {
    await files.remove('none');
    const looks = [files.size('none'), files.open('none'), files.readText('none')];
    expect(await Promise.all(looks)).toEqual([undefined, undefined, undefined]);
    expect(await files.list('none')).toEqual([]);
  });

  test('can be read whole and in part, also when they are removed meanwhile', async () => {
    const range = { start: 7_000_000, end: 7_000_009 };
    const part = LARGE.subarray(range.start, range.end + 1);
    await addLarge(files, 'large');
    expect(await read(files, 'large', range)).toEqual(part);
    const [whole, partly] = [await files.open('large'), await files.open('large')];
    expect(whole?.size).toBe(LARGE.length);
    const removed = files.remove('large');
    if (files instanceof DiskFiles) await removed; // MinIO waits for those who read
    expect((await readAll(whole)).equals(LARGE)).toBe(true);
    expect(await readAll(partly, range)).toEqual(part);
    await removed;
  });

  test('lose no update of a state, of one replica or of several', async () => {
    const open = () => openStore(files).follow({ path: 'state/list.json', schema: z.array(z.number()), initial: [] });
    const replicas = [open(), open(), open()];
    const numbers = Array.from({ length: 21 }, (_, number) => number);
    const refused = replicas[0]?.update(() => expect.fail('refused'));
    const updates = numbers.map((number) => replicas[number % 3]?.update((list) => [...list, number]));
    await expect(refused).rejects.toThrow('refused');
    await Promise.all(updates);
    expect((await open().read()).sort((a, b) => a - b)).toEqual(numbers);
    expect(await files.list('state/locks')).toEqual([]);
  });
}

/** Adds `LARGE`. */
export async function addLarge(files: Files, path: string): Promise<void> {
  const file = join(temporaryDirectory(), 'local');
  writeFileSync(file, LARGE);
  await files.add(file, path);
  expect(existsSync(file)).toBe(false);
}

async function read(files: Files, path: string, range?: ByteRange): Promise<Buffer> {
  return readAll(await files.open(path), range);
}

async function readAll(file: OpenFile | undefined, range?: ByteRange): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of file?.read(range) ?? []) chunks.push(Buffer.from(chunk));
  await file?.close();
  return Buffer.concat(chunks);
}
