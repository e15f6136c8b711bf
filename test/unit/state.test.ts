import { randomUUID } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { PINS_FILE } from '../../src/inventory/retention.ts';
import { TOKENS_FILE } from '../../src/policy/identity/issued-tokens.ts';
import { TICKET_KEY_FILE, TICKET_KEYS_FILE } from '../../src/policy/identity/tickets.ts';
import { BLOCKS_FILE } from '../../src/policy/rules/blocks.ts';
import { SEAL_FILE, Seal } from '../../src/policy/rules/seal.ts';
import { ProvenFiles } from '../../src/storage/proven-files.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { openStore } from '../support/state.ts';
import { useFakeClock } from './clock.ts';

const SEAL = SEAL_FILE.path;
const SEALED = '{"sealed":true}';

useFakeClock();

/** Of the store that was opened last. */
let metrics: Metrics;

const twoSeconds = () => vi.advanceTimersByTimeAsync(2_000);

/** Starts as a server does. */
async function start(files: MemoryFiles, witness?) {
  metrics = new Metrics();
  const store = openStore(files, witness, metrics);
  const seal = store.follow(SEAL_FILE);
  await store.prove();
  await store.start(new Background(console));
  await store.allowWitness();
  return { store, seal };
}

async function startSealed(witness?) {
  const files = new MemoryFiles();
  files.texts.set(SEAL, SEALED);
  return { files, ...(await start(files, witness)) };
}

function createWitness() {
  let id: string | undefined;
  const write = async (text: string) => {
    id = text;
  };
  return { name: 'the witness', read: async () => id, write };
}

async function listConditions(): Promise<unknown[]> {
  return (await metrics.stateProblems.get()).values
    .filter(({ value }) => value > 0)
    .map(({ labels }) => labels.condition);
}

test('a write that announces nothing arrives within two seconds, and unchanged bytes are not read again', async () => {
  const { files, seal } = await startSealed();
  const isUnchanged = seal.watch();
  files.sent.length = 0;
  await vi.advanceTimersByTimeAsync(3_600_000);
  expect([files.sent, isUnchanged()]).toEqual([[], true]);
  files.texts.set(SEAL, '{"sealed":false}');
  await twoSeconds();
  expect([seal.value, files.sent, isUnchanged()]).toEqual([{ sealed: false }, [SEAL], false]);
});

test.for<[string, string, (files: MemoryFiles) => unknown]>([
  ['a store that fails', 'unreachable', (files) => files.failing.add('')],
  ['an empty store', 'unreachable', (files) => files.texts.clear()],
  [
    'another store',
    'unreachable',
    (files) => files.texts.set('state/store-id', randomUUID()).set(SEAL, '{"sealed":false}'),
  ],
  ['a file that fails', 'unreadable', (files) => files.failing.add(SEAL) && files.texts.set(SEAL, `${SEALED} `)],
  ['an empty file', 'damaged', (files) => files.texts.set(SEAL, '')],
  ['a wrong key', 'damaged', (files) => files.texts.set(SEAL, '{"seeled":true}')],
])('%s is %s: the last good value stays, no update is made, and it is logged once', async ([, condition, harm]) => {
  const { files, store, seal } = await startSealed();
  const before = new Map(files.texts);
  harm(files);
  const harmed = files.texts.get(SEAL);
  await vi.advanceTimersByTimeAsync(10_000);
  await expect(seal.read()).rejects.toMatchObject({ code: 'STORAGE' });
  await expect(seal.update(() => ({ sealed: false, by: 'me' }))).rejects.toMatchObject({ code: 'STORAGE' });
  expect([seal.value, files.texts.get(SEAL)]).toEqual([{ sealed: true }, harmed]);
  expect(store.warnings()).toEqual([expect.stringContaining(`is ${condition}`)]);
  expect(await listConditions()).toEqual([condition]);
  expect(store.logger.error).toHaveBeenCalledOnce();

  files.failing.clear();
  files.texts = before;
  await twoSeconds();
  expect([store.warnings(), await listConditions()]).toEqual([[], []]);
});

