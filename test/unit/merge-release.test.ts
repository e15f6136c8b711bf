import { expect, test } from 'vitest';
import { mergeRelease } from '../../src/kinds/providers/merge-release.ts';
import type { Release } from '../../src/kinds/providers/release.ts';

const linux = { filename: 'linux.zip', sha256: 'aa' };
const darwin = { filename: 'darwin.zip', sha256: 'bb' };
const known: Release = {
  packages: { linux: { ...linux, h1: 'h1:x', size: 7 }, darwin },
  shasums: 'aa  linux.zip\nbb  darwin.zip\n',
  signature: 'c2ln',
  signatures: { sig: 'c2ln', pem: 'cGVt' },
  protocols: ['5.0'],
  signingKeys: { gpg_public_keys: [{ ascii_armor: 'key' }] },
  registryHashes: { linux: { hashes: ['h1:x'] } },
};

test.for<[string, Partial<Release>]>([
  ['SHA256SUMS', { shasums: '', packages: { linux } }],
  ['the signature', { signature: undefined }],
  ['one of several signatures', { signatures: { sig: 'c2ln' } }],
  ['the keys', { signingKeys: { gpg_public_keys: [] } }],
  ['the protocols', { protocols: [] }],
  ['hashes and sizes', { packages: { linux, darwin }, registryHashes: undefined }],
])('an answer without %s takes nothing away', ([, poorer]) => {
  expect(mergeRelease(known, { ...known, ...poorer })).toEqual({ release: known, changed: [] });
});

test('a new platform and a new key are accepted', () => {
  const later = {
    ...known,
    packages: { ...known.packages, windows: { filename: 'windows.zip', sha256: 'cc' } },
    shasums: `${known.shasums}cc  windows.zip\n`,
    signature: 'bmV3',
    signingKeys: { gpg_public_keys: [{ ascii_armor: 'new key' }] },
  };
  expect(mergeRelease(known, later)).toEqual({ release: later, changed: [] });
});

test('other bytes and withdrawn platforms are named and not accepted', () => {
  const later = { ...known, packages: { linux: { ...linux, sha256: 'dd' } } };
  expect(mergeRelease(known, later)).toEqual({ release: known, changed: ['linux', 'darwin'] });
});
