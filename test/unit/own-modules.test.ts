import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { Module } from '../../src/address/address.ts';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { LarderError } from '../../src/common/errors.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { Bindings, bind, describeConflicts } from '../../src/kinds/modules/own/bindings.ts';
import { Refreshes } from '../../src/kinds/modules/own/refreshes.ts';
import { TagList, TagLists } from '../../src/kinds/modules/own/tag-lists.ts';
import { Templates } from '../../src/kinds/modules/own/templates.ts';
import { OwnNamespaces } from '../../src/policy/rules/own-namespaces.ts';
import { StateStore } from '../../src/storage/state-store.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { createMetadataCache } from '../support/parts.ts';
import { temporaryDirectory } from '../support/resources.ts';

const CONVENTION = 'git.corp.example/platform/terraform-{system}-{name}.git';
const MONOREPO = { repository: 'git.corp.example/infra/modules.git', system: 'aws' };
const [A, B] = ['a'.repeat(40), 'b'.repeat(40)];
const silent = { info() {}, warn() {}, error() {} };

function load(namespaces, more = {}) {
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, JSON.stringify({ publicUrl: 'https://larder.corp.example', modules: { namespaces }, ...more }));
  return loadConfig(file, {});
}
const templatesOf = (settings) => new Templates(load({ platform: settings }).modules.namespaces['platform']);

describe('templates', () => {
  test.for([
    ['{version}', 'v1.2.3', { version: '1.2.3' }],
    ['{version}', '1.2.3-rc.1+build5', { version: '1.2.3-rc.1+build5' }],
    ['{version}', '2024.01.15', { version: '2024.1.15' }],
    ['{version}', 'v1', undefined],
    ['{version}', 'v1.2', undefined],
    ['{version}', 'network-1.2.3', undefined],
    ['v{version}', '1.2.3', undefined],
    ['v{version}', 'vv1.2.3', undefined],
    ['{name}-{version}', 'network-1.2.3', { name: 'network', version: '1.2.3' }],
    ['{name}-{version}', 'network-x-v1.2.3-rc-1', { name: 'network-x', version: '1.2.3-rc-1' }],
    ['{name}-{version}', 'network-2-1.0.0', { name: 'network-2', version: '1.0.0' }],
    ['modules/{system}/{name}/v{version}', 'modules/aws/s3/v1.2.3', { system: 'aws', name: 's3', version: '1.2.3' }],
    ['modules/{name}/v{version}', 'modules/a/b/v1.2.3', undefined],
    ['a.b/{version}', 'aXb/1.2.3', undefined],
    ['{name}/{name}-{version}', 'a/b-1.2.3', undefined],
  ])('with the template %s, the tag %s means %o', ([tag, name, parsed]) => {
    expect(templatesOf({ repository: CONVENTION, tag }).parseTag(name)).toEqual(parsed);
  });

  test.for(['$&', '..', '-upload-pack', 'a/b', 'a.*', 'a%2fb', '{system}', 'é', ''])(
    'no module has the name %j',
    (text) => {
      const templates = templatesOf(CONVENTION);
      expect(templates.admits({ name: 'network', system: 'aws' })).toBe(true);
      expect(templates.admits({ name: text, system: 'aws' })).toBe(false);
      expect(templates.admits({ name: 'network', system: text })).toBe(false);
    },
  );

  test('a module has only one address', () => {
    expect(templatesOf(CONVENTION).admits({ name: 'y', system: 'aws-x' })).toBe(false);
    expect(templatesOf({ ...MONOREPO, directory: '{name}' }).admits({ name: 'y', system: 'gcp' })).toBe(false);
  });

  test('a value is not read as a pattern or as a placeholder', () => {
    const templates = templatesOf({ repository: CONVENTION, directory: './{name}/{system}/' });
    expect(templates.directoryOf({ name: "$&$'{system}", system: 'aws' })).toBe("$&$'{system}/aws");
  });

  test('the repository of a webhook is found by its path', () => {
    const find = (url) => templatesOf(CONVENTION).findRepository(new URL(url))?.href;
    expect(find('https://other.example/Platform/terraform-aws-my-net')).toBe(
      'https://git.corp.example/platform/terraform-aws-my-net.git',
    );
    expect(find('https://git.corp.example/platform/website.git')).toBeUndefined();
    expect(find('https://git.corp.example/x/platform/terraform-aws-net.git')).toBeUndefined();
  });

  test.for([
    ['{name}.corp.example/a/{system}', 'namespaces.platform: write it like'],
    ['https://me:secret@git.corp.example/{system}-{name}', 'namespaces.platform: write it like'],
    ['git@git.corp.example:a/{system}-{name}.git', 'logins and ssh keys belong under git'],
    ['http://git.corp.example/{system}-{name}', 'namespaces.platform: write it like'],
    ['git.corp.example/{provider}-{name}', 'its only placeholders are {name}, {system}'],
    ['git.corp.example/{system}{name}', 'put a separator'],
    ['git.corp.example/{name}', 'system: no template has {system}'],
    [MONOREPO, 'needs {name}'],
    [{ ...MONOREPO, tag: '{name}' }, 'tag: it needs {version}'],
    [{ ...MONOREPO, directory: '../{name}' }, 'directory: write it like'],
    [{ ...MONOREPO, directory: '/{name}' }, 'directory: write it like'],
    [{ ...MONOREPO, directory: '{name}', include: ['../src'] }, 'include: write paths from the top'],
    [{ ...MONOREPO, tag: '{name}-{version}', include: ['src'] }, 'include: without directory'],
    [{ registry: 'larder.dmz.example' }, 'add it to upstreams.hosts'],
    [{ registry: 'registry.terraform.io' }, 'cannot come from a public registry'],
    [{}, 'set one of repository and registry'],
  ])('the settings %j are refused', ([settings, message]) => {
    expect(() => load({ platform: settings })).toThrow(message);
  });

  test('own namespaces need a hostname', () => {
    expect(() => load({ platform: CONVENTION }, { publicUrl: null })).toThrow('they need publicUrl');
  });
});

