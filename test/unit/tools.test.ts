import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hostnameHint, Pattern, parsePatterns } from '../../src/address/pattern.ts';
import { Tool, ToolList } from '../../src/address/tool.ts';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { Checksums, selectDocuments } from '../../src/kinds/tools/checksums.ts';
import { isChecksumFile, platformOf, selectPrograms } from '../../src/kinds/tools/file-names.ts';
import { toolLayout } from '../../src/kinds/tools/layout.ts';
import { temporaryDirectory } from '../support/resources.ts';

const file = join(temporaryDirectory(), 'larder.yaml');

function load(text: string) {
  writeFileSync(file, text);
  return loadConfig(file, {});
}

test.for([
  ['terragrunt_linux_amd64', 'linux_amd64'],
  ['terragrunt_windows_386.exe', 'windows_386'],
  ['tflint-ruleset-aws_darwin_arm64.zip', 'darwin_arm64'],
  ['tflint_linux_arm.zip', 'linux_arm'],
  ['terraform-docs-v0.20.0-freebsd-amd64.tar.gz', 'freebsd_amd64'],
  ['trivy_0.60.0_Linux-64bit.tar.gz', 'linux_amd64'],
  ['trivy_0.60.0_Linux-32bit.deb', 'linux_386'],
  ['trivy_0.60.0_macOS-ARM64.tar.gz', 'darwin_arm64'],
  ['trivy_0.60.0_Linux-PPC64LE.rpm', 'linux_ppc64le'],
  ['sops-v3.9.0.linux.amd64', 'linux_amd64'],
  ['rg-14.1.0-x86_64-unknown-linux-musl.tar.gz', 'linux_amd64'],
  ['rg-14.1.0-aarch64-apple-darwin.tar.gz', 'darwin_arm64'],
  ['rg-14.1.0-i686-pc-windows-msvc.zip', 'windows_386'],
  ['rg-14.1.0-aarch64-linux-android.tar.gz', 'android_arm64'],
  ['arm-ttk_linux_x86_64.zip', 'linux_amd64'],
  ['checksums.txt', undefined],
  ['deployer_1.0.0_amd64.deb', undefined],
])('%s is for %s', ([name, platform]) => {
  expect(platformOf(name)).toBe(platform);
});

test.for([
  [
    'the bare program and one archive',
    'linux_amd64',
    ['t_linux_amd64.zip', 't_linux_amd64.tar.gz', 't_linux_amd64'],
    [2, 1],
  ],
  [
    'a zip on Windows, and the tar file that mise takes',
    'windows_amd64',
    ['t_windows_amd64.tar.gz', 't_windows_amd64.zip', 't_windows_amd64.exe'],
    [2, 1, 0],
  ],
  [
    'no package or signature',
    'linux_amd64',
    ['t_Linux-64bit.deb', 't_Linux-64bit.tar.gz.sig', 't_linux_amd64.sha256'],
    [],
  ],
  [
    'a program that ends in its platform',
    'linux_amd64',
    ['t-v3.9.0.linux.amd64.spdx.sbom.json', 't-v3.9.0.linux.amd64'],
    [1],
  ],
  ['the tool, not its companions', 'linux_arm64', ['a_linux_arm64', 't-server_linux_arm64', 't_linux_arm64'], [2]],
  ['a static program', 'linux_amd64', ['t-x86_64-linux-gnu.tar.xz', 't-x86_64-linux-musl.tar.xz'], [1]],
  ['a universal program on macOS', 'darwin_arm64', ['t_darwin_amd64.zip', 't_darwin_all.zip'], [1]],
  ['nothing of another architecture', 'linux_arm64', ['t_linux_arm', 't_linux_amd64', 't_darwin_all'], []],
] as const)('a client needs %s', ([, platform, names, expected]) => {
  expect(selectPrograms('t', names, platform)).toEqual(expected.map((index) => names[index]));
});

