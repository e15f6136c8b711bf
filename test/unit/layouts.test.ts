/** Each layout against the stores that earlier releases have written. */
import { posix, resolve } from 'node:path';
import { list } from 'tar';
import { describe, expect, test } from 'vitest';
import { parseProgram } from '../../src/address/archive.ts';
import { moduleLayout, packagePath, recordBeside } from '../../src/kinds/modules/layout.ts';
import { archivePath, exportedPath, providerLayout, recordPath } from '../../src/kinds/providers/layout.ts';
import { bundlePath, repositoryLayout } from '../../src/kinds/repositories/layout.ts';
import { isInLayout } from '../../src/storage/layout.ts';

const LAYOUTS = [providerLayout, moduleLayout, repositoryLayout];
const HOST = 'registry.terraform.io';
const SHARED_PACKAGE = 'lVKboPTgfM8weIgzVcr3894EQwBCFh1UfuFg1cCNbuM';

/** What the releases were asked for. */
const SINCE_0_2 = [
  'provider artifact get.opentofu.org/opentofu/tofu 1.12.6 linux_amd64.tar.gz',
  'provider record get.opentofu.org/opentofu/tofu 1.12.6',
  `provider artifact ${HOST}/acme/gadget 1.0.0 linux_amd64`,
  `provider record ${HOST}/acme/gadget 1.0.0`,
  `provider artifact ${HOST}/acme/widget 1.0.0 darwin_arm64`,
  `provider artifact ${HOST}/acme/widget 1.0.0 linux_amd64`,
  `provider record ${HOST}/acme/widget 1.0.0`,
  'provider artifact xn--bcher-kva.example.test/acme/book 1.0.0 linux_amd64',
  'provider record xn--bcher-kva.example.test/acme/book 1.0.0',
  `module artifact ${HOST}/Azure/Vault/azurerm ${SHARED_PACKAGE}`,
  `module record ${HOST}/Azure/Vault/azurerm 2.0.0`,
  `module artifact ${HOST}/acme/net/aws 1.0.0`,
  `module record ${HOST}/acme/net/aws 1.0.0`,
];
const SINCE_0_3 = [...SINCE_0_2, 'repository artifact git.example.test/acme/leaf'];

/** Lists the files in one directory of a fixture. */
function listFiles(fixture: string, directory: string): string[] {
  const paths: string[] = [];
  const file = resolve(import.meta.dirname, `../upgrade/fixtures/${fixture}.tar.gz`);
  list({ file, sync: true, onReadEntry: ({ type, path }) => type === 'File' && paths.push(path) });
  return paths.filter((path) => path.startsWith(`${directory}/`)).map((path) => path.slice(directory.length + 1));
}

/** Returns the path that a layout gives to what it has parsed. */
function spell({ kind, role, address, version, platform }): string {
  if (kind === 'repository') return bundlePath(address);
  if (kind === 'provider') {
    const program = parseProgram(address);
    return role === 'record' ? recordPath(program, version) : archivePath({ program, version, build: platform });
  }
  const [hostname, ...name] = address.split('/');
  const path = packagePath(hostname, [...name, version].join('/'));
  return role === 'record' ? recordBeside(path) : path;
}

describe.for([
  { fixture: '0.2-disk', directory: 'data', contents: SINCE_0_2 },
  { fixture: '0.2-bucket', directory: 'bucket', contents: SINCE_0_2 },
  { fixture: '0.3-disk', directory: 'data', contents: SINCE_0_3 },
  { fixture: '0.3-bucket', directory: 'bucket', contents: SINCE_0_3 },
])('in the store $fixture', ({ fixture, directory, contents }) => {
  const paths = listFiles(fixture, directory);
  const files = LAYOUTS.flatMap((layout) =>
    paths.filter((path) => isInLayout(layout, path)).map((path) => ({ layout, path, parsed: layout.parse(path) })),
  );
  const known = files.filter(({ parsed }) => parsed);

  test('the layouts find all that was stored, and nothing else', () => {
    const found = known.map(({ parsed: { kind, role, address, version, platform } }) =>
      [kind, role, address, version, platform].filter(Boolean).join(' '),
    );
    expect(found.sort()).toEqual(contents.toSorted());
  });

  test('they would write each file to where it is', () => {
    for (const { layout, path, parsed } of known) {
      expect(spell(parsed)).toBe(path);
      expect(layout.directoryOf(parsed.address)).toBe(posix.dirname(path));
    }
  });

  test('they tell artifacts by their names, and find the hash file of each', () => {
    for (const { layout, path, parsed } of files) {
      expect(layout.isArtifact(posix.basename(path)), path).toBe(parsed?.role === 'artifact');
      if (parsed?.role === 'artifact') expect(paths).toContain(layout.hashPathOf(path));
    }
  });
});

test('an export of 0.3 has each archive and release of its store at the exported path', () => {
  const stored = listFiles('0.3-disk', 'data').filter((path) => isInLayout(providerLayout, path));
  const exported = stored.filter((path) => providerLayout.parse(path)).map(exportedPath);
  expect(exported).toHaveLength(9);
  expect(listFiles('0.3-disk', 'export')).toEqual(expect.arrayContaining(exported));
});