test.for([
  ['larder.corp.example/Platform/Net/AWS', 'larder.corp.example/platform/net/aws'],
  ['alias.corp.example/platform/net/aws', 'larder.corp.example/platform/net/aws'],
  ['larder.corp.example/shared/net/aws', 'larder.dmz.example/shared/net/aws'],
  ['larder.corp.example/Azure/Net/azurerm', 'registry.opentofu.org/Azure/Net/azurerm'],
  ['larder.dmz.example/platform/net/aws', 'larder.dmz.example/platform/net/aws'],
])('%s stands for %s', ([asked, meant]) => {
  const more = { upstreams: { hosts: { 'larder.dmz.example': {} } }, warm: { mirrorNames: ['alias.corp.example'] } };
  const namespaces = new OwnNamespaces(
    load({ platform: CONVENTION, shared: { registry: 'larder.dmz.example' } }, more),
  );
  expect(`${namespaces.resolve(Module.parse(...asked.split('/')))}`).toBe(meant);
});

describe('tags', () => {
  test('each module gets its own, in whichever case they are written', () => {
    const names = ['network-1.2.3', 'Network-2.0.0', 'network-x-3.0.0', 'net-4.0.0', 'latest'];
    const list = new TagList(
      names.map((name) => ({ name, commit: A, date: 0 })),
      0,
      0,
    );
    const templates = templatesOf({ ...MONOREPO, tag: '{name}-{version}' });
    const of = (name) => list.of(templates, { name, system: 'aws' }).map(({ parsed }) => parsed.version);
    expect(['network', 'network-x', 'net', 'work'].map(of)).toEqual([['1.2.3', '2.0.0'], ['3.0.0'], ['4.0.0'], []]);
  });

  test('one fetch serves all who have no list as new, until a refresh request at any replica', async () => {
    const files = new MemoryFiles();
    const [here, there] = [0, 1].map(() => new Refreshes(new StateStore(files, undefined, silent, new Metrics())));
    const repository = { address: 'git.corp.example/a', fetchTags: vi.fn(async () => []), hasClone: () => true };
    const lists = new TagLists(here, 60_000, 10_000);
    const [first] = await Promise.all([lists.read(repository), lists.read(repository)]);
    await lists.read(repository, first.asOf - 1);
    await there.request(['git.corp.example/b']);
    await here.read();
    await lists.read(repository);
    expect(repository.fetchTags).toHaveBeenCalledTimes(1);

    await lists.read(repository, first.asOf);
    expect(repository.fetchTags).toHaveBeenCalledTimes(2);
    await there.request([repository.address]);
    await here.read();
    await lists.read(repository);
    expect(repository.fetchTags).toHaveBeenCalledTimes(3);
  });

  test('a list that is made from the fetch of another module expires with that fetch', async () => {
    const cache = createMetadataCache({ deadlineMs: 5_000, patienceMs: 5_000, absentMs: 0, keepMs: 1e9 });
    const load = vi.fn(async () => ({ asOf: Date.now() - 200_000 }));
    for (const freshMs of [300_000, 300_000]) await cache.read('versions a', freshMs, load);
    expect(load).toHaveBeenCalledTimes(1);
    await cache.read('versions a', 100_000, load);
    expect(load).toHaveBeenCalledTimes(2);
  });

  test.for([
    ['UPSTREAM_REFUSED', 1],
    ['UPSTREAM_UNREACHABLE', 2],
  ])('after %s, two requests cost %i fetches', async ([code, count]) => {
    const fetchTags = vi.fn(() => Promise.reject(new LarderError(code, 'no')));
    const lists = new TagLists({ lastFor: () => 0 }, 60_000, 10_000);
    const read = () => lists.read({ address: 'git.corp.example/a', fetchTags, hasClone: () => true });
    await expect(read()).rejects.toThrow('no');
    await expect(read()).rejects.toThrow('no');
    expect(fetchTags).toHaveBeenCalledTimes(count);
  });
});

