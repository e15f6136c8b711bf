/** The readers of archives, with input that is made to cost much, and with random damage. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LarderError } from '../../../src/common/errors.ts';
import { readDirectory } from '../../../src/kinds/modules/page/package-directory.ts';
import { hashZip } from '../../../src/kinds/providers/hash-zip.ts';
import { Parser } from '../../../src/terraform/syntax/parser.ts';
import { repack } from '../../../src/upstream/archives/repack.ts';
import { createCounter } from '../../../src/upstream/archives/unpack.ts';
import { listTreeFiles } from '../../../src/upstream/git/tree-files.ts';
import { readPackage } from '../../../src/warm/read-package.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { tar, tarEntry } from '../../support/tar.ts';
import { zip } from '../../support/zip.ts';

/** Such as `FUZZ_RUNS=20000 FUZZ_SEED=7 npx vitest run test/mirror/modules/archives.test.ts` for a long search. */
const numRuns = Number(process.env['FUZZ_RUNS'] ?? 25);
const seed = Number(process.env['FUZZ_SEED'] ?? 1);
/** For each input. The most expensive one takes a tenth of it. */
const MAX_CPU_MS = 5_000;
const LIMITS = { download: 1e8, unpacked: 3e7, files: 300, time: 60_000 };
const MAIN = { path: 'main.tf', content: '# main' };

const outside = temporaryDirectory();
const directory = join(outside, 'deep/job');
mkdirSync(directory, { recursive: true });

async function withinCpuLimit<T>(work: () => Promise<T>): Promise<T> {
  const before = process.cpuUsage();
  const result = await work();
  const { user, system } = process.cpuUsage(before);
  expect((user + system) / 1_000, 'CPU milliseconds').toBeLessThan(MAX_CPU_MS);
  return result;
}

function save(bytes: Buffer): string {
  writeFileSync(join(directory, 'archive'), bytes);
  return join(directory, 'archive');
}

/** Returns why an archive is refused as a module, or `packed`. */
async function pack(bytes: Buffer): Promise<string> {
  save(bytes);
  const result = await withinCpuLimit(() => repack({ directory, limits: LIMITS, subdir: '', stripTop: false }));
  rmSync(join(directory, 'package.tar.gz'), { force: true });
  expect(readdirSync(outside, { recursive: true })).toEqual(['deep', 'deep/job', 'deep/job/archive']);
  return 'problem' in result ? result.problem : 'packed';
}

/** Reads a stored package as its page and `warm` do. Returns the names of its files or the error, for each. */
async function scan(bytes: Buffer): Promise<(string[] | LarderError)[]> {
  const read = async function* () {
    yield bytes;
  };
  const file = { size: bytes.length, read, close: async () => {} };
  const readers = [
    async () => [...(await readDirectory(file, '', '')).files.keys()],
    async () => (await readPackage(file, new Parser(undefined))).map(({ path }) => path),
  ];
  const results = [];
  for (const reader of readers) results.push(await withinCpuLimit(() => reader().catch((error) => error)));
  return results;
}

/** Gzip allows several members in a row, so a long text needs to be compressed only once. */
const repeated = (bytes: Buffer, times: number): Buffer => Buffer.concat(Array(times).fill(gzipSync(bytes)));
const megabyteOfZeros = gzipSync(Buffer.alloc(2 ** 20), { level: 9 });
const zeros = (megabytes: number): Buffer => Buffer.concat(Array(megabytes).fill(megabyteOfZeros));

