import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { gaps, needsIn, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const AWS = 'terraform-linters/tflint-ruleset-aws';

const upstreams = await startUpstreams();
const { registry } = upstreams;
const github = new GitHub(registry);
for (const version of ['0.99.1', '1.0.5', '1.0.6']) await github.tool('terragrunt', version);
await github.tool('terragrunt', '1.1.0', { prerelease: true });
for (const version of ['0.60.0', '0.61.0']) await github.tool('tflint', version);
await github.tool(AWS, '0.38.0');
await github.tool('acme/deployer', '2.0.0', { platforms: ['darwin_arm64'] });
await registry.cli('tofu', ['1.11.5']);
await registry.cli('packer', ['1.11.2']);

const { clis } = upstreams.config;
const config = {
  ...upstreams.config,
  clis: { ...clis, 'releases.hashicorp.com': { ...clis['releases.hashicorp.com'], products: ['packer'] } },
  tools: toolSettings(['terragrunt', 'tflint', 'acme/deployer']),
  warm: { platforms: ['linux_amd64'] },
};
const larder = await startInProcess({ registry, config });

const plugin = (source, version) =>
  `plugin "a" {\n enabled = true\n source = "${source}"\n version = "${version}"\n}\n`;
const names = (items) =>
  items
    .map((item) => item.subject ?? item)
    .map(({ address, version }) => `${address.split('/').at(-1)} ${version}`)
    .sort();
const warmFiles = async (texts, options = {}) => warm(larder, await needsIn(writeFiles(texts), ['.'], options));

test('the tools of a repository are gaps until warm has stored them, and travel with its export', async () => {
  const directory = writeFiles({
    '.tool-versions': 'opentofu 1.11\nnodejs lts\n',
    '.tflint.hcl': plugin(`github.com/${AWS}`, '0.38.0') + plugin('github.com/acme/tflint-ruleset-own', '1.0.0'),
    '.config/mise/config.toml': '[tools]\n"aqua:tflint" = "latest"\npacker = "1"',
    'live/.terragrunt-version': '1.0.5\n',
    'live/main.tf': 'provider "null" {}',
  });
  const needed = ['null 2.0.0', 'packer 1.11.2', 'terragrunt 1.0.5', 'tflint 0.61.0', 'tflint-ruleset-aws 0.38.0'];
  const before = await larder.command(['gaps', directory]);
  expect(before.exitCode).toBe(1);
  expect(before.output).toMatch(/terragrunt 1.0.5 linux_amd64 +it is not stored \(needed by \S+\.terragrunt-version\)/);
  expect(before.output).toContain('0 cached, 6 missing, 0 not checked for linux_amd64 with OpenTofu\n');
  expect(registry.requests).toEqual([]);

  const warmed = await larder.command(['warm', directory, '--json']);
  expect(warmed.exitCode, warmed.output).toBe(0);
  expect(names(JSON.parse(warmed.output).items)).toEqual([...needed, 'tofu 1.11.5']);
  await warm(larder, { tools: ['terragrunt 0.99.1'] });

  const exported = temporaryDirectory();
  expect(await larder.command(['export', exported, directory])).toMatchObject({ exitCode: 0 });
  const inner = await startInProcess({ registry, config });
  await inner.admin('PUT', '/seal', { sealed: true });
  expect(await inner.command(['import', exported])).toMatchObject({ exitCode: 0 });
  expect(names(await inner.admin('GET', '/inventory'))).toEqual([...needed, 'tofu 1.11.5']);
  const after = await inner.command(['gaps', directory]);
  expect(after.exitCode, after.output).toBe(0);
  expect(after.output).toMatch(/note: not mirrored here.*tflint-ruleset-own \(\S+\), nodejs \(\S+\.tool-versions\)/);
  const files = ['terragrunt_linux_amd64', 'SHA256SUMS'];
  for (const name of files) {
    const { status } = await inner.get(`/tools/github.com/gruntwork-io/terragrunt/releases/download/v1.0.5/${name}`);
    expect(status).toBe(200);
  }
  const elsewhere = await gaps(
    inner,
    await needsIn(directory, ['live/.terragrunt-version'], { platform: ['linux_arm64'] }),
  );
  expect(elsewhere.missing).toMatchObject([
    { subject: { kind: 'tool', version: '1.0.5', platform: 'linux_arm64' }, code: 'SEALED' },
  ]);
});

test.for([
  ['latest, without what GitHub marks as a prerelease', { '.terragrunt-version': 'latest' }, ['terragrunt 1.0.6']],
  ['a prerelease by its version', { '.terragrunt-version': '1.1.0' }, ['terragrunt 1.1.0']],
  ['several versions', { '.tool-versions': 'terragrunt 0.99 1.0.5' }, ['terragrunt 0.99.1', 'terragrunt 1.0.5']],
  ['required_version', { '.tflint.hcl': 'tflint { required_version = ">= 0.50" }' }, ['tflint 0.61.0']],
  [
    'a version file before required_version',
    { 'a/.tflint.hcl': 'tflint { required_version = ">= 0.50" }', '.mise.toml': 'tools.tflint = "0.60.0"' },
    ['tflint 0.60.0'],
  ],
  ['nothing for the bundled ruleset', { '.tflint.hcl': 'plugin "terraform" { enabled = true }' }, []],
  ['nothing for what is not mirrored', { '.tool-versions': 'nodejs 22\ntrivy latest\nvault 1.15.0' }, []],
  ['nothing for another system', { 'mise.toml': 'tools.deployer = { version = "2", os = ["macos"] }' }, []],
])('warm chooses %s', async ([, texts, expected]) => {
  const { items, problems } = await warmFiles(texts);
  expect(names(items)).toEqual(expected);
  expect(problems).toEqual([]);
  expect(items.filter(({ state }) => state === 'failed')).toEqual([]);
});

test('a listed repository is found by its name, and fails for a platform that it is not built for', async () => {
  const { items } = await warmFiles({ '.tool-versions': 'deployer 2' }, { platform: ['darwin_arm64', 'linux_amd64'] });
  expect(items).toMatchObject([
    { subject: { platform: 'darwin_arm64' }, state: 'stored' },
    {
      subject: { platform: 'linux_amd64' },
      state: 'failed',
      reason: expect.stringContaining('does not exist for linux_amd64'),
    },
  ]);
});

test('a version of a mirrored tool that cannot be evaluated is not checked', async () => {
  const { problems } = await warmFiles({ '.tool-versions': 'nodejs lts\nterragrunt sub-1:latest' });
  expect(problems).toMatchObject([{ line: 2, message: expect.stringContaining("--tool 'gruntwork-io/terragrunt ") }]);
});

test('a list and --tool name tools, and then one that is not mirrored fails', async () => {
  const directory = writeFiles({
    'a.yaml': 'tools: [tflint v0.60.0]',
    'b.txt': `terragrunt@~> 0.99\ngithub.com/${AWS} latest`,
  });
  const { items } = await warm(larder, await needsIn(directory, ['a.yaml', 'b.txt']));
  expect(names(items)).toEqual(['terragrunt 0.99.1', 'tflint 0.60.0', 'tflint-ruleset-aws 0.38.0']);
  const { exitCode, output } = await larder.command(['warm', '--tool', 'trivy 0.60.0']);
  expect(exitCode, output).toBe(1);
  expect(output).toContain('add it to tools.releases');
});

test('a blocked version is a gap', async () => {
  const needs = { tools: ['tflint 0.60.0'] };
  await warm(larder, needs);
  await larder.command(['block', 'github.com/terraform-linters/tflint 0.60.0', '--reason', 'it crashes']);
  expect((await gaps(larder, needs)).missing).toMatchObject([{ code: 'BLOCKED' }]);
});

test('the secrets of a mise.toml that a script sends as it is are not stored with its job', async () => {
  const text = '[env]\nTOKEN = "hunter2"\n[tools]\nterragrunt = "9.9.9"';
  const job = await warm(larder, { files: [{ path: 'mise.toml', text }] });
  expect(job.items).toMatchObject([{ state: 'failed' }]); // so that its request is kept for a retry
  const stored = readFileSync(join(larder.data, `state/jobs/needs/${job.id}.json`), 'utf8');
  expect(stored).toContain('9.9.9');
  expect(stored + larder.output()).not.toContain('hunter2');
});

test('OpenTofu is also needed as a tool where that is listed, because mise asks GitHub for it', async () => {
  const needs = await needsIn(writeFiles({ 'mise.toml': 'tools.opentofu = "1.11.5"' }));
  const { problems } = await gaps(larder, needs);
  expect(problems).toMatchObject([{ message: expect.stringContaining('lists opentofu/opentofu') }]);
  const listing = await startInProcess({ registry, config: { ...config, tools: toolSettings(['opentofu/opentofu']) } });
  const { missing, notes } = await gaps(listing, needs);
  expect(missing.map(({ subject }) => subject.address)).toEqual([
    'get.opentofu.org/opentofu/tofu',
    'github.com/opentofu/opentofu',
  ]);
  expect(notes).toEqual([expect.stringContaining('mise may check attestations')]);
});

test('a backend of mise that goes past the mirror is a problem', async () => {
  const needs = await needsIn(writeFiles({ 'mise.toml': 'tools."ubi:gruntwork-io/terragrunt" = "1.0.6"' }));
  const { problems } = await gaps(larder, needs);
  expect(problems).toMatchObject([{ message: expect.stringContaining('write "aqua:gruntwork-io/terragrunt"') }]);
});

test("the set-up turns off mise's verification only on request, and gaps names what fails either way", async () => {
  const tools = { ...config.tools, miseVerifies: false };
  const unverified = await startInProcess({ registry, config: { ...config, tools } });
  expect(`${(await larder.get('/setup.sh')).body}`).not.toContain('MISE_SLSA');
  expect(`${(await unverified.get('/setup.sh')).body}`).toContain('MISE_SLSA=false');
  const needs = await needsIn(
    writeFiles({
      '.tool-versions': 'github:gruntwork-io/terragrunt 1.0.6',
      'mise.lock': '[[tools.jq]]\nversion = "1.8.1"\n[tools.jq."platforms.linux-x64"]\nprovenance = "cosign"',
    }),
  );
  expect((await gaps(larder, needs)).problems).toMatchObject([
    { file: '.tool-versions', message: expect.stringContaining('mise requests the attestations of github:') },
  ]);
  expect((await gaps(unverified, needs)).problems).toMatchObject([
    { file: 'mise.lock', message: expect.stringContaining('mise refuses a lock file with provenance') },
  ]);
});

test("mise gets GitHub's URLs for its lock file, and the set-up names no private tool", async () => {
  const { assets } = (await larder.get('/tools/mise/repos/gruntwork-io/terragrunt/releases/tags/v1.0.6')).json();
  expect(
    new Set(assets.flatMap((asset) => [asset.url, asset.browser_download_url]).map((url) => new URL(url).host)),
  ).toEqual(new Set(['github.com']));
  const tools = toolSettings(['terragrunt', { repository: 'acme/secret', private: true }]);
  const withPrivate = await startInProcess({ registry, config: { ...config, tools } });
  expect((await withPrivate.get('/connect.json')).json().tools).toEqual(['gruntwork-io/terragrunt']);
});
