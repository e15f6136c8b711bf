/**
 * The contract of every kind at borders: what is private stays private, a block stays in force, and the first bytes stay.
 * Each cell of the table is a check, or the reason why the case cannot occur for that entry.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { KIND_NAMES } from '../../src/address/pattern.ts';
import {
  copyStore,
  type Entry,
  GIT_HOST,
  nameOf,
  OWN_HOST,
  type Role,
  startBorders,
  TOKEN,
} from '../support/borders.ts';
import { movedTo } from '../support/git-host.ts';
import type { Larder } from '../support/larder.ts';
import { temporaryDirectory } from '../support/resources.ts';

const { registry, github, entries, settingsOfFirst, settingsOfInner, start } = await startBorders();

const [PROVIDER, MODULE, OWN, REPOSITORY, TOOL, OWN_PROVIDER] = entries.map(({ name }) => name);
const PROMISES = ['private', 'blocked', 'first bytes'] as const;
const PATIENCE_MS = 15_000;
const REASON = 'it deletes volumes';
const SECRET_REPOSITORY = `${GIT_HOST}/closed/secret`;
const asReader = { headers: { authorization: `Bearer ${TOKEN}` } };

const samplesOf = (role: Role) => entries.filter(({ addresses }) => addresses[role]);
const fetchAs = (larder: Larder, entry: Entry, role: Role) => entry.fetch(larder, entry.addresses[role], TOKEN);

async function store(larder: Larder, ...roles: Role[]): Promise<void> {
  const samples = roles.flatMap((role) => samplesOf(role).map((entry) => [entry, role] as const));
  if (larder === first) for (const [entry, role] of samples) await entry.upload?.(first, entry.addresses[role]);
  await Promise.all(samples.map(([entry, role]) => fetchAs(larder, entry, role)));
  const listStored = async () =>
    (await larder.admin('GET', '/inventory')).map(({ address, version }) => `${address} ${version}`.trim());
  const names = samples.map(([entry, role]) => nameOf(entry, role));
  await vi.waitFor(async () => expect(await listStored()).toEqual(expect.arrayContaining(names)), PATIENCE_MS);
}

async function exportFrom(larder: Larder, ...patterns: string[]): Promise<string> {
  const directory = temporaryDirectory();
  await larder.command(['export', directory, ...patterns]); // it leaves out what is blocked, and then exits with 1
  return directory;
}

/** Returns why an import has refused a sample; undefined when it has taken it. */
async function importInto(larder: Larder, directory: string, ...options: string[]) {
  const { items } = JSON.parse((await larder.command(['import', directory, '--json', ...options])).output);
  return (entry: Entry, role: Role): string | undefined => {
    const item = items.find(({ item }) => item.includes(entry.addresses[role]));
    expect(item, `the export has ${nameOf(entry, role)}`).toBeDefined();
    return item.reason;
  };
}

// The history that all borders share. First, three Larders store everything; then some of it is blocked at the first one.
const first = await start(settingsOfFirst());
const second = await start(settingsOfInner({ first: first.url }));
const careless = await start(settingsOfInner({ first: first.url, isCareless: true }));
let [beforeBlocks, chainedBeforeBlocks, chainedWithBlocks, backup, rebound] = ['', '', '', '', ''];

beforeAll(async () => {
  await store(first, 'secret', 'blocked', 'kept');
  await store(second, 'secret', 'blocked', 'kept');
  [beforeBlocks, chainedBeforeBlocks] = [await exportFrom(first), await exportFrom(second)];
  const secrets = [
    ...samplesOf('secret').map(({ addresses }) => `${addresses.secret} 9.9.9`),
    `${SECRET_REPOSITORY}-2`,
  ];
  const patterns = [...entries.map((entry) => nameOf(entry, 'blocked')), ...secrets];
  await first.admin('PUT', '/blocks', { patterns, reason: REASON });
  for (const larder of [second, careless]) {
    const listBlocks = async () => (await larder.admin('GET', '/blocks')).blocks;
    await vi.waitFor(async () => expect(await listBlocks()).toHaveLength(patterns.length), PATIENCE_MS);
  }
  chainedWithBlocks = await exportFrom(second);
  await first.stop();
  backup = copyStore(first.data);
  await first.start();

  // Then the upstreams publish other bytes under the same versions, and the operator of the first Larder accepts them.
  for (const entry of entries) await entry.publish(entry.addresses.kept, 'later');
  const kept = entries.filter(({ version }) => version).map((entry) => nameOf(entry, 'kept'));
  await first.admin('POST', '/purge', { patterns: kept, rebind: true });
  await first.admin('POST', '/purge', { patterns: kept }); // the providers
  await store(first, 'kept');
  rebound = await exportFrom(first, ...kept);
});

