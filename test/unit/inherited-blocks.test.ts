import { afterEach, expect, test, vi } from 'vitest';
import { Pattern } from '../../src/address/pattern.ts';
import { LarderError } from '../../src/common/errors.ts';
import { OuterBlocks } from '../../src/mirror/outer-blocks.ts';
import { Upstreams } from '../../src/mirror/upstreams.ts';
import { BLOCKS_FILE, Blocks } from '../../src/policy/rules/blocks.ts';
import { INHERITED_BLOCKS_FILE, InheritedBlocks } from '../../src/policy/rules/inherited-blocks.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { defaultRules, openStore } from '../support/state.ts';

const BAD = '*/acme/bad 1.0.0';
const ALL = { addresses: [new Pattern('*')] };

afterEach(() => void vi.useRealTimers());

async function open(name: string, place = 'here') {
  const files = new MemoryFiles();
  const store = openStore(files);
  const config = {
    policy: { block: [] },
    upstreams: { hosts: { 'a.test': {}, 'b.test': {} } },
    git: {},
    modules: { hostname: null },
    providers: { namespaces: {} },
    warm: { mirrorNames: [] },
    tools: { releases: [] },
  };
  const inherited = new InheritedBlocks(store.follow(INHERITED_BLOCKS_FILE), `${name}-${place}`);
  const blocks = new Blocks(config as never, defaultRules(), store.follow(BLOCKS_FILE), inherited);
  await blocks.refresh();
  return Object.assign(blocks, {
    files,
    exported: () => blocks.pass(name),
    covers: (host = 'a.test') =>
      Boolean(blocks.find({ kind: 'provider', address: `${host}/acme/bad`, version: '1.0.0' })),
  });
}

function later(ms = 1_000): void {
  vi.setSystemTime(Date.now() + ms);
}

test('a block travels on with its origin, and so does its end; blocks.json stays as 0.3 reads it', async () => {
  const [outer, middle, inner] = await Promise.all([open('outer'), open('middle'), open('inner')]);
  const transfer = async () => {
    await middle.inherited.takeFromExport(outer.exported());
    return inner.inherited.takeFromExport(middle.exported());
  };
  await outer.add([BAD], 'malware', 'ops');
  await transfer();
  expect(inner.list()).toMatchObject([{ pattern: BAD, reason: 'malware', by: 'ops', origin: 'outer' }]);
  expect([inner.covers(), inner.files.texts.has(BLOCKS_FILE.path)]).toEqual([true, false]);
  await outer.lift([BAD]);
  expect((await transfer()).lifted).toMatchObject([{ pattern: BAD }]);
  expect(inner.covers()).toBe(false);
});

test('a block that is lifted inside stays lifted until it is made anew outside', async () => {
  const [outer, inner] = await Promise.all([open('outer'), open('inner')]);
  await outer.add([BAD], 'malware', 'ops');
  await inner.inherited.takeFromExport(outer.exported());
  const isSame = inner.watch();
  await inner.lift([BAD]);
  await inner.inherited.takeFromExport(outer.exported());
  expect([inner.covers(), isSame(), inner.exported().blocks]).toEqual([false, false, []]);
  later();
  await outer.add([BAD], 'malware', 'ops');
  await inner.inherited.takeFromExport(outer.exported());
  expect(inner.covers()).toBe(true);
});

test('neither an older export, nor that of another mirror, nor a dry run lifts a block; none lifts an own one', async () => {
  const [outer, other, inner] = await Promise.all([open('outer'), open('other'), open('inner')]);
  const older = outer.exported();
  later();
  await outer.add([BAD], 'malware', 'ops');
  await inner.inherited.takeFromExport(outer.exported());
  expect(await inner.inherited.takeFromExport(older)).toMatchObject({ ignored: 'older' });
  await inner.inherited.takeFromExport(other.exported());
  await outer.lift([BAD]);
  expect((await inner.inherited.takeFromExport(outer.exported(), true)).lifted).toHaveLength(1);
  expect(inner.covers()).toBe(true);
  await inner.add([BAD], 'ours', 'ops');
  await inner.inherited.takeFromExport(outer.exported());
  expect(inner.list()).toMatchObject([{ reason: 'ours' }]);
});

