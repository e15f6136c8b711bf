/** With quadratic or exponential cost, none of these inputs would end within the time that a test has. */

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Pattern } from '../../src/address/pattern.ts';
import { wildcardSource } from '../../src/address/wildcards.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { purge } from '../../src/inventory/purge.ts';
import { Retention } from '../../src/inventory/retention.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { describeWithheld } from '../../src/mirror/withheld.ts';
import { Blocks } from '../../src/policy/rules/blocks.ts';
import { InheritedBlocks } from '../../src/policy/rules/inherited-blocks.ts';
import { WithheldError } from '../../src/policy/rules/withheld-error.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { StoredFiles } from '../../src/storage/stored-files.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { defaultRules } from '../support/state.ts';

test('a pattern may have many stars', () => {
  const pattern = new Pattern(`example.test/${'*a'.repeat(30)}*b/c`);
  expect(pattern.matches(`example.test/${'a'.repeat(64)}/c`)).toBe(false);
  expect(pattern.matches(`example.test/${'A'.repeat(63)}b/c`)).toBe(true);
});

test('wildcards match what a plain regular expression matches', () => {
  const text = (letters: string) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 7 });
  const agree = (pattern: string, name: string) =>
    new RegExp(`^${wildcardSource(pattern, '[^/]')}(?:/|$)`).test(name) ===
    new RegExp(`^${pattern.replaceAll('*', '[^/]*')}(?:/|$)`).test(name);
  fc.assert(fc.property(text('a1/**'), text('aa1/'), agree), { seed: 1, numRuns: 5_000 });
});

test('thousands of blocks are proposed and lifted at once', async () => {
  const patterns = Array.from({ length: 4_000 }, (_, index) => `example.test/acme/p${index} >= 1.0`);
  const state = {
    value: patterns.map((pattern) => ({ pattern, reason: 'a', source: 'api' })),
    read: async () => state.value,
    watch: () => {
      const { value } = state;
      return () => state.value === value;
    },
    update: async (change) => (state.value = change(state.value)),
  };
  const config = { policy: { block: [] }, upstreams: { hosts: { 'example.test': {}, 'other.test': {} } } };
  const inherited = new InheritedBlocks({ value: {}, read: async () => ({}), watch: () => () => true } as never, 'a-b');
  const blocks = new Blocks(config as never, defaultRules(), state as never, inherited);
  expect(blocks.propose(patterns)).toHaveLength(patterns.length);
  await blocks.lift(patterns.slice(1).map((pattern) => pattern.toUpperCase().replace('>= ', '>=')));
  expect(blocks.list()).toMatchObject([{ pattern: patterns[0] }]);
}, 15_000);

test('very many versions are withheld for one reason', () => {
  const refusal = new WithheldError('BLOCKED', 'example.test/acme/a', 'blocked: malware');
  const withheld = Array.from({ length: 200_000 }, (_, index) => ({ version: `1.0.${index}`, refusal }));
  expect(describeWithheld(withheld).map((text) => text.slice(-31))).toEqual([' 1.0.199999 (blocked: malware).']);
});

const directory = 'providers/example.test/acme/a';

/** Returns a store with 4,000 versions of three files each. Every file has one byte. */
function fillStore(): MemoryFiles {
  const files = new MemoryFiles();
  for (let index = 0; index < 4_000; index += 1) {
    const archive = `terraform-provider-a_1.0.${index}_linux_amd64.zip`;
    for (const name of [archive, `${archive}.h1`, `1.0.${index}.release.json`])
      files.texts.set(`${directory}/${name}`, 'a');
  }
  return files;
}

test('thousands of archives are evicted for one large one', async () => {
  const files = Object.assign(fillStore(), { add: async () => {} });
  const catalog = new Catalog(files, [providerLayout], 60_000, new Metrics());
  const logged: unknown[] = [];
  const retention = new Retention(
    catalog,
    () => new StoredFiles(providerLayout, catalog).list(),
    12_000,
    { read: async () => [] } as never,
    () => false,
    new Metrics(),
    { info: (_message, fields) => logged.push(fields) },
  );
  await retention.add('unread', 'providers/example.test/acme/b/large.zip', 4_000);
  expect([files.texts.size, (await catalog.list(directory)).size]).toEqual([4_000, 4_000]);
  expect(logged).toHaveLength(4_000);
  expect(logged[0]).toEqual({ path: expect.stringMatching(/^providers\/.*\.zip$/) });
}, 15_000);

test('thousands of versions are purged at once', async () => {
  const files = fillStore();
  const catalog = new Catalog(files, [providerLayout], 60_000, new Metrics());
  expect(
    (
      await purge({ catalog, kinds: [new StoredFiles(providerLayout, catalog)] }, [], {
        patterns: ['example.test/acme/a > 1.0.0'],
      })
    ).purged,
  ).toHaveLength(3_999);
  expect([files.texts.size, (await catalog.list(directory)).size]).toEqual([3, 3]);
}, 15_000);