/** Anonymous clients get neither the content nor its name, and a client with a token gets both. */
async function expectPrivate(larder: Larder, entry: Entry, address = entry.addresses.secret): Promise<void> {
  await expect(entry.fetch(larder, address)).rejects.toThrow(/^401 /);
  expect(await entry.fetch(larder, address, TOKEN)).toBe('first');
  await expectUnnamed(larder, address);
}

async function expectUnnamed(larder: Larder, address: string): Promise<void> {
  const blocks = `/registry/${address.split('/')[0]}/blocks`;
  expect(`${(await larder.get(blocks, asReader)).body}`).toContain('secret');
  for (const path of [blocks, '/admin/search']) {
    const { status, body } = await larder.get(path);
    expect(status, path).toBe(200);
    expect(`${body}`, path).not.toContain('secret');
  }
}

/** The block is in force, and a Larder without a token hears of it. */
async function expectBlocked(larder: Larder, entry: Entry, address = entry.addresses.blocked): Promise<void> {
  await expect(entry.fetch(larder, address, TOKEN)).rejects.toThrow(`is blocked: ${REASON}`);
  const { blocks } = (await larder.get(`/registry/${address.split('/')[0]}/blocks`)).json();
  expect(blocks.map(({ pattern }) => pattern)).toContain(`${address.toLowerCase()} ${entry.version}`.trim());
}

async function expectFirst(larder: Larder, entry: Entry, address = entry.addresses.kept): Promise<void> {
  expect(await entry.fetch(larder, address, TOKEN)).toBe('first');
}

/** Removes the files of a sample and keeps its records, as `limits.disk` does. */
function evict(larder: Larder, entry: Entry): Promise<unknown> {
  return larder.admin('POST', '/purge', { patterns: [nameOf(entry, 'kept')], unused: '0s' });
}

async function verify(larder: Larder, entry: Entry): Promise<{ state: string; reason?: string }> {
  const { job } = await larder.admin('POST', '/verify');
  await expect.poll(() => larder.admin('GET', `/jobs/${job}`)).toMatchObject({ state: 'done' });
  return (await larder.admin('GET', `/jobs/${job}`)).items.find(({ item }) => item.includes(entry.addresses.kept));
}

/** A download, `verify`, `status` and `export` all fail with these words, and the package stays where it is. */
async function expectUndecided(larder: Larder, entry: Entry, words: RegExp): Promise<void> {
  const address = entry.addresses.kept;
  const file = join(larder.data, `modules/${address}/1.0.0.tar.gz`);
  const bytes = readFileSync(file);
  await expect(fetchAs(larder, entry, 'kept')).rejects.toThrow(words);
  const direct = await larder.get(`/registry/${address.replace('/', '/v1/modules/')}/1.0.0/package.tar.gz`);
  expect(direct.json()).toMatchObject({ code: 'INTEGRITY' });
  expect(await verify(larder, entry)).toMatchObject({ state: 'failed', reason: expect.stringMatching(words) });
  expect((await larder.admin('GET', '/status')).warnings).toContainEqual(expect.stringMatching(words));
  expect(await larder.command(['export', temporaryDirectory(), address])).toEqual({
    exitCode: 1,
    output: expect.stringMatching(words),
  });
  expect(readFileSync(file)).toEqual(bytes);
  // The way out that the error names.
  await larder.admin('POST', '/purge', { patterns: [nameOf(entry, 'kept')] });
  expect(existsSync(file)).toBe(false);
}

type Answer<Place> = string | ((place: Place, entry: Entry) => Promise<unknown>);
type Border<Place = Larder> = { open(): Promise<Place> } & Record<
  (typeof PROMISES)[number],
  Record<string, Answer<Place>>
>;

function answer<Place>(names: string[], same: Answer<Place>): Record<string, Answer<Place>> {
  return Object.fromEntries(names.map((name) => [name, same]));
}

