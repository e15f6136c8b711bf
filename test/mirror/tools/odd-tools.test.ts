/** What `--install`, `doctor` and clients are told when a tool, its release or GitHub's answer is unusual. */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { GITHUB_TOKEN, GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const releases = [
  'acme/*',
  'tflint',
  'corp/old < 1.0',
  { repository: 'corp/secret', private: true },
  { repository: 'corp/strict', checksums: 'SUMS' },
];
const tools = toolSettings(releases, { token: GITHUB_TOKEN });
const larder = await startInProcess({ registry, config: { tools } });

const FILE = 't_linux_amd64';
const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };
const publish = (repository: string, options = {}, tag = 'v1.0.0') =>
  github.release(repository, tag, { [FILE]: 'program' }, options);
const download = (repository: string) =>
  larder.get(`/tools/github.com/${repository}/releases/download/v1.0.0/${FILE}`, { headers });
const answerWith = (path: string, document: object) =>
  registry.on(new RegExp(`api.github.com/repos/${path}$`), (_req, res) => res.end(JSON.stringify(document)));

describe('--install', () => {
  const install = async (format: string, body: string) =>
    `${(await larder.get(`/setup/tools?format=${format}`, { method: 'POST', body })).body}`;
  const plugin = (label: string, source: string) =>
    JSON.stringify({ config: { plugin_dir: 'plugins' }, plugin: { [label]: { source, version: '0.1.0' } } });

  test.for([
    ['argument', 'opentofu/opentofu@1.9.0', /^cli tofu 1\.9\.0\n$/],
    ['argument', 'node@22.0.0', /^error node node is not mirrored here/],
    ['argument', 'two words', /write a name and an optional version/],
    ['argument', '', /write a name and an optional version/],
    ['.tool-versions', 'node 22.0.0\n', /^note node node is not mirrored here/],
    ['.tool-versions', 'tflint newest\n', /^error tflint "newest" is no version of tflint/],
    ['README.md', 'tflint 1.0.0\n', /it is no version file/],
    ['mise.toml', '[tools]\ntflint = \n', /not valid TOML at line 2/],
  ] as const)('answers %s with %j', async ([format, body, answer]) => {
    expect(await install(format, body)).toMatch(answer);
  });

  test.for([
    [
      'aws',
      'github.com/acme/rules',
      'plugin github.com/acme/rules/0.1.0/tflint-ruleset-aws 0.1.0 github.com/acme/rules',
    ],
    ['a b', 'github.com/acme/rules', 'error plugin the name of the plugin from github.com/acme/rules may have only'],
    ['aws', 'github.com/hashicorp/terraform', 'github.com/hashicorp/terraform is not mirrored here'],
  ])('answers the plugin "%s" of tflint from %s', async ([label, source, line]) => {
    const [directory, answer] = (await install('.tflint.json', plugin(label, source))).split('\n');
    expect(directory).toBe('plugin-dir plugins');
    expect(answer).toContain(line);
  });

  test('tells a version that does not exist from one that is withheld', async () => {
    await publish('acme/held');
    expect(await install('argument', 'acme/held@2')).toBe(
      'error held cannot install github.com/acme/held 2: the mirror offers no such version\n',
    );
    await larder.command(['block', 'github.com/acme/held', '--reason', 'it leaks tokens']);
    expect(await install('argument', 'acme/held@1')).toMatch(/^error held cannot install .* it leaks tokens/);
  });
});