test('a file is gone when the store proves itself and does not list it', async () => {
  const { files, store, seal } = await startSealed();
  const readTagged = files.readTagged.bind(files);
  const lying = vi.spyOn(files, 'readTagged');
  lying.mockImplementation(async (path, known) => (path === SEAL ? undefined : readTagged(path, known)));
  await expect(seal.read()).rejects.toThrow('the store lists it');
  expect(seal.value.sealed).toBe(true);
  files.texts.delete(SEAL);
  await twoSeconds();
  expect([seal.value.sealed, store.warnings()]).toEqual([false, []]);
  expect(store.logger.warn).toHaveBeenCalledWith(expect.stringContaining('was removed'));
});

test('a full store without an ID starts, and cannot prove that a file is gone', async () => {
  const files = Object.assign(new MemoryFiles(), { isFull: true });
  files.texts.set(SEAL, SEALED);
  const { store, seal } = await start(files);
  files.texts.clear();
  await twoSeconds();
  expect([seal.value.sealed, store.warnings().length]).toEqual([true, 1]);
});

test('an unchanged file that can no longer be read shows before a restart would fail', async () => {
  const { files, store } = await startSealed();
  files.failing.add(SEAL);
  await vi.advanceTimersByTimeAsync(302_000);
  expect(store.warnings()).toEqual([expect.stringContaining('is unreadable')]);
});

test('a store that hangs is reported, and is not asked again meanwhile', async () => {
  const { files, store } = await startSealed();
  const listing = vi.spyOn(files, 'listTags').mockReturnValue(new Promise(() => {}));
  await vi.advanceTimersByTimeAsync(120_000);
  expect([store.failure, listing.mock.calls.length]).toEqual(['the store does not answer', 1]);
});

test('a start refuses an empty store in place of one that had something to lose', async () => {
  const witness = createWitness();
  await start(new MemoryFiles(), witness);
  const { seal } = await start(new MemoryFiles(), witness);
  await seal.update(() => ({ sealed: true }));
  const empty = new MemoryFiles();
  await expect(start(empty, witness)).rejects.toMatchObject({ hint: expect.stringContaining('remove the witness') });
  expect(empty.texts.size).toBe(0);
});

test('what has never been read has no value, and a seal then counts as set', async () => {
  const files = new MemoryFiles();
  files.texts.set(SEAL, '{');
  const { seal } = await start(files);
  expect(() => seal.value).toThrow('state/seal.json is damaged: it is not JSON');
  expect(new Seal(seal, false).isSealed()).toBe(true);
});

test('a slow read does not undo an update', async () => {
  const { files, seal } = await startSealed();
  let answer = (_found: object) => {};
  const slow = new Promise((resolve) => {
    answer = resolve;
  });
  vi.spyOn(files, 'readTagged').mockReturnValueOnce(slow);
  const reading = seal.read();
  await seal.update(() => ({ sealed: false }));
  answer({ text: SEALED });
  expect([await reading, seal.value]).toEqual([{ sealed: false }, { sealed: false }]);
});

test('a read that another one overtakes does not take a damaged file for good', async () => {
  const { files, seal } = await startSealed();
  files.texts.set(SEAL, '{');
  let answer = (_found: object) => {};
  const slow = new Promise((resolve) => {
    answer = resolve;
  });
  vi.spyOn(files, 'readTagged').mockReturnValueOnce(slow);
  const reading = seal.read();
  await expect(seal.read()).rejects.toThrow('is damaged');
  answer({ text: '{' });
  await expect(reading).rejects.toThrow('is damaged');
});

test('nothing is written that could not be read again', async () => {
  const { files, store } = await startSealed();
  await expect(store.follow(PINS_FILE).update(() => ['no hostname'])).rejects.toThrow('cannot hold this');
  expect(files.texts.has(PINS_FILE.path)).toBe(false);
});

const SECRET = 'S'.repeat(43);
const TOKEN = { id: 'a', sha256: 'a'.repeat(64), name: 'ci', roles: ['read'], createdAt: '', expiresAt: '2099-01-01' };

