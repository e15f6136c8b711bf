import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
const access = { anonymous: 'none', tokens: [{ name: 'ci', token: 'the-token-of-a-job', roles: ['read'] }] };
const upstreams = {
  hosts: {
    'registry.example.test': { credentials: { forward: true } },
    'registry.opentofu.org': { signatures: 'ignore' },
  },
};
const larder = await startInProcess({ registry, config: { access, upstreams } });
const provider = registry.provider('acme/locked', { versions: ['1.0.0', '2.0.0'] });

const entry = (address: unknown, version = '1.0.0', hashes = ['h1:other']) =>
  `provider "${address}" {\n  version = "${version}"\n  hashes = ${JSON.stringify(hashes)}\n}\n`;
const post = (body: string | Buffer, platform = 'linux_amd64', token = access.tokens[0].token) =>
  larder.get(`/setup/providers?platform=${platform}`, {
    method: 'POST',
    headers: token ? { authorization: `Bearer ${token}` } : {},
    body,
  });
const linesFor = async (text: string | Buffer, platform?: string) => `${(await post(text, platform)).body}`;

/** What SHA256SUMS has for the files that are no archives. `init` records it, too. */
const OF_MANIFEST = `zh:${'ab'.repeat(32)}`;
const incomplete = (address: unknown, version = '1.0.0') =>
  `incomplete ${address} ${version} is left to init, which adds hashes to the lock file\n`;

async function lockFor(address: unknown, platforms: string[], version = '1.0.0'): Promise<string> {
  const files = [{ path: '.terraform.lock.hcl', text: entry(address, version, []) }];
  return (await larder.admin('POST', '/lock', { files, platforms, fetch: true, allChecksums: true })).text.replace(
    '[',
    `["${OF_MANIFEST}",`,
  );
}
const locked = await lockFor(provider, ['linux_amd64']);
const fromMac = await lockFor(provider, ['darwin_arm64']);

test.for([
  ['as init writes it', locked],
  ['with CRLF and a BOM', `\uFEFF${locked.replaceAll('\n', '\r\n')}`],
  ['in UTF-16', Buffer.from(`\uFEFF${locked}`, 'utf16le')],
  ['with comments', `/* ${entry('a.test/b/c')} */ // x\n${locked} # provider "x" {`],
  ['with capitals and the default port', locked.replace('terraform.io/acme', 'Terraform.io:443/ACME')],
] as const)('links a provider of a lock file %s', async ([, text]) => {
  const h1 = Buffer.from(`${/"h1:(.*)"/.exec(locked)?.[1]}`, 'base64').toString('hex');
  const { sha256, name } = provider.archive();
  expect(await linesFor(text)).toBe(
    `link ${h1} ${sha256} /providers/${provider}/${name} ${provider}/1.0.0/linux_amd64\n`,
  );
});

test("names a provider without the platform's h1:, and downloads nothing for a lock file without any h1:", async () => {
  expect(await linesFor(fromMac)).toBe(`unhashed ${provider} 1.0.0\n`);
  expect(await linesFor(entry(provider, '2.0.0', []))).toBe(incomplete(provider, '2.0.0'));
  expect(registry.count(provider.archive('2.0.0').name)).toBe(0);
});

test.for([
  ['any zh:', /"zh:\w+",/g],
  ["another platform's zh:", `"zh:${provider.archive('1.0.0', 'darwin_arm64').sha256}",`],
  ["the manifest's zh:", `"${OF_MANIFEST}",`],
] as const)('leaves a provider to init if its lock file lacks %s', async ([, hashes]) => {
  expect(await linesFor(locked.replace(hashes, ''))).toBe(incomplete(provider));
});

function publishPackages(match: RegExp, packages: object): void {
  registry.on(match, (_req, _res, next) =>
    next((body, res) => {
      const changed = Buffer.from(JSON.stringify({ ...JSON.parse(`${body}`), packages }));
      res.setHeader('content-length', changed.length);
      return [changed];
    }),
  );
}

