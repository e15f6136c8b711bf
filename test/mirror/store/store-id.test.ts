import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { InProcessLarder, startInProcess, startReplica } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const registry = await startRegistry();
const first = await startReplica({ registry });
const { id } = (await first.admin('GET', '/status')).store;

const readMetric = async (larder) => /^larder_store_new (\d)/m.exec(`${(await larder.get('/metrics')).body}`)?.[1];

test('only the start that creates a store logs it, without a warning; a metric shows it for a day', async () => {
  const later = await startInProcess({ registry, config: { data: first.data } });
  expect(first.output()).toContain('"level":"info","message":"created a new store"');
  expect(later.output()).not.toContain('new store');
  for (const larder of [first, later]) {
    expect(larder.output()).not.toContain('"warn"');
    expect((await larder.admin('GET', '/status')).warnings).toEqual([]);
    const { output } = await larder.command(['status']);
    expect(output).toMatch(new RegExp(`^store ID +${id}$`, 'm'));
    expect(output).not.toContain('new store');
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

test('doctor advises storeId only for a mirror that has publicUrl', async () => {
  const check = async (config: object) => {
    const larder = new InProcessLarder(0, { registry, config: { data: first.data, sealed: true, ...config } });
    return /^.* data directory +ID .*$/m.exec((await larder.command(['doctor'], '')).output)?.[0];
  };
  const publicUrl = first.url;
  expect(await check({})).toBeUndefined();
  expect(await check({ publicUrl })).toMatch(new RegExp(`^not checked .*set storeId: ${id}$`));
  expect(await check({ publicUrl, storeId: id })).toMatch(/^ok /);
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