test.for([
  [SEAL_FILE, 'null', 'expected object'],
  [SEAL_FILE, '{"sealed":"true"}', 'at sealed'],
  [BLOCKS_FILE, '{}', 'expected array'],
  [BLOCKS_FILE, '[{"pattern":"a.example/b/c 2.O.0","reason":"x"}]', 'at [0].pattern'],
  [BLOCKS_FILE, '[{"patern":"a.example/b/c","reason":"x"}]', 'at [0].pattern'],
  [PINS_FILE, '["a.example/b/c ~> x"]', 'at [0]'],
  [TOKENS_FILE, JSON.stringify([{ ...TOKEN, adresses: ['a.example/b'] }]), 'adresses'],
  [TOKENS_FILE, JSON.stringify([{ ...TOKEN, addresses: ['https://a'] }]), 'at [0].addresses[0]'],
  [TOKENS_FILE, JSON.stringify([{ ...TOKEN, expiresAt: 'never' }]), 'at [0].expiresAt'],
  [TICKET_KEYS_FILE, `[{"secret":"${SECRET}","untill":1}]`, 'untill'],
  [TICKET_KEYS_FILE, `[{"secret":${SECRET}"}]`, 'it is not JSON'],
  [TICKET_KEYS_FILE, '[]', 'Too small'],
  [TICKET_KEY_FILE, SECRET.slice(9), 'expected a key'],
])('a damaged file is named with the place, and without its secrets: %#', async ([file, text, place]) => {
  const files = new MemoryFiles();
  files.texts.set(file.path, text);
  const reading = openStore(files).follow(file).read();
  await expect(reading).rejects.toThrow(`${file.path} is damaged`);
  await expect(reading).rejects.toThrow(place);
  expect(await reading.catch(({ message, cause }) => `${message} ${cause}`)).not.toContain('SSS');
});

test('the removal of a file that this process has just written arrives within two seconds', async () => {
  const { files, seal } = await startSealed();
  await seal.update(() => ({ sealed: true, by: 'me' }));
  files.texts.delete(SEAL);
  await twoSeconds();
  expect(seal.value).toEqual({ sealed: false });
});

test('nothing is written to what stands in place of the store, and nothing is absent there', async () => {
  const { files, store } = await startSealed();
  const proven = new ProvenFiles(files, () => store.requireLastProof());
  const before = files.texts;
  files.texts = new Map();
  await twoSeconds();
  for (const use of [
    () => proven.writeText('a', ''),
    () => proven.createText('a', ''),
    () => proven.add('local', 'a'),
    () => proven.move('a', 'b'),
    () => proven.remove('a'),
    () => proven.size('a'),
    () => proven.readText('a'),
    () => proven.readTagged?.('a', undefined),
    () => proven.list('a'),
    () => proven.walk('a').next(),
  ]) {
    await expect(use()).rejects.toThrow('the store is unreachable');
  }
  expect(files.texts.size).toBe(0);
  files.texts = before;
  await twoSeconds();
  expect([await proven.readText('a'), await proven.createText('a', 'text')]).toEqual([undefined, 'text']);
});

test('a maintenance page is no other store, and does not become the ID of a new process', async () => {
  const { files, store } = await startSealed(createWitness());
  files.texts.set('state/store-id', '<html>Back soon</html>');
  await twoSeconds();
  expect(store.failure).toContain('something else answers in place of the store');
  expect(store.failure).not.toContain('remove');
  await expect(start(files)).rejects.toThrow('something else answers');
});

test('a change by somebody else is logged once, with what it comes to', async () => {
  const { files, store } = await startSealed();
  await store.follow(BLOCKS_FILE).update(() => [{ pattern: 'a.example/b/c', reason: 'x', source: 'api' }]);
  await twoSeconds();
  files.texts.set(BLOCKS_FILE.path, '[]').set(SEAL, '{"sealed":false}');
  await vi.advanceTimersByTimeAsync(10_000);
  expect(vi.mocked(store.logger.info).mock.calls.flat().sort()).toEqual([
    'state/blocks.json has changed from 1 entry to 0 entries',
    'state/seal.json has changed from sealed to not sealed',
  ]);
});

test.for([
  ['{', 'line 1, column 2'],
  ['{\n  "sealed": ture\n}', 'line 2, column 14'],
  ['{\n  "sealed": true,\n}', 'line 3, column 1'],
  ['{"sealed":true}}', 'line 1, column 16'],
  ['<html>', 'line 1, column 1'],
])('what is not JSON is named with its place, and with what a removal would open: %j', async ([text, place]) => {
  const files = new MemoryFiles();
  files.texts.set(SEAL, text);
  await expect(openStore(files).follow(SEAL_FILE).read()).rejects.toMatchObject({
    message: `${SEAL} is damaged: it is not JSON at ${place}`,
    hint: expect.stringContaining('the mirror is open until'),
  });
});