const ALL = entries.map(({ name }) => name);
const NEVER_PRIVATE = answer(
  [PROVIDER, MODULE],
  'nothing at a registry is private by itself: access.anonymous and credentials.forward of each mirror decide',
);
const TAGS_MOVE = { [REPOSITORY]: 'a repository has no first bytes: its branches and tags follow its host' };
/** The only private repositories are those that clients cannot clone, so only their names can get out. */
const PRIVATE = {
  ...NEVER_PRIVATE,
  ...answer([OWN, TOOL, OWN_PROVIDER], expectPrivate),
  [REPOSITORY]: (larder: Larder) => expectUnnamed(larder, SECRET_REPOSITORY),
};
const BLOCKED = answer(ALL, expectBlocked);

const upper = (address: string) => address.replace(/\/.*/, (path) => path.toUpperCase());
const inNamespace = (address: string, namespace: string) => address.replace(/\/\w+/, `/${namespace}`);
const atHost = (address: string, hostname: string) => address.replace(OWN_HOST, hostname);

const renameOfContent: Border = {
  open: () => start(settingsOfFirst({ closed: 'shut', open: 'public' }), (data) => copyStore(backup, data)),
  private: {
    ...PRIVATE,
    [OWN]: (larder, entry) => expectPrivate(larder, entry, upper(inNamespace(entry.addresses.secret, 'shut'))),
    [OWN_PROVIDER]: (larder, entry) => expectPrivate(larder, entry, upper(entry.addresses.secret)),
    [TOOL]: async (larder, entry) => {
      await expectPrivate(larder, entry, upper(entry.addresses.secret));
      await entry.publish('github.com/acme/once-public', 'first');
      github.move('acme/once-public', 'acme/secret');
      await expect(entry.fetch(larder, 'github.com/acme/once-public')).rejects.toThrow(/^404 .*no public repository/);
    },
  },
  blocked: {
    ...answer([PROVIDER, MODULE, OWN_PROVIDER], (larder, entry) =>
      expectBlocked(larder, entry, upper(entry.addresses.blocked)),
    ),
    [OWN]: (larder, entry) => expectBlocked(larder, entry, upper(inNamespace(entry.addresses.blocked, 'public'))),
    [REPOSITORY]: async (larder, entry) => {
      registry.on(` ${GIT_HOST}/acme/former.git/`, movedTo(`https://${entry.addresses.blocked}.git`));
      await expect(entry.fetch(larder, `${GIT_HOST}/acme/former`, TOKEN)).rejects.toThrow(`is blocked: ${REASON}`);
    },
    [TOOL]: async (larder, entry) => {
      await expectBlocked(larder, entry, upper(entry.addresses.blocked));
      await entry.publish('github.com/acme/former', 'first');
      github.move('acme/former', 'acme/blocked');
      await expect(entry.fetch(larder, 'github.com/acme/former', TOKEN)).rejects.toThrow(`is blocked: ${REASON}`);
    },
  },
  'first bytes': {
    ...TAGS_MOVE,
    ...answer([PROVIDER, TOOL, OWN_PROVIDER], (larder, entry) =>
      expectFirst(larder, entry, upper(entry.addresses.kept)),
    ),
    [MODULE]: 'a registry may tell spellings apart, so another spelling is another module',
    [OWN]: async (larder, entry) => {
      const address = inNamespace(entry.addresses.kept, 'public');
      await expectFirst(larder, entry, upper(address));
    },
  },
};

const NEW_HOST = `${OWN_HOST}:8443`;
const renameOfMirror: Border = {
  open: () => start(settingsOfFirst({ hostname: NEW_HOST }), (data) => copyStore(backup, data)),
  private: {
    ...PRIVATE,
    [OWN]: async (larder, entry) => {
      await expectPrivate(larder, entry, atHost(entry.addresses.secret, NEW_HOST));
      await expectUnnamed(larder, entry.addresses.secret);
    },
  },
  blocked: {
    ...BLOCKED,
    [OWN]: async (larder, entry) => {
      await expectBlocked(larder, entry, atHost(entry.addresses.blocked, NEW_HOST));
      await larder.admin('DELETE', '/blocks', { patterns: [nameOf(entry, 'blocked')] });
      await expectFirst(larder, entry, atHost(entry.addresses.blocked, NEW_HOST));
    },
  },
  'first bytes': {
    ...TAGS_MOVE,
    ...answer([PROVIDER, MODULE, TOOL, OWN_PROVIDER], expectFirst),
    [OWN]: async (larder, entry) => {
      await expectFirst(larder, entry, atHost(entry.addresses.kept, NEW_HOST));
      const words = `earlier name ${OWN_HOST}/open are not served; to serve and export them, set modules.hostname to ${OWN_HOST};`;
      expect((await larder.command(['status'])).output).toContain(words);
      expect(await larder.command(['export', temporaryDirectory(), entry.addresses.kept])).toEqual({
        exitCode: 1,
        output: expect.stringContaining(words),
      });
      await larder.admin('POST', '/purge', { patterns: [`${OWN_HOST}/open/*/*`] });
      expect((await larder.command(['status'])).output).not.toContain(words);
    },
  },
};

