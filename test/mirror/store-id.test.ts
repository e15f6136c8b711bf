import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory } from '../support/resources.ts';

const registry = await startRegistry();
const first = await startInProcess({ registry });
const { id } = (await first.admin('GET', '/status')).store;

const readMetric = async (larder) => /^larder_store_new (\d)/m.exec(`${(await larder.get('/metrics')).body}`)?.[1];

test('a new store is announced in the log, in status and in a metric, also by a later replica', async () => {
  for (const larder of [first, await startInProcess({ registry, config: { data: first.data } })]) {
    expect(larder.output()).toContain('this is a new store');
    const { output } = await larder.command(['status']);
    expect(output).toMatch(new RegExp(`^note +this is a new store.* set storeId: ${id}\nstore ID +${id}$`, 'm'));
    expect(await readMetric(larder)).toBe('1');
  }
});

test('the announcement ends after a day', async () => {
  const later = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 25 * 3_600_000);
  onTestFinished(() => later.mockRestore());
  expect((await first.admin('GET', '/status')).store).toEqual({ id });
  await expect.poll(() => readMetric(first)).toBe('0');
});

test('a store that storeId names is not announced', async () => {
  const larder = await startInProcess({ registry, config: { data: first.data, storeId: id } });
  expect(larder.output()).not.toContain('new store');
  expect(await readMetric(larder)).toBe('0');
});

test('a store of an earlier release gets its ID without being announced', async () => {
  const data = temporaryDirectory();
  mkdirSync(join(data, 'state'));
  writeFileSync(join(data, 'state/seal.json'), '{"sealed":true}');
  const larder = await startInProcess({ registry, config: { data } });
  expect((await larder.admin('GET', '/status')).store).toEqual({ id: expect.any(String) });
});

test('with storeId, a new pod refuses an empty store and writes nothing to it', async () => {
  const data = join(temporaryDirectory(), 'data');
  await expect(startInProcess({ registry, config: { data }, env: { LARDER_STORE_ID: id } })).rejects.toThrow(
    'this is not the store that the setting storeId names: state/store-id is missing',
  );
  expect(existsSync(data)).toBe(false);
});

test('with storeId, another store is refused', async () => {
  const config = { data: first.data, storeId: crypto.randomUUID() };
  await expect(startInProcess({ registry, config })).rejects.toThrow('state/store-id has another ID');
});
