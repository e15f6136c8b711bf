/** The records that 0.1 wrote, in its stores and in its exports. */
import { describe, expect, test } from 'vitest';
import { Module, Provider } from '../../src/address/address.ts';
import { upgradeModuleRecord } from '../../src/kinds/modules/format-1.ts';
import { parseClaims, readOldRelease, toRelease } from '../../src/kinds/providers/format-1.ts';

const program = Provider.parse('registry.terraform.io', 'acme', 'widget');
const [A, B] = ['a'.repeat(64), 'b'.repeat(64)];
const LINUX = 'terraform-provider-widget_1.0.0_linux_amd64.zip';
const sums = (...lines: string[]) => Buffer.from(lines.map((line) => `${line}\n`).join(''));
const packagesOf = (files) => toRelease(program, '1.0.0', files).packages;

describe('VERSION.json of a provider', () => {
  test('gives both hashes of an archive', () => {
    const archives = { linux_amd64: { url: LINUX, hashes: ['h1:one', `zh:${A}`] }, linux_arm64: { size: 7 } };
    expect(Object.fromEntries(parseClaims(JSON.stringify({ archives })))).toEqual({
      linux_amd64: { url: LINUX, sha256: A, h1: 'h1:one' },
      linux_arm64: { size: 7 },
    });
  });

  test.for([undefined, '{"archives":', '{"archives":[]}'])('vouches for nothing when it is %s', (text) => {
    expect(parseClaims(text).size).toBe(0);
  });
});

describe('SHA256SUMS', () => {
  test('gives a platform the archive with the usual name, and its first line counts', () => {
    const shasums = sums(`${B}  debug_linux_amd64.zip`, `${A}  ${LINUX}`, `${B}  ${LINUX}`);
    expect(packagesOf({ shasums })).toEqual({ linux_amd64: { filename: LINUX, sha256: A } });
  });

  test('may name all archives otherwise, and other files are no packages', () => {
    const shasums = sums(`${A}  widget_linux_amd64.zip`, `${B}  widget_manifest.json`);
    expect(packagesOf({ shasums })).toEqual({ linux_amd64: { filename: 'widget_linux_amd64.zip', sha256: A } });
  });

  test.for([
    ['the same bytes', A, 'h1:one'],
    ['other bytes', B, undefined],
  ])("decides whether the registry's h1: hash counts: %s", ([, sha256, h1]) => {
    const packages = { linux_amd64: { hashes: ['h1:one', `zh:${sha256}`] } };
    const statement = Buffer.from(JSON.stringify({ signing_keys: { gpg_public_keys: [] }, protocols: [], packages }));
    const shasums = sums(`${A}  ${LINUX}`);
    expect(packagesOf({ shasums, statement })).toEqual({ linux_amd64: { filename: LINUX, sha256: A, h1 } });
  });
});

describe('an archive in an export', () => {
  const archive = { program, version: '1.0.0', build: 'linux_amd64' };
  const releaseWith = (shasums: Buffer | undefined, sha256: string | undefined) => {
    const read = async (path: string) => (path.endsWith('_SHA256SUMS') ? shasums : undefined);
    return readOldRelease(read, `providers/${program}/${LINUX}`, archive, sha256);
  };

  test('has the digest of SHA256SUMS, whatever the manifest says', async () => {
    const release = await releaseWith(sums(`${A}  ${LINUX}`), B);
    expect(release?.packages).toEqual({ linux_amd64: { filename: LINUX, sha256: A } });
  });

  test('has the digest of the manifest when there is no SHA256SUMS', async () => {
    const release = await releaseWith(undefined, B);
    expect(release?.packages).toEqual({ linux_amd64: { filename: LINUX, sha256: B } });
  });

  test('has no release when neither names it', async () => {
    expect(await releaseWith(undefined, undefined)).toBeUndefined();
  });
});

test('the record of a module counts for every spelling of its address, and only with a digest', () => {
  const module = Module.parse('registry.terraform.io', 'acme', 'net', 'aws');
  const upgrade = (record: object) => upgradeModuleRecord(JSON.stringify(record), module, '1.0.0');
  expect(upgrade({ sha256: A, subdir: 'vpc', size: 7 })).toEqual({
    package: 'acme/net/aws/1.0.0',
    subdir: 'vpc',
    sha256: A,
    anyCase: true,
  });
  expect(upgrade({ subdir: 'vpc' })).toBeUndefined();
});