describe('a download', () => {
  test('finds a release whose tag has no v', async () => {
    await publish('acme/bare', {}, '1.0.0');
    expect(`${(await download('acme/bare')).body}`).toBe('program');
  });

  test.for([
    ['draft', 'releases/tags/v1.0.0', { draft: true }, 404, 'has not published v1.0.0'],
    ['garbled', 'releases/tags/v1.0.0', { tag_name: 7 }, 502, 'did not answer with the release v1.0.0'],
    ['vague', '', { id: 1 }, 502, 'does not say whether acme/vague is private'],
  ] as const)('is refused when the answer about acme/%s is no use', async ([name, rest, document, code, reason]) => {
    await publish(`acme/${name}`);
    answerWith(`acme/${name}${rest && `/${rest}`}`, document);
    const answer = await download(`acme/${name}`);
    expect(`${answer.body}`).toContain(reason);
    expect(answer.status).toBe(code);
  });

  test.for([
    ['changed', (_req, res) => res.end('other'), 'is not the file that the release describes'],
    ['denied', status(403), '403'],
  ] as const)('is not served unverified when its checksum file is %s', async ([name, handler, reason]) => {
    await publish(`acme/${name}`, { checksums: 'checksums.txt' });
    registry.on('/checksums.txt?sig', handler);
    const answer = await download(`acme/${name}`);
    expect(`${answer.body}`).toContain(reason);
    expect(answer.status).toBe(502);
  });

  test('is refused when the demanded checksum file does not list it', async () => {
    await github.release('corp/strict', 'v1.0.0', { [FILE]: 'program', SUMS: `${'a'.repeat(64)}  other\n` });
    expect(`${(await download('corp/strict')).body}`).toContain(`do not list these bytes of ${FILE}`);
  });

  test('of a private tool that GitHub does not show points to the credential', async () => {
    const answer = await download('corp/secret');
    expect(`${answer.body}`).toContain('that the credential for GitHub may read its contents');
    expect(answer.status).toBe(404);
  });

  test.for([
    ['linux_amd64/2', 'acme/single 2 for linux_amd64'],
    ['plan9_amd64/latest', 'acme/single for plan9_amd64'],
  ])('by the platform and version %s names what is missing', async ([wanted, reason]) => {
    await publish('acme/single');
    const answer = await larder.get(`/tools/github.com/acme/single/platforms/${wanted}`);
    expect(`${answer.body}`).toContain(reason);
    expect(answer.status).toBe(404);
  });
});

test('the details of a release that is not stored have the digests of its checksum file', async () => {
  await publish('acme/unstored', { checksums: 'checksums.txt', digests: false });
  const { files } = await larder.admin('GET', '/release?address=github.com/acme/unstored&version=1.0.0');
  expect(files[0]).toMatchObject({
    name: FILE,
    sha256: hash('sha256', 'program'),
    isStored: false,
    verifiedBy: 'checksums',
  });
});

test('verify fetches a damaged file of a tool again', async () => {
  await publish('acme/damaged');
  await download('acme/damaged');
  const file = join(larder.data, `tools/github.com/acme/damaged/1.0.0@${FILE}.asset`);
  await expect.poll(() => existsSync(`${file}.sha256`), { interval: 5 }).toBe(true);
  writeFileSync(file, 'damaged');
  await larder.command(['verify']);
  expect(readFileSync(file, 'utf8')).toBe('program');
});

describe('doctor', () => {
  test('says what vouches for the latest release of each tool', async () => {
    await publish('acme/summed', { checksums: 'checksums.txt' });
    await publish('acme/digested');
    await publish('acme/plain', { digests: false });
    await publish('acme/nightly', {}, 'nightly');
    await publish('corp/old');
    await publish('acme/odd');
    answerWith('acme/odd/releases/latest', {});
    const names = ['acme/summed', 'acme/digested', 'acme/plain', 'acme/nightly', 'corp/old', 'acme/odd'];
    const { output } = await larder.command(['doctor', ...names.map((name) => `github.com/${name}`)], '');
    expect(output).toMatch(/^ok .* rate limit .*tools\.github\.token/m);
    expect(output).toMatch(/^ok .* acme\/summed +1\.0\.0 has checksums; no signature is checked/m);
    expect(output).toMatch(/^warning .* acme\/digested .* only with GitHub's digests/m);
    expect(output).toMatch(/^warning .* acme\/plain .* cannot be verified/m);
    expect(output).toMatch(/^warning .* acme\/nightly +its latest tag, "nightly", is no version/m);
    expect(output).toMatch(/^not checked .* corp\/old +its latest version, 1\.0\.0, is not mirrored here/m);
    expect(output).toMatch(/^failed .* acme\/odd .*did not answer with a release/m);
  });

  test.for([
    ['github.com/other/tool', 'github.com/other/tool is not mirrored here'],
    ['https://me:secret@git.example.test/net.git', 'write a repository like https://HOST/PATH.git, without a password'],
  ])('refuses the target %s and asks nobody', async ([target, reason]) => {
    const { length } = registry.requests;
    const { exitCode, output } = await larder.command(['doctor', target], '');
    expect(output).toContain(reason);
    expect(output).not.toContain('secret');
    expect(exitCode).toBe(2);
    expect(registry.requests).toHaveLength(length);
  });
});