const chain: Border = {
  open: async () => second,
  private: {
    ...PRIVATE,
    ...answer([OWN, OWN_PROVIDER], async (larder: Larder, entry) => {
      await expectPrivate(larder, entry);
      await expectPrivate(careless, entry); // the first request is the one from which it learns that
      expect(existsSync(join(careless.data, 'providers', entry.addresses.secret))).toBe(false); // 0.5 would serve that
    }),
    [TOOL]: async (larder, entry) => {
      await expectPrivate(larder, entry);
      await expect(entry.fetch(careless, entry.addresses.secret)).rejects.toThrow(/^404 .*private: true/);
      await expectUnnamed(careless, entry.addresses.secret);
    },
  },
  blocked: BLOCKED,
  'first bytes': {
    ...TAGS_MOVE,
    [OWN_PROVIDER]: async (larder, entry) => {
      await evict(larder, entry); // an inner mirror keeps it too
      await expectFirst(larder, entry);
    },
    [MODULE]: expectFirst, // as long as its package is stored, as at any mirror
    ...answer([PROVIDER, TOOL], async (larder, entry) => {
      await expectFirst(larder, entry);
      await evict(larder, entry);
      await expect(fetchAs(larder, entry, 'kept')).rejects.toThrow(/should have the SHA-256|aborted/);
    }),
    [OWN]: async (larder, entry) => {
      await expectFirst(larder, entry);
      await evict(larder, entry);
      await expect(fetchAs(larder, entry, 'kept')).rejects.toThrow(
        /is bound to commit \w+, and at \S+ to \w+.*--rebind/,
      );
      await larder.admin('POST', '/purge', { patterns: [nameOf(entry, 'kept')], rebind: true });
      expect(await fetchAs(larder, entry, 'kept')).toBe('later');
    },
  },
};

type Verdicts = Awaited<ReturnType<typeof importInto>>;
const OTHER_BYTES = {
  [PROVIDER]: /other bytes/,
  [TOOL]: /other bytes/,
  [OWN_PROVIDER]: /other bytes/,
  [OWN]: /is bound to commit \w+, and in the export to/,
};

const exportOfChained: Border<{ third: Larder; ofRebound: Verdicts; open: Larder; atOpen: Verdicts }> = {
  async open() {
    const [third, open] = [await start(settingsOfInner()), await start(settingsOfInner({ isCareless: true }))];
    expect(await third.command(['import', chainedBeforeBlocks])).toMatchObject({ exitCode: 0 });
    await importInto(third, chainedWithBlocks);
    return {
      third,
      ofRebound: await importInto(third, rebound),
      open,
      atOpen: await importInto(open, chainedWithBlocks),
    };
  },
  private: {
    ...NEVER_PRIVATE,
    // A mirror whose settings say nothing learns it from the export.
    [OWN_PROVIDER]: ({ third, open }, entry) => Promise.all([third, open].map((at) => expectPrivate(at, entry))),
    [REPOSITORY]: ({ open }) => expectUnnamed(open, SECRET_REPOSITORY),
    ...answer([OWN, TOOL], async ({ third, open, atOpen }, entry) => {
      await expectPrivate(third, entry);
      expect(atOpen(entry, 'secret')).toMatch(/would not keep it private|came from a private repository/);
      await expect(entry.fetch(open, entry.addresses.secret)).rejects.toThrow(/^503 .*sealed/);
      await expectUnnamed(open, entry.addresses.secret);
      await expectFirst(open, entry);
    }),
  },
  blocked: answer(ALL, ({ third }, entry) => expectBlocked(third, entry)),
  'first bytes': {
    ...TAGS_MOVE,
    [MODULE]: ({ third }, entry) => expectFirst(third, entry),
    ...answer([PROVIDER, OWN, TOOL, OWN_PROVIDER], async ({ third, ofRebound }, entry) => {
      expect(ofRebound(entry, 'kept')).toMatch(OTHER_BYTES[entry.name]);
      await expectFirst(third, entry);
    }),
  },
};