test('an export with a date in the future does not keep later blocks out', async () => {
  const [outer, inner] = await Promise.all([open('outer'), open('inner')]);
  await inner.inherited.takeFromExport({ ...outer.exported(), at: new Date(Date.now() + 1e10).toISOString() });
  await outer.add([BAD], 'malware', 'ops');
  await inner.inherited.takeFromExport(outer.exported());
  expect(inner.covers()).toBe(true);
});

test('a block does not come back to its origin, but reaches a copy of its store', async () => {
  const [one, other, copy] = await Promise.all([open('one'), open('other'), open('one', 'elsewhere')]);
  await one.add([BAD], 'malware', 'ops');
  for (const mirror of [other, copy]) await mirror.inherited.takeFromExport(one.exported());
  await one.lift([BAD]);
  await one.inherited.takeFromExport(other.exported());
  expect([one.covers(), copy.covers()]).toEqual([false, true]);
});

test('an upstream blocks only its own host, and tells only what the token may read', async () => {
  const [outer, inner] = await Promise.all([open('outer'), open('inner')]);
  await outer.add([BAD, 'a.test/secret/*', 'b.test/acme/other'], 'malware', 'ops');
  const passTo = (text: string) => outer.passTo({ addresses: [new Pattern(text)] }, 'a.test', 'outer');
  expect(passTo('a.test/ac*').blocks.map(({ pattern, by }) => [pattern, by])).toEqual([[BAD, undefined]]);
  await inner.inherited.takeFromUpstream('a.test', passTo('a.test/ac*'));
  expect([inner.covers('a.test'), inner.covers('b.test')]).toEqual([true, false]);
  await inner.inherited.takeFromUpstream('a.test', passTo('a.test/narrowed'));
  expect(inner.covers()).toBe(true);
});

test('only a list lifts the block of an outer mirror, and another program is left alone', async () => {
  const [outer, inner] = await Promise.all([open('outer'), open('inner')]);
  const getJson = vi.fn();
  const upstreams = new Upstreams({
    'a.test': { credentials: {} },
    'b.test': { url: 'https://nexus.test', credentials: {} },
  } as never);
  const options = {
    replacementUrls: [],
    upstreams,
    upstreamClient: { getJson },
    isSealed: () => false,
    onChange: vi.fn(),
  };
  const follower = new OuterBlocks({ ...options, inherited: inner.inherited } as never);
  await follower.follow('a.test');
  expect(getJson).not.toHaveBeenCalled();

  getJson.mockRejectedValue(new LarderError('NOT_FOUND', 'no such page'));
  for (const _ of [1, 2]) await follower.follow('b.test');
  expect(getJson).toHaveBeenCalledOnce();

  await outer.add([BAD], 'malware', 'ops');
  follower.noteServices('a.test', { 'providers.v1': 'https://outer.test/registry/a.test/v1/providers/' });
  getJson.mockResolvedValue({ json: outer.passTo(ALL, 'a.test', 'outer') });
  await follower.follow('a.test');
  expect(`${getJson.mock.lastCall?.[1]}`).toBe('https://outer.test/registry/a.test/blocks');
  for (const code of ['NOT_FOUND', 'UPSTREAM_REFUSED', 'UPSTREAM_UNREACHABLE'] as const) {
    getJson.mockRejectedValue(new LarderError(code, code));
    await expect(follower.follow('a.test')).rejects.toThrow(code);
  }
  getJson.mockResolvedValue({ json: {} });
  await expect(follower.follow('a.test')).rejects.toThrow('does not answer with a list of blocks');
  expect(inner.covers()).toBe(true);
});

test('a block holds at the end of a chain of any length, and ends in a circle', async () => {
  const [outer, inner] = await Promise.all([open('outer'), open('inner')]);
  await outer.add([BAD], 'malware', 'ops');
  const arrive = (via: string[]) => {
    const list = outer.exported();
    return inner.inherited.takeFromExport({ ...list, blocks: list.blocks.map((block) => ({ ...block, via })) });
  };
  await arrive(Array.from({ length: 40 }, (_, index) => `store${index}-here`));
  expect(inner.covers()).toBe(true);
  await arrive(Array.from({ length: 17 }, (_, index) => `store${index % 2}-pod${index}`));
  expect(inner.covers()).toBe(false);
});