describe('an archive that is made to cost much', () => {
  const NO_FILE = 'more than 64 MiB of the tar belong to no file';
  const bomb = Buffer.concat([gzipSync(tar([MAIN])), zeros(700)]);
  const comment = tarEntry({ path: 'pax', type: 'ExtendedHeader', content: `500008 comment=${'x'.repeat(499_992)}\n` });
  const deep = (index: number) => ({ path: `${index}/${'a/'.repeat(100)}main.tf` });

  test.for<[string, () => Buffer, string]>([
    ['700 MB of zeros behind the end of the tar', () => bomb, NO_FILE],
    ['the same in a second layer of gzip', () => gzipSync(bomb), 'this is no archive'],
    ['extended headers without end', () => repeated(comment, 2_000), NO_FILE],
    [
      'a large entry of a type that is skipped',
      () => Buffer.concat([gzipSync(tarEntry({ path: 'a', type: 'TapeVolumeHeader', size: 7e8 })), zeros(700)]),
      NO_FILE,
    ],
    ['a name of 2 MB', () => tar([{ path: 'a'.repeat(2e6) }]), 'an extended header of the tar has more than 1 MiB'],
    ['a path of 2,000 levels', () => tar([{ path: `${'a/'.repeat(2_000)}b` }]), 'more than 128 levels'],
    ['the same in a zip', () => zip({ [`${'a\\'.repeat(2_000)}b`]: '' }), 'more than 128 levels'],
    ['directories without entries', () => tar([0, 1, 2, 3].map(deep)), 'more than 300 files'],
    [
      'a link of 500 kB',
      () => tar([{ path: 'a', type: 'SymbolicLink', linkpath: 'b'.repeat(5e5) }]),
      'a link of more than 4096 characters',
    ],
    [
      'links that double at each level',
      () => {
        const link = (name: string, level: number) => ({
          path: `${level}/${name}`,
          type: 'SymbolicLink',
          linkpath: `../${level + 1}`,
        });
        return tar(Array.from({ length: 30 }, (_, level) => [link('a', level), link('b', level)]).flat());
      },
      'more than 300 files',
    ],
  ])('is refused: %s', async ([, make, reason]) => {
    expect(await pack(make())).toContain(reason);
  });

  test('is refused by the readers of stored packages, with a hint that works', async () => {
    const error = { message: `the package cannot be read: ${NO_FILE}`, hint: expect.stringContaining('larder purge') };
    expect(await scan(bomb)).toMatchObject([error, error]);
  });

  test('is refused for long links in a repository before they are read', async () => {
    const entries = Array.from({ length: 600 }, (_, index) => ({ mode: '120000', size: 4_000, path: `${index}` }));
    const listing = listTreeFiles([{ path: '', directory, entries }], createCounter(LIMITS), undefined);
    await expect(listing).rejects.toThrow('the targets of its links have more than 2 MiB together');
  });
});

describe('what the clients accept', () => {
  test('a package with 20 MB of zeros is read', async () => {
    const header = gzipSync(tarEntry({ path: 'zeros', size: 20 * 2 ** 20 }));
    expect(await scan(Buffer.concat([header, zeros(20), gzipSync(tar([MAIN]))]))).toEqual([['main.tf'], ['main.tf']]);
  });

  test('a tar may have padding and text behind its end', async () => {
    expect(await pack(Buffer.concat([gzipSync(tar([MAIN])), zeros(2), gzipSync('signed by')]))).toBe('packed');
  });

  test('a zip may have padding behind its end, and keeps its hash', async () => {
    const plain = zip({ 'main.tf': '# main' });
    const padded = Buffer.concat([plain, Buffer.alloc(10_000)]);
    expect(await pack(padded)).toBe('packed');
    const expected = await hashZip(save(plain));
    expect(expected).toMatch(/^h1:/);
    expect(await hashZip(save(padded))).toBe(expected);
  });
});

test('the checksum of gzip counts, although it follows the end of the tar', async () => {
  const bytes = gzipSync(Buffer.concat([tar([MAIN]), Buffer.alloc(1e6)]), { level: 0 });
  bytes.write('# evil', bytes.indexOf('# main'));
  expect(await pack(bytes)).toContain('incorrect data check');
});

