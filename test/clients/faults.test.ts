import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { askEach, config, OTHER_FAULTS, prepareFaults, SLOW_FAULTS } from '../support/faults-table.ts';
import { BuiltLarder } from '../support/larder.ts';
import { atEnd, freePort } from '../support/resources.ts';

const { registries, expectPromised, startOnCopy, doors } = await prepareFaults(
  (port, options) => new BuiltLarder(port, options),
);
const [registry] = registries;

test.for(OTHER_FAULTS)('clients get what is promised: %s', (fault) => expectPromised(fault));

test('clients get what is promised within the default deadline: silence and dribble', async () => {
  await Promise.all(SLOW_FAULTS.map((fault, index) => expectPromised(fault, registries[index])));
});

/** What clients get of something new while the disk has a fault, in the order of the table. */
const DISK_PROMISES = 'ok ok 500   ok ok ok 500   ok ok 500   ok ok   ok ok 500   500'.split(/ +/);

test.for(['full', 'read-only'])('a %s disk harms nothing', async (fault, { skip }) => {
  const { unknown, stored } = doors();
  const larder = new BuiltLarder(await freePort(), { registry, config: { ...config, limits: { downloads: 1 } } });
  const mount = (options: string) => execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', larder.data]);
  mkdirSync(larder.data);
  try {
    mount('size=4m');
  } catch {
    skip('this user may not mount a small disk');
  }
  atEnd(() => execFileSync('umount', ['--lazy', larder.data]));
  await startOnCopy(larder);
  const large = registry.provider('acme/large', { size: 8_000_000 });
  const { name, bytes: content } = large.archive();
  const path = `/providers/${large}/${name}`;
  await expect(larder.get(path)).rejects.toThrow();
  await expect.poll(() => readdirSync(join(larder.data, 'partial'))).toEqual([]);
  await expect.poll(() => statfsSync(larder.data).bfree).toBeGreaterThan(100); // a removed file takes space until it is closed

  if (fault === 'read-only') await vi.waitFor(() => mount('remount,ro'), 10_000); // not while a file is written
  expect(() => writeFileSync(join(larder.data, 'ballast'), content)).toThrow();
  expect(await askEach(larder, unknown)).toEqual(DISK_PROMISES);
  expect(new Set(await askEach(larder, stored))).toEqual(new Set(['ok']));
  mount('remount,rw,size=64m');
  expect(new Set(await askEach(larder, [...unknown, { path, content }]))).toEqual(new Set(['ok']));
});