test('checksum files are told from their signatures and from other hashes', () => {
  const lists = [
    'SHA256SUMS',
    'checksums.txt',
    'trivy_0.60.0_checksums.txt',
    'terraform-docs-v0.20.0.sha256sum',
    'a.zip.sha256',
  ];
  const others = ['SHA256SUMS.gpgsig', 'checksums.txt.keyless.sig', 'SHA512SUMS', 'checksums_linux_amd64.zip'];
  expect([...lists, ...others].filter(isChecksumFile)).toEqual(lists);
  const files = ['SHA256SUMS.gpgsig', 'SHA256SUMS', 'SHA256SUMS2', 'program'].map((name) => ({ name, size: 1 }));
  expect(selectDocuments(files, {}).map(({ name }) => name)).toEqual(['SHA256SUMS', 'SHA256SUMS.gpgsig']);
});

const sha256 = hash('sha256', 'program');
test.for([
  ['SHA256SUMS', `${sha256}  t.zip\n`],
  ['SHA256SUMS', `\ufeff${sha256.toUpperCase()} *t.zip\r\n`],
  ['SHA256SUMS', `# a comment\n${sha256}  ./dist/t.zip\n${'0'.repeat(64)}  t.zip`],
  ['SHA256SUMS', `SHA256 (t.zip) = ${sha256}\n`],
  ['t.zip.sha256', `${sha256}\n`],
])('%s may read %j', async ([name, text]) => {
  const files = [{ name, size: 1, content: Buffer.from(text).toString('base64') }];
  expect((await Checksums.read('t 1.0.0', { files }, {})).find('t.zip')).toBe(sha256);
});

test.for([
  ['', 'the key is no public OpenPGP key'],
  ['-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmQINBé\n-----END PGP PUBLIC KEY BLOCK-----\n', 'the key is damaged'],
])('the key file %j is blamed instead of the release', async ([text, message]) => {
  const key = join(temporaryDirectory(), 'key.asc');
  writeFileSync(key, text);
  const files = ['SHA256SUMS', 'SHA256SUMS.sig'].map((name) => ({ name, size: 1, content: 'YQ==' }));
  await expect(Checksums.read('t 1.0.0', { files }, { key })).rejects.toThrow(message);
});

test('a tag is a version with or without v or the name of the tool', () => {
  const tags = ['v1.2.3', '1.2.3', 'jq-1.8.1', 'v1.2', 'v1.0.0-rc1', 'nightly', 'cli/v1.2.3', 'other-1.2.3'];
  const versions = ['1.2.3', '1.2.3', '1.8.1', '1.2.0', '1.0.0-rc1', undefined, undefined, undefined];
  expect(tags.map((tag) => Tool.parse('jqlang/jq').versionOf(tag))).toEqual(versions);
});

test('an address has one spelling, and cannot leave its directory', () => {
  const spellings = ['Terragrunt', 'Gruntwork-IO/terragrunt', 'GitHub.com/gruntwork-io/terragrunt'];
  expect(new Set(spellings.map((text) => `${Tool.parse(text)}`))).toEqual(
    new Set(['github.com/gruntwork-io/terragrunt']),
  );
  for (const text of ['acme/..', '../acme', 'acme/a/b', 'acme/a?b', 'acme/a.git', 'gitlab.com/acme/a', 'constructor'])
    expect(() => Tool.parse(text), text).toThrow('is no tool');
});

test('only what is listed is included, and a short name includes the plugins at any version', () => {
  const { tools } = load(
    'tools: { releases: ["tflint >= 0.50", "acme/tf-*"], exclude: [acme/tf-old, "tflint 0.51.0"] }',
  );
  const list = new ToolList(tools);
  const includes = (path: string, version?: string) => list.includes(`github.com/${path}`, version);
  expect(['0.49.0', '0.50.0', '0.51.0'].map((each) => includes('terraform-linters/tflint', each))).toEqual([
    false,
    true,
    false,
  ]);
  expect(includes('terraform-linters/tflint-ruleset-aws', '0.1.0')).toBe(true);
  const others = ['acme/tf-new', 'acme/tf-old', 'acme/other', 'terraform-linters/tflint-plugin-sdk'];
  expect(others.map((path) => includes(path))).toEqual([true, false, false, false]);
  expect(new ToolList(load('').tools).includes('github.com/gruntwork-io/terragrunt')).toBe(false);
});