describe('a random archive', () => {
  const name = fc.oneof(
    fc.constantFrom('main.tf', 'README.md', 'a', 'a/', 'a/b', '.', '..', 'a/../../x', '/x', 'a\\b', 'a/'.repeat(150)),
    fc.string({ unit: 'binary', minLength: 1, maxLength: 5 }),
  );
  const content = fc.oneof(
    fc.constantFrom('', '# text', '19 size=9999999999\n', '11 size=-1\n', '15 path=../../x\n'),
    fc.nat(300_000).map((size) => Buffer.alloc(size)),
  );
  const others = ['Directory', 'FIFO', 'SparseFile', 'ExtendedHeader', 'GlobalExtendedHeader', 'NextFileHasLongPath'];
  const entry = fc.oneof(
    { weight: 4, arbitrary: fc.record({ path: name, content }) },
    fc.record({ path: name, type: fc.constantFrom('SymbolicLink', 'Link'), linkpath: name }),
    fc.record({ path: name, type: fc.constantFrom(...others), content }),
    fc.record({ path: name, size: fc.constantFrom(1, 2 ** 20, 2 ** 33 - 1, 2 ** 50) }),
  );
  const entries = fc.array(entry, { minLength: 1, maxLength: 5 });
  /** The fields that matter are near the two ends of an archive, so a negative place counts from the end. */
  const edit = fc.record({
    at: fc.integer({ min: -200, max: 600 }),
    bytes: fc.oneof(fc.uint8Array({ maxLength: 4 }), fc.constant(Uint8Array.of(255, 255, 255, 255))),
    how: fc.constantFrom('replace', 'replace', 'replace', 'insert', 'cut', 'repeat'),
  });
  const damaged = (archives: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> =>
    fc.tuple(archives, fc.array(edit, { maxLength: 2 })).map(([archive, edits]) =>
      edits.reduce((whole, { at, bytes, how }) => {
        const [before, after] = [whole.subarray(0, at), whole.subarray(at)];
        const rest = { replace: [bytes, after.subarray(bytes.length)], insert: [bytes, after], repeat: [after, after] };
        return Buffer.concat([before, ...(rest[how] ?? [])]);
      }, archive),
    );
  const tars = damaged(entries.map(tar));
  const gzips = damaged(
    fc.tuple(tars, fc.nat(3)).map(([bytes, more]) => Buffer.concat([gzipSync(bytes), zeros(more)])),
  );
  const files = entries.map((all) => Object.fromEntries(all.map(({ path, content = '' }) => [path, content])));
  const zips = damaged(fc.tuple(files, fc.boolean()).map(([files, deflate]) => zip(files, { deflate })));

  const fuzz = (archives: fc.Arbitrary<Buffer>, check: (bytes: Buffer) => Promise<void>, runs = numRuns) =>
    fc.assert(fc.asyncProperty(archives, check), { seed, numRuns: runs });
  const isPackedOrRefused = async (bytes: Buffer) => {
    const verdict = await pack(bytes);
    expect(verdict).not.toContain(outside);
    expect(verdict).not.toMatch(/Cannot read|is not a function|call stack/);
  };
  const options = { timeout: 60_000 + numRuns * 500 };

  test.for(Object.entries({ tar: tars, gzip: gzips, zip: zips }))('is packed or refused: %s', options, ([, archives]) =>
    fuzz(archives, isPackedOrRefused),
  );

  // Node.js has neither format, so only the long search has them. It needs these programs, whose own time is not counted.
  for (const program of process.env['FUZZ_RUNS'] ? ['xz', 'bzip2'] : []) {
    test(`is packed or refused: ${program}`, options, () => {
      const archives = damaged(tars.map((input) => execFileSync(program, ['-1'], { input })));
      return fuzz(archives, isPackedOrRefused, Math.ceil(numRuns / 8));
    });
  }

  test("gets a provider's hash or none", options, () =>
    fuzz(zips, async (bytes) => {
      const hash = await withinCpuLimit(() => hashZip(save(bytes)).catch(String));
      expect(hash).toMatch(/^(?:h1:.{44}|RangeError: .*the zip .*)?$/);
    }),
  );

  test('is read or refused as a stored package', options, () =>
    fuzz(gzips, async (bytes) => {
      for (const result of await scan(bytes)) if (!Array.isArray(result)) expect(result).toBeInstanceOf(LarderError);
    }),
  );
});
