/** The bindings of own modules that come from another Larder, and the warnings about their records. */

import { expect, test } from 'vitest';
import { LarderError } from '../../src/common/errors.ts';
import { shorten } from '../../src/kinds/modules/modules.ts';
import { CarriedBindings } from '../../src/kinds/modules/own/carried-bindings.ts';
import { RecordChecks } from '../../src/kinds/modules/record-checks.ts';

const versionOf = (name: string, version = '1.0.0') =>
  ({ kind: 'module', address: `dmz.test/platform/${name}/aws`, version }) as const;

test('a rebind ends only the bindings that it names, and none of a namespace that is no longer own', async () => {
  const paths = ['platform/net/aws', 'platform/dns/aws', 'former/net/aws'];
  const removed: Record<string, string[]> = {};
  const bindings = {
    readAll: async () => ({ modules: new Map(paths.map((path) => [path, { '1.0.0': {}, '2.0.0': {} }])) }),
    remove: async (path: string, versions: string[]) => Object.assign(removed, { [path]: versions }),
  };
  const namespaces = {
    hostname: 'plant.test',
    hostnameOf: () => 'dmz.test',
    includes: ({ namespace }) => namespace === 'platform',
  };
  const former = { ...versionOf('net'), address: 'dmz.test/former/net/aws' };
  await new CarriedBindings(bindings as never, namespaces as never).unbind([versionOf('net'), former]);
  expect(removed).toEqual({ 'platform/net/aws': ['1.0.0'] });
});

function warningsWith(listDamaged: () => Promise<unknown>): Promise<string[]> {
  const readRecord = (path: string) => Promise.reject(new LarderError('INTEGRITY', `${path} is damaged`));
  return new RecordChecks(
    { listDamaged, readRecord } as never,
    { listModules: async () => [] } as never,
  ).listWarnings();
}

test('status names twenty damaged records, and counts the rest', async () => {
  const all = await warningsWith(async () => Array.from({ length: 23 }, (_, i) => versionOf('net', `1.0.${i}`)));
  const warnings = shorten(all, (count) => `${count} more`);
  expect(warnings).toHaveLength(21);
  expect(warnings.at(-1)).toBe('3 more');
});

test('only a failure of the store is left to the other warnings of status', async () => {
  expect(await warningsWith(() => Promise.reject(new LarderError('STORAGE', 'the disk is gone')))).toEqual([]);
  await expect(warningsWith(() => Promise.reject(new TypeError('a bug')))).rejects.toThrow('a bug');
});