test('a plain entry does not turn off the checks of a later one', () => {
  const { tools } = load(
    'tools: { releases: ["acme/*", { repository: "acme/a >= 2.0", checksums: SUMS, private: true }] }',
  );
  const list = new ToolList(tools);
  expect(['1.0.0', '2.0.0'].map((each) => list.checksOf('github.com/acme/a', each).checksums)).toEqual([
    undefined,
    'SUMS',
  ]);
  expect([list.isPrivate('github.com/acme/a'), list.isPrivate('github.com/acme/b')]).toEqual([true, false]);
});

test.for([
  ['tools: { releases: [teragrunt] }', '"teragrunt" is no tool; write OWNER/REPOSITORY, or one of terragrunt'],
  ['tools: { releases: [packer] }', 'use the setting clis'],
  ['tools: { releases: ["*/*"] }', 'is no tool'],
  ['tools: { releases: ["https://github.com/acme/a"] }', 'is no tool'],
  ['tools: { releases: ["terragrunt latest"] }', 'is not a version constraint'],
  ['tools: { releases: [{ repository: acme/a, key: missing.asc }] }', 'there is no such file'],
  [
    'tools: { github: { url: "https://a.example" } }\ngit: { github.com: { url: "https://b.example/git/github.com" } }',
    'name the same Larder',
  ],
  [
    'git: { github.com: {} }\npolicy: { block: [{ pattern: "github.com/a/b 1.0.0", reason: bad }] }',
    'cannot name versions',
  ],
])('%s is refused', ([text, message]) => {
  expect(() => load(text)).toThrow(message);
});

test.for([
  ['terragrunt', 'tool', 'github.com/gruntwork-io/terragrunt'],
  ['gruntwork-io/terragrunt', 'tool', 'github.com/gruntwork-io/terragrunt'],
  ['packer', 'provider', 'releases.hashicorp.com/hashicorp/packer'],
  ['aws', 'provider', 'registry.opentofu.org/hashicorp/aws'],
] as const)('the pattern that is proposed for "%s 1.0.6" blocks and selects that release', ([name, kind, address]) => {
  const proposed = hostnameHint(new Pattern(`${name} 1.0.6`)).split("'")[1];
  const { policy } = load(
    `tools: { releases: [terragrunt] }\npolicy: { block: [{ pattern: "${proposed}", reason: bad }] }`,
  );
  expect(policy.block).toHaveLength(1);
  expect(new Pattern(proposed).covers({ address, version: '1.0.6' })).toBe(true);
  expect(parsePatterns([proposed])({ kind, address, version: '1.0.6' })).toBe(true);
});

test('rules can name a tool with a dot in its name', () => {
  const pattern = '"github.com/acme/deploy.sh 1.0.0"';
  const rules = `policy: { block: [{ pattern: ${pattern}, reason: bad }] }\ncooldown: { allow: [${pattern}] }`;
  expect(load(`tools: { releases: [acme/deploy.sh] }\n${rules}`).policy.block).toHaveLength(1);
});

test('the layout tells files from records, whatever a publisher calls a file', () => {
  const roleOf = (name: string) => toolLayout.parse(`tools/github.com/acme/a/${name}`)?.role;
  const names = ['1.0.0@release.json.asset', '1.0.0@a.first.asset', '1.0.0@release.json', '1.0.0@a.asset.first'];
  expect(names.map(roleOf)).toEqual(['artifact', 'artifact', 'record', 'record']);
  expect(['1.0.0@a.asset.sha256', 'first-seen.json', 'a.asset'].map(roleOf)).toEqual([undefined, undefined, undefined]);
});