describe('bindings', () => {
  const tag = (name, commit) => ({ version: '1.0.0', tag: name, commit, directory: '', date: 1 });
  const describeAll = (bound) => describeConflicts('m', '1.0.0', bound['1.0.0']);

  test('a version keeps its commit, and its moved tag is reported until it is back or deleted', () => {
    const first = bind({}, [tag('v1.0.0', A)]);
    const moved = bind(first, [tag('v1.0.0', B)]);
    expect(moved['1.0.0'].commit).toBe(A);
    expect(describeAll(moved)).toEqual([expect.stringContaining('its tag v1.0.0 has moved to bbbbbbbbbbbb')]);
    expect(bind(moved, [tag('v1.0.0', A)])).toEqual(first);
    expect(bind(moved, [])).toEqual(first);
  });

  test('of two spellings, the first one seen counts, and else the one with v', () => {
    const both = [tag('1.0.0', A), tag('v1.0.0', B)];
    expect(bind({}, both)['1.0.0']).toMatchObject({ commit: B, conflicts: [{ tag: '1.0.0', commit: A }] });
    expect(bind({}, both.toReversed())).toEqual(bind({}, both));
    expect(bind(bind({}, [both[0]]), both)['1.0.0'].commit).toBe(A);
    expect(describeAll(bind({}, [tag('1.0.0', A), tag('v1.0.0', A)]))).toEqual([]);
  });

  test('replicas that see different commits at the same time agree on one', async () => {
    const files = new MemoryFiles();
    const update = (commit) =>
      new Bindings(new StateStore(files, undefined, silent, new Metrics())).update('a/b/c', (bound) =>
        bind(bound, [tag('v1.0.0', commit)]),
      );
    const [first, second] = await Promise.all([A, B].map(update));
    expect(first['1.0.0'].commit).toBe(second['1.0.0'].commit);
  });

  test.for(['', '{"1.0.0":', '{"1.0.0":{"commit":"main"}}', '[]'])(
    'the damaged file %j binds nothing anew',
    async (text) => {
      const files = new MemoryFiles();
      await files.writeText('state/own-modules/a/b/c.json', text);
      const bindings = new Bindings(new StateStore(files, undefined, silent, new Metrics()));
      await expect(bindings.read('a/b/c')).rejects.toThrow('is damaged');
      await expect(bindings.update('a/b/c', () => ({}))).rejects.toThrow('is damaged');
      expect((await bindings.readAll()).failures).toHaveLength(1);
      expect(await files.readText('state/own-modules/a/b/c.json')).toBe(text);
    },
  );

  test('an empty directory in place of the store has no "no bindings"', async () => {
    const files = new MemoryFiles();
    await files.writeText('state/store-id', crypto.randomUUID());
    const bindings = new Bindings(new StateStore(files, undefined, silent, new Metrics()));
    await bindings.update('a/b/c', (bound) => bind(bound, [tag('v1.0.0', A)]));
    for (const path of ['state/store-id', 'state/own-modules/a/b/c.json']) await files.remove(path);
    await expect(bindings.read('a/b/c')).rejects.toThrow('this is not the store');
  });
});
