/** `StateStore` proves the store for every sort of state. */
import { expect, test } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import { Bindings } from '../../src/kinds/modules/own/bindings.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { FirstSeenRecords } from '../../src/mirror/first-seen.ts';
import { SEAL_FILE } from '../../src/policy/rules/seal.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { openStore } from '../support/state.ts';

const ID = '00000000-0000-4000-8000-000000000000';
const NOT_THE_STORE = 'this is not the store';
const BOUND = { '1.0.0': { tag: 'v1.0.0', commit: 'a'.repeat(40), directory: '', date: 1 } };

function noteDates(store) {
  const records = new FirstSeenRecords(new Catalog(store.files, [providerLayout], 0, new Metrics()), store);
  return records.note('providers/registry.example.test/acme/widget', [{ version: '1.0.0' }] as never);
}

const SORTS = [
  {
    name: 'the seal',
    read: (store) => store.follow(SEAL_FILE).read(),
    write: (store) => store.follow(SEAL_FILE).replace({ sealed: true }),
  },
  { name: 'first-seen dates', read: noteDates, write: noteDates },
  {
    name: 'a binding',
    read: (store) => new Bindings(store).read('acme/net/aws'),
    write: (store) => new Bindings(store).update('acme/net/aws', () => BOUND),
  },
  {
    name: 'the list of bindings',
    read: (store) => new Bindings(store).readAll(),
    write: (store) => new Bindings(store).update('acme/net/aws', () => BOUND),
  },
];

async function open(files = new MemoryFiles()) {
  files.texts.set('state/store-id', ID);
  const witnessed: string[] = [];
  const witness = { name: 'the witness', read: async () => undefined, write: async (id) => void witnessed.push(id) };
  const store = openStore(files, witness);
  await store.prove();
  return { files, store, witnessed };
}

test.for(SORTS)('$name: an empty directory in place of the store is neither read nor written', async (sort) => {
  const { files, store } = await open();
  files.texts.clear();
  await expect(sort.read(store)).rejects.toThrow(NOT_THE_STORE);
  await expect(sort.write(store)).rejects.toThrow(NOT_THE_STORE);
  expect([...files.texts.keys()]).toEqual([]);
});

test.for(SORTS)('$name: the next start expects the store after a write, and after a read', async (sort) => {
  const writer = await open();
  await writer.store.allowWitness();
  expect(writer.witnessed).toEqual([]);
  await sort.write(writer.store);
  expect(writer.witnessed).toContain(ID);

  const reader = await open(writer.files);
  await sort.read(reader.store);
  await reader.store.allowWitness();
  expect(reader.witnessed).toEqual([ID]);
});

test('a write during which the store vanishes is not reported as done', async () => {
  const { files, store } = await open();
  await expect(store.write(async () => files.texts.clear())).rejects.toThrow(NOT_THE_STORE);
});

test('a key alone does not make the next start expect the store', async () => {
  const { store, witnessed } = await open();
  await store.allowWitness();
  await store.write((files) => files.writeText('state/key', 'text'), { isKey: true });
  expect(witnessed).toEqual([]);
});