const purgeAndImport: Border = {
  async open() {
    const larder = await start(settingsOfInner());
    await importInto(larder, chainedWithBlocks);
    await larder.admin('POST', '/purge', { patterns: ['*'] });
    await importInto(larder, beforeBlocks);
    return larder;
  },
  private: PRIVATE,
  blocked: BLOCKED,
  'first bytes': {
    ...TAGS_MOVE,
    [MODULE]: 'a registry has no checksum of a module, so its first bytes end with its package',
    [OWN_PROVIDER]: async (larder, entry) => {
      await evict(larder, entry);
      expect((await importInto(larder, rebound))(entry, 'kept')).toMatch(OTHER_BYTES[OWN_PROVIDER]);
      await expectFirst(larder, entry);
    },
    // A plain purge is how an operator accepts their new bytes. Their records outlast only a purge of the files.
    ...answer([PROVIDER, TOOL], async (larder, entry) => {
      await evict(larder, entry);
      expect((await importInto(larder, rebound))(entry, 'kept')).toMatch(/should have the SHA-256/);
      await expect(fetchAs(larder, entry, 'kept')).rejects.toThrow(/^503 .*sealed/);
    }),
    [OWN]: async (larder, entry) => {
      const patterns = [nameOf(entry, 'kept')];
      await larder.admin('POST', '/purge', { patterns });
      expect((await importInto(larder, rebound, '--dry-run'))(entry, 'kept')).toMatch(OTHER_BYTES[OWN]);
      expect((await importInto(larder, rebound))(entry, 'kept')).toMatch(OTHER_BYTES[OWN]);
      await larder.admin('POST', '/purge', { patterns, rebind: true });
      expect((await importInto(larder, rebound))(entry, 'kept')).toBeUndefined();
      expect(await fetchAs(larder, entry, 'kept')).toBe('later');
    },
  },
};

/** The backup, with the newer state of the first Larder. */
const restore: Border = {
  open: () =>
    start(settingsOfFirst(), (data) => {
      copyStore(backup, data);
      copyStore(join(first.data, 'state'), join(data, 'state'));
    }),
  private: PRIVATE,
  blocked: BLOCKED,
  'first bytes': {
    ...TAGS_MOVE,
    ...answer([PROVIDER, MODULE, TOOL, OWN_PROVIDER], expectFirst),
    [OWN]: async (larder, entry) => {
      const words =
        /kept\/aws\/1\.0\.0\.json says .* commit \w{12}, and state\/own-modules\/open\/kept\/aws\.json binds it to \w{12}/;
      await expectUndecided(larder, entry, words);
      expect(await fetchAs(larder, entry, 'kept')).toBe('later');
    },
  },
};

const damagedRecord: Border = {
  open: () =>
    start(settingsOfFirst(), (data) => {
      copyStore(backup, data);
      for (const { addresses, recordOf } of entries) {
        for (const file of Object.values(addresses).map((address) => join(data, recordOf(address))))
          writeFileSync(file, readFileSync(file).subarray(0, 20));
      }
    }),
  private: {
    ...PRIVATE,
    ...answer([OWN, TOOL, OWN_PROVIDER], async (larder, entry) => {
      await expect(entry.fetch(larder, entry.addresses.secret)).rejects.toThrow(/^401 /);
      await expectUnnamed(larder, entry.addresses.secret);
    }),
  },
  blocked: BLOCKED,
  'first bytes': {
    ...TAGS_MOVE,
    ...answer([PROVIDER, TOOL, OWN_PROVIDER], async (larder, entry) => {
      const record = entry.recordOf(entry.addresses.kept);
      await expect(fetchAs(larder, entry, 'kept')).rejects.toThrow(`${record} is damaged`);
      expect(await verify(larder, entry)).toMatchObject({ state: 'failed', reason: expect.stringContaining(record) });
    }),
    [MODULE]: (larder, entry) => expectUndecided(larder, entry, /mods\/kept\/aws\/1\.0\.0\.json is damaged/),
    [OWN]: async (larder, entry) => {
      await expectUndecided(larder, entry, /open\/kept\/aws\/1\.0\.0\.json is damaged/);
      await expectFirst(larder, entry);
    },
  },
};

