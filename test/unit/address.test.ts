import { expect, test } from 'vitest';
import { Module, Provider, parseHostname } from '../../src/address/address.ts';
import { archiveName, parseArchiveName } from '../../src/address/archive.ts';
import { Pattern } from '../../src/address/pattern.ts';
import {
  canonicalModuleVersion,
  canonicalVersion,
  compareVersions,
  newestOf,
  parseVersion,
  satisfies,
} from '../../src/address/version.ts';

const invalid = expect.objectContaining({ code: 'INVALID_ADDRESS' });

test.for([
  ['Registry.Example.COM', 'registry.example.com'],
  ['registry.example.com:443', 'registry.example.com'],
  ['registry.example.com:8443', 'registry.example.com:8443'],
  ['Bücher.example.com', 'xn--bcher-kva.example.com'],
  ['xn--bcher-kva.example.com', 'xn--bcher-kva.example.com'],
  ['straße.example.com', 'xn--strae-oqa.example.com'],
])('the hostname %s is %s', ([text, hostname]) => expect(parseHostname(`${text}`)).toBe(hostname));

test.for(['', ' a.example.com', 'me@a.example.com', 'a.example.com/..', 'a.example.com?', 'a.example.com:x', '..\\a'])(
  '%j is no hostname',
  (text) => expect(() => parseHostname(text)).toThrow(invalid),
);

test('providers are the same in any case, modules are not', () => {
  expect(`${Provider.parse('Example.com', 'My_Corp', 'Google-Beta')}`).toBe('example.com/my_corp/google-beta');
  expect(`${Module.parse('Example.com', 'My_Corp', 'Net', 'aws')}`).toBe('example.com/My_Corp/Net/aws');
  for (const part of ['', '..', 'a/b', 'a.b', '-a', 'a%2e', 'a'.repeat(129)])
    expect(() => Provider.parse('example.com', part, 'demo')).toThrow(invalid);
});

test.for([
  ['google-beta', '4.57.0', 'linux_amd64'],
  ['google', '1.0.0-rc.1', 'linux_arm'],
  ['my_type', '2.3.1-RC1+b.1', 'windows_386'],
])('the archive of %s %s for %s is found by its name', ([type = '', version = '', platform = '']) => {
  const archive = { program: Provider.parse('example.com', 'acme', type), version, build: platform };
  expect(parseArchiveName(archive.program, archiveName(archive))).toEqual(archive);
  expect(parseArchiveName(Provider.parse('example.com', 'acme', 'other'), archiveName(archive))).toBeUndefined();
});

test.for([
  ['1.2.3', '1.2.3'],
  ['v1.2', '1.2.0'],
  ['1', '1.0.0'],
  ['01.2.3', '1.2.3'],
  ['2.3.1-RC1', '2.3.1-RC1'],
  ['1.0.0+Build.5', '1.0.0+Build.5'],
  ['1.2.3beta', undefined],
  ['latest', undefined],
  ['1.0.0/../2', undefined],
  ['', undefined],
])('a registry that lists %s means %s', ([published, version]) => {
  expect(canonicalVersion(`${published}`)).toBe(version);
  if (published !== version) expect(() => parseVersion(`${published}`)).toThrow(invalid);
});

test.for([
  ['acme/*', true],
  ['ACME/demo', true],
  ['acme', true],
  ['*/demo', true],
  ['acme/de*', true],
  ['acme/demo/more', false],
] as const)('the pattern %s fits acme/demo: %s', ([pattern, fits]) =>
  expect(new Pattern(pattern, 'a.example').matches('a.example/acme/demo')).toBe(fits),
);

test.for([
  ['', '2.0.0'],
  ['1.2', undefined],
  ['1.5', '1.5.0'],
  ['= 1.5.0', '1.5.0'],
  ['~> 1', '1.6.0'],
  ['~> 1.4', '1.6.0'],
  ['~>1.5.0', '1.5.1+b2'],
  ['>= 1.0, < 1.6, != 1.5.1+b2', '1.5.1+b1'],
  ['> 1.6', '2.0.0'],
  ['<=1.5.0', '1.5.0'],
  ['2.1.0-rc1', '2.1.0-rc1'],
  ['>= 2.1.0-rc1', undefined],
])('of all versions, %j allows up to %s', ([constraints = '', newest]) => {
  const versions = ['1.5.0', '2.1.0-rc1', '1.6.0', '1.5.1+b1', '2.0.0', '1.5.1+b2'];
  expect(newestOf(versions, [constraints, '>= 1'])).toBe(newest);
  if (newest) expect(satisfies(newest, constraints)).toBe(true);
});

test.for(['^1.2', '1.x', '>= 1 < 2', '1.0,', '=> 1', 'v1.0', '1.0.', 'latest'])('%s is no constraint', (text) => {
  expect(() => satisfies('1.0.0', text)).toThrow(expect.objectContaining({ code: 'INVALID_ADDRESS' }));
});

test('only the version of a module may have four numbers, or no dash before its prerelease', () => {
  const published = ['v1.2.3.04', '1.2beta1'];
  expect(published.map(canonicalVersion)).toEqual([undefined, undefined]);
  expect(published.map(canonicalModuleVersion)).toEqual(['1.2.3.4', '1.2.0-beta1']);
  const ordered = ['1.2.3-rc1', '1.2.3', '1.2.3.2-rc1', '1.2.3.2', '1.2.3.10', '1.2.4', '1.10.0'];
  expect([...ordered].reverse().sort(compareVersions)).toEqual(ordered);
  expect(newestOf(ordered, ['~> 1.2.3.1'])).toBe('1.2.3.10');
  expect(newestOf(ordered, ['<= 1.2.3'])).toBe('1.2.3');
});
