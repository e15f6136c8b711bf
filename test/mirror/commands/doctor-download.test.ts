import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { InProcessLarder, startInProcess } from '../../support/in-process.ts';
import { ASSETS, readRequiredHosts, startAllowList, usePublicFileHosts } from '../../support/public-hosts.ts';
import { startRegistry, status, tarball, wrongBit } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const [TOFU, TERRAFORM, FILES] = ['registry.opentofu.org', 'registry.terraform.io', 'files.example.test'];
const registry = await startRegistry();
usePublicFileHosts(registry);
for (const host of [TOFU, TERRAFORM])
  registry.provider(`${host}/hashicorp/null`, { versions: ['3.1.0', '3.2.0', '4.0.0-rc1'] });
registry.provider(`${TOFU}/hashicorp/random`);
const widget = `${registry.provider(`${TOFU}/acme/widget`, { platforms: ['darwin_arm64'] })}`;
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v1');
registry.on(' github.com/acme/', repositories.serve);
const fromGit = registry.module(`${TOFU}/acme/net/aws`, { '1.0.0': 'git::https://github.com/acme/net.git?ref=v1' });
const packed = registry.module(`${TOFU}/acme/packed/aws`, {
  '1.0.0': `${registry.serve(`https://${FILES}/packed.tar.gz`, tarball('main.tf', ''))}?sig=link-secret`,
});

const ALL_HOSTS = [...readRequiredHosts(), FILES];

async function optionsWith({ allowed = ALL_HOSTS, rules = {}, config = {} } = {}) {
  const hosts = { 'registry.example.test': undefined, [registry.host]: undefined, [TOFU]: rules };
  const clis = { 'releases.hashicorp.com': null, 'get.opentofu.org': null };
  const { url } = await startAllowList(registry, allowed);
  const env = { HTTPS_PROXY: url, GIT_SSL_CAINFO: join(inject('identity'), 'ca.pem') };
  return { registry, config: { upstreams: { hosts }, clis, ...config }, env };
}

async function doctor(targets: string[], options = {}) {
  const result = await new InProcessLarder(0, await optionsWith(options)).command(['doctor', ...targets], '');
  expect(result.output).not.toContain('link-secret');
  return result;
}

test('without an address, it follows a small provider of each public registry, and ends with the hosts of the manual', async () => {
  const { exitCode, output } = await doctor([]);
  expect(exitCode, output).toBe(0);
  expect(output.match(/^ok .* download +hashicorp\/null 3.2.0: the signature .* is valid/gm), output).toHaveLength(2);
  expect(output).toMatch(new RegExp(`\nHosts to allow .*: ${readRequiredHosts().sort().join(', ')}\n$`));
});

test('a server caches nothing, and does not wait for the rest of an archive', async () => {
  registry.on(/release-assets.*\.zip/, (_req, res) => res.write('PK\x03\x04'));
  const larder = await startInProcess(await optionsWith());
  const { checks, hosts } = await larder.admin('POST', '/doctor', { targets: [widget, fromGit, packed] });
  expect(checks.filter(({ name }) => name.startsWith('download'))).toMatchObject([
    { verdict: 'ok', detail: expect.stringContaining('first bytes') },
    { verdict: 'ok', detail: expect.stringMatching(/from github.com\/acme\/net.git$/) },
    { verdict: 'ok', detail: expect.stringMatching(/from files.example.test\/packed.tar.gz$/) },
  ]);
  expect(hosts).toEqual([FILES, 'github.com', TOFU, TERRAFORM, ASSETS].map((host) => ({ host, failed: false })));
  expect(readdirSync(larder.data, { recursive: true }).join()).not.toMatch(/acme|doctor/);
  const before = registry.count('widget/versions');
  await larder.get(`/providers/${widget}/index.json`);
  expect(registry.count('widget/versions')).toBe(before + 1);
});

test.for([
  [TOFU, []],
  ['releases.hashicorp.com', []],
  [ASSETS, [widget]],
  ['github.com', [fromGit]],
  [FILES, [packed]],
])('it fails at %s if the proxy refuses that host, with the addresses %j', async ([host, targets]) => {
  const { exitCode, output } = await doctor(targets, { allowed: ALL_HOSTS.filter((each) => each !== host) });
  expect(exitCode, output).toBe(1);
  expect(output.match(/^failed .*/gm)).toEqual([expect.stringContaining(host)]);
  expect(output).toMatch(new RegExp(`\nFailed at: ${host}\\. .*\n$`));
});

const page = (_req, res) => res.end('<html>This download is blocked</html>');
test.for([
  ['a refused archive', widget, /release-assets.*\.zip/, status(403), `${ASSETS} answered 403`],
  ['a page in place of an archive', widget, /release-assets.*\.zip/, page, 'is not an archive'],
  ['a page in place of a module', packed, 'packed.tar.gz', page, 'is not an archive'],
  ['changed checksums', widget, /release-assets.*SHA256SUMS\?/, wrongBit, 'signature'],
])('it fails for %s', async ([, target, match, handler, reason]) => {
  registry.on(match, handler);
  expect((await doctor([target])).output).toMatch(new RegExp(`^failed .* download of .*${reason}`, 'm'));
});

const block = [{ pattern: '*/hashicorp/null 3.2.0', reason: 'faulty' }];
test.for([
  [{ rules: { exclude: ['hashicorp/null'] } }, 'ok', 'hashicorp/random 1.0.0'],
  [{ rules: { include: ['corp/*', 'acme/net/aws', 'acme/widget'] } }, 'ok', 'acme/widget 1.0.0'],
  [{ config: { policy: { block } } }, 'ok', 'hashicorp/null 3.1.0'],
  [{ rules: { include: ['acme/*'] } }, 'not checked', 'the rules allow none .* name a provider'],
])('its choice of a provider obeys %j', async ([options, verdict, detail]) => {
  expect((await doctor([], options)).output).toMatch(new RegExp(`^${verdict} +${TOFU} +download +${detail}`, 'm'));
});