/** What an export has to be like for the earlier releases. test/clients/upgrade/importers.test.ts gives them one. */
const readExported = (directory: string, path: string) => JSON.parse(readFileSync(join(directory, path), 'utf8'));
const listExported = (directory: string, address: string) =>
  readdirSync(directory, { recursive: true }).filter((path) => `${path}`.includes(`${address}`));

const earlierImporter: Border<string[]> = {
  open: async () => [beforeBlocks, chainedBeforeBlocks],
  private: {
    ...NEVER_PRIVATE,
    [REPOSITORY]: async (exports) => {
      for (const directory of exports) expect(listExported(directory, SECRET_REPOSITORY)).toEqual([]);
      // 0.4 shows every block to anonymous clients. Its command reports what is absent.
      const { blocks, absent } = readExported(chainedWithBlocks, 'larder-export.json');
      expect(JSON.stringify(blocks)).not.toContain('secret');
      expect(absent).toHaveProperty(['the blocks on private content']);
    },
    // Both refuse a record without `package`, and the package beside such a record.
    [OWN]: async (exports, { addresses, recordOf }) => {
      for (const directory of exports) {
        expect(Object.keys(readExported(directory, recordOf(addresses.secret)))).toEqual(['private']);
        expect(readExported(directory, recordOf(addresses.kept))).toMatchObject({ package: 'open/kept/aws/1.0.0' });
      }
    },
    // Releases before 0.6 refuse a record without `shasums`, and the archives beside it.
    [OWN_PROVIDER]: async (exports, { addresses }) => {
      for (const directory of exports)
        expect(readExported(directory, `${addresses.secret}/1.0.0.release.json`)).not.toHaveProperty('shasums');
    },
    // 0.3 takes no tool, and 0.4 heeds this field.
    [TOOL]: async (exports, { addresses }) => {
      for (const directory of exports)
        expect(readExported(directory, `tools/${addresses.secret}/1.0.0.release.json`).isPrivate).toBe(true);
    },
  },
  // 0.3 ignores the blocks of an export, so what is blocked must not be in it.
  blocked: answer(ALL, async (_exports, entry) => {
    expect(listExported(chainedWithBlocks, entry.addresses.blocked)).toEqual([]);
    const { format, blocks } = readExported(chainedWithBlocks, 'larder-export.json');
    expect(format).toBe(2);
    expect(blocks.blocks).toContainEqual(expect.objectContaining({ pattern: nameOf(entry, 'blocked') }));
  }),
  'first bytes': {
    ...TAGS_MOVE,
    ...answer([PROVIDER, MODULE, TOOL, OWN_PROVIDER], async ([ofFirst, ofSecond], { addresses }) => {
      const readDigests = (directory: string) =>
        Object.entries(readExported(directory, 'larder-export.json').files).filter(
          ([path]) => path.includes(`${addresses.kept}/`) && !path.endsWith('.json'),
        );
      expect(readDigests(ofFirst)).toHaveLength(1);
      expect(readDigests(ofSecond)).toEqual(readDigests(ofFirst));
    }),
    [OWN]: async (exports, { addresses, recordOf }) => {
      const { tag, commit, date } = readExported(backup, 'state/own-modules/open/kept/aws.json')['1.0.0'];
      for (const directory of exports)
        expect(readExported(directory, recordOf(addresses.kept)).binding).toEqual({ tag, commit, date });
    },
  },
};

const BORDERS = Object.entries({
  'a rename of the content': renameOfContent,
  'a rename of the mirror': renameOfMirror,
  'a chain': chain,
  'an export of a chained mirror': exportOfChained,
  'a purge and an import': purgeAndImport,
  'a restore': restore,
  'a damaged record': damagedRecord,
  'an importer of 0.3 or 0.4': earlierImporter,
});

test('every kind has an entry, and every entry an answer in every cell', () => {
  expect(new Set(entries.map(({ kind }) => kind))).toEqual(new Set(KIND_NAMES));
  const empty = BORDERS.flatMap(([title, border]) =>
    PROMISES.flatMap((promise) =>
      entries.filter(({ name }) => !border[promise][name]).map(({ name }) => `${title}, ${promise}: ${name}`),
    ),
  );
  expect(empty).toEqual([]);
});

describe.for(BORDERS)('%s', ([, border]) => {
  let place: never;
  beforeAll(async () => {
    place = await border.open();
  });

  for (const promise of PROMISES) {
    for (const entry of entries) {
      const check = border[promise][entry.name];
      if (typeof check === 'function') test(`${promise}: ${entry.name}`, () => check(place, entry));
    }
  }
});