test("needs each h1: that OpenTofu's registry publishes, unless the CLI records only one", async () => {
  const hashed = registry.provider('registry.opentofu.org/acme/hashed');
  const hashes = [`zh:${hashed.archive('1.0.0', 'darwin_arm64').sha256}`, 'h1:mac'];
  publishPackages(/hashed\/.*\/download\//, { darwin_arm64: { hashes } });
  const text = await lockFor(hashed, ['linux_amd64']);
  expect(await linesFor(text)).toBe(incomplete(hashed));
  expect(await linesFor(text, 'linux_amd64&h1=one')).toMatch(/^link /);
  expect(await linesFor(text.replace('[', '["h1:mac",'))).toMatch(/^link /);
});

test('warns that init will refuse a provider whose lock file has no hash for the platform', async () => {
  expect(await linesFor(entry(provider))).toBe(
    `skip ${provider} 1.0.0 will fail in init: none of its hashes in the lock file is for linux_amd64\n${incomplete(provider)}`,
  );
});

test.for([
  ['a host that is not mirrored', entry('other.test:8443/a/b'), /other\.test:8443\/a\/b 1\.0\.0 is left to init: /],
  ['a host that gets the token', entry('registry.example.test/a/b'), /registry\.example\.test needs your own token/],
  ['a hostname that every object has as a property', entry('constructor/a/b'), /is left to init: /],
  ['an unknown version', entry(provider, '9.0.0'), /9\.0\.0 is left to init: /],
  ['a path as the version', entry(provider, '../../x'), /line 1: .*is not a version/],
  ['a path as the address', entry('../../..'), /line 1: /],
  ['a command as the type', entry('registry.terraform.io/a/$(id)'), /line 1: /],
] as const)('skips %s', async ([, text, reason]) => {
  const lines = await linesFor(text);
  expect(lines).toMatch(/^skip .*\n$/);
  expect(lines).toMatch(reason);
  expect(registry.requests.filter(({ authorization }) => authorization)).toEqual([]);
});

test('skips a blocked version, whether or not the lock file has its h1:', async () => {
  const blocked = registry.provider('acme/blocked');
  const text = await lockFor(blocked, ['linux_amd64']);
  await larder.admin('PUT', '/blocks', { patterns: [`${blocked} 1.0.0`], reason: 'it leaks' });
  expect(await linesFor(text)).toMatch(/^skip .*it leaks.*\n$/);
  expect(await linesFor(entry(blocked, '1.0.0', []))).toMatch(/^skip .*it leaks.*\n$/);
});

test("skips a provider for which the registry publishes another provider's h1:", async () => {
  const h1 = `${/h1:[^"]*/.exec(locked)}`;
  const impostor = registry.provider('acme/impostor');
  const packages = { linux_amd64: { hashes: [`zh:${impostor.archive().sha256}`, h1] } };
  publishPackages(/impostor\/.*\/download\//, packages);
  expect(await linesFor(entry(impostor, '1.0.0', [h1]))).toMatch(/^skip .*its registry publishes the hash .*\n$/);
});

test('refuses a request without a token, with a bad platform, or with too many providers', async () => {
  expect((await post(locked, 'linux_amd64', '')).status).toBe(401);
  expect((await post(locked, '../x')).status).toBe(400);
  const many = Array.from({ length: 201 }, (_, index) => entry(`other.test/a/n${index}`));
  expect((await post(many.join(''))).json().errors).toEqual([expect.stringContaining('limit of 200 providers')]);
});

test('locks what init has tried to download, unless it is blocked or its signature is not verified', async () => {
  const [refused, unverified] = ['acme/refused', 'registry.opentofu.org/acme/unverified'].map((name) =>
    registry.provider(name),
  );
  await larder.admin('PUT', '/blocks', { patterns: [`${refused}`], reason: 'it leaks' });
  const download = (address: unknown) =>
    `https://mirror.test/get/ticket/registry/${`${address}`.replace('/', '/v1/providers/')}/1.0.0/terraform-provider-x.zip:`;
  const body = [
    '- Finding acme/locked versions matching "~> 1.0"...',
    '- Finding latest version of acme/refused...',
    `- Finding latest version of ${unverified}...`,
    ...[provider, refused, unverified].map(download),
  ].join('\n');
  const lock = (headers = {}) =>
    larder.get('/setup/providers/lock?platform=linux_amd64', { method: 'POST', headers, body });
  const text = `${(await lock({ authorization: `Bearer ${access.tokens[0].token}` })).body}`;
  expect(text.match(/^provider.*\n.*\n.*/gm)).toEqual([
    `provider "${provider}" {\n  version     = "1.0.0"\n  constraints = "~> 1.0"`,
  ]);
  expect(await linesFor(text)).toMatch(/^link .*\n$/);
  expect((await lock()).status).toBe(401);
});

test("gaps gives one command for all lock files without the platform's h1:", async () => {
  const main = `terraform {\n  required_providers {\n    it = { source = "${provider}" }\n  }\n}\n`;
  const files = Object.entries({ a: fromMac, 'b c': fromMac, complete: locked }).flatMap(([root, text]) => [
    { path: `${root}/main.tf`, text: main },
    { path: `${root}/.terraform.lock.hcl`, text },
  ]);
  const { missing, notes } = await larder.admin('POST', '/gaps', { files, platforms: ['linux_amd64'] });
  expect(missing).toEqual([]);
  expect(notes.filter((note: string) => note.includes('h1:'))).toEqual([
    expect.stringMatching(
      /: larder lock --fetch --platform linux_amd64 a\/\.terraform\.lock\.hcl 'b c\/\.terraform\.lock\.hcl'$/,
    ),
  ]);
});
