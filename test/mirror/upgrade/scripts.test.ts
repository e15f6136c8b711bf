/** What operators' scripts did with 0.1. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const directory = temporaryDirectory();
const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };
const tokenBlock = (token: string): string => `credentials "Registry.Example.test:443" {\n  token = "${token}"\n}\n`;
const lockOf = (provider: unknown, more = ''): string => `provider "${provider}" {\n  version = "1.0.0"\n${more}}\n`;
const post = (path: string, body: string) => larder.get(`/admin${path}`, { method: 'POST', headers, body });

/** Replaces a file in one step, because the server may read it for a request that no client waits for. */
function save(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, 'next'), content, { mode: 0o755 });
  renameSync(join(directory, 'next'), join(directory, name));
  return join(directory, name);
}

save('terraform-credentials-vault', `#!/bin/sh\nprintf '{"token": "%s"}' "$1-$2-$3$LARDER_ADMIN_TOKEN"`);
const cliConfig = save('cli.tfrc', `${tokenBlock('first')}credentials_helper "vault" {\n  args = ["a"]\n}\n`);
const registry = await startRegistry();
const env = { PATH: `${directory}:${process.env['PATH']}` };
const larder = await startInProcess({ registry, env, config: { upstreams: { cliConfig } } });

test('a command that works by itself warns about its settings as the server does', async () => {
  const result = await larder.command(['ls'], '', { TF_TOKEN_other_example: 'secret' });
  expect(result).toEqual({ exitCode: 0, output: expect.stringContaining('TF_TOKEN_other_example is not used') });
});

test('registries get the tokens of a CLI configuration and of its helper', async () => {
  const tokenFor = async (address: string): Promise<string | undefined> => {
    await larder.get(`/providers/${registry.provider(address)}/index.json`);
    const list = `/${address.split('/').at(-1)}/versions`; // others may be refreshed meanwhile
    return registry.requests.findLast(({ path }) => path.endsWith(list))?.authorization;
  };
  expect(await tokenFor('registry.example.test/acme/one')).toBe('Bearer first');
  expect(await tokenFor('acme/two')).toBe('Bearer a-get-registry.terraform.io');
  save('cli.tfrc', tokenBlock('second'));
  expect(await tokenFor('registry.example.test/acme/three')).toBe('Bearer second');
  save('cli.tfrc', 'credentials {{');
  expect(await tokenFor('registry.example.test/acme/four')).toBe('Bearer second');
});

test('a warm list is fetched, pinned and purged', async () => {
  const address = `${registry.provider('acme/listed', { versions: ['1.0.0', '2.0.0'] })}`;
  const list = `providers:\n  - ${address}@~> 1.0\n  - ${address}\nplatforms: [darwin_arm64]\n`;
  expect((await post('/gaps?file=list.yaml', list)).json().gaps[0]).toMatchObject({ kind: 'provider', address });
  const { job } = (await post('/warm?file=list.yaml', list)).json();
  await expect
    .poll(() => larder.admin('GET', `/jobs/${job}?items=1`), { timeout: 20_000 })
    .toMatchObject({
      totals: { items: 2, stored: 2 },
      items: [{ name: `${address} 1.0.0 darwin_arm64`, outcome: 'stored' }],
      next: 1,
    });
  expect(await larder.command(['gaps', save('list.yaml', list)])).toMatchObject({ exitCode: 0 });
  const configuration = { terraform: { required_providers: { listed: { source: address } } } };
  expect(await larder.admin('POST', '/gaps?platform=linux_arm64&client=terraform', configuration)).toMatchObject({
    gaps: [{ kind: 'archive', address, version: '2.0.0', platforms: ['linux_arm64'] }],
    client: 'terraform',
  });
  expect(await larder.admin('GET', `/inventory?address=${address}&version=2.0.0`)).toHaveLength(1);
  expect((await larder.command(['ls', '--version', '2.0.0'])).output).toMatch(/^\S+listed 2\.0\.0.*\n$/);

  await larder.admin('POST', '/verify', { heal: false });
  await expect.poll(() => larder.admin('GET', '/verify')).toMatchObject({ state: 'done', quarantined: 0 });

  const pins = [`${address}@1.0.0`];
  expect(await larder.admin('PUT', '/pins', { pins })).toMatchObject({ pins });
  expect((await larder.admin('POST', '/purge', { address, dryRun: true })).purged).toEqual([
    { address, version: '2.0.0' },
    { address, version: '1.0.0', pinned: true },
  ]);
  expect((await larder.command(['purge', address, '1.0.0', '--yes'])).output).toMatch(/^\S+ 1\.0\.0 +is pinned.*\n$/);
  expect(await larder.command(['unpin', `${address} 1.0.0`])).toMatchObject({ exitCode: 0 });
  expect(await larder.admin('GET', '/pins')).toMatchObject({ pins: [] });
});

test('a lock file is checked, and completed with the hashes of its archives', async () => {
  const provider = registry.provider('acme/locked');
  const file = save('.terraform.lock.hcl', lockOf(provider));
  expect(await larder.command(['lock', file, '--check'])).toMatchObject({ exitCode: 1 });
  expect(readFileSync(file, 'utf8')).toBe(lockOf(provider));

  const completed = `${(await post('/lock?platform=linux_amd64&fetch=true', lockOf(provider))).body}`;
  const { h1, zh } = JSON.parse(
    (await larder.command(['hash', '--json', save('a.zip', provider.archive().bytes)])).output,
  );
  expect(zh).toBe(`zh:${provider.archive().sha256}`);
  expect(completed).toContain(`"${h1}",\n`);
  expect(completed.match(/zh:/g)).toHaveLength(4);
  expect(await larder.command(['lock', save('done.lock.hcl', completed), '--check'])).toMatchObject({ exitCode: 0 });

  const other = await post('/lock', lockOf(provider, `  hashes = ["zh:${'0'.repeat(64)}"]\n`));
  expect(other.status).toBe(422);
  expect(other.json().code).toBe('LOCK_INCOMPLETE');
});

test('export --link copies, and says so', async () => {
  const provider = registry.provider('acme/linked');
  const { name, bytes } = provider.archive();
  await larder.get(`/providers/${provider}/${name}`);
  const target = join(temporaryDirectory(), 'export');
  await expect.poll(() => larder.admin('GET', `/inventory?address=${provider}`)).toHaveLength(1);
  const result = await larder.command(['export', target, '--link']);
  expect(result).toEqual({ exitCode: 0, output: expect.stringContaining('--link has no effect') });
  expect(readFileSync(join(target, `${provider}/${name}`))).toEqual(bytes);
});

test('download links outlive a new key unless they are revoked', async () => {
  const path = `/providers/${registry.provider('acme/linked')}/1.0.0.json`;
  const getLink = async (): Promise<string> => {
    const { archives } = (await larder.get(path, { headers })).json();
    return new URL(archives.linux_amd64.url, larder.url + path).pathname;
  };
  const link = await getLink();
  await larder.admin('POST', '/links/rotate');
  expect((await larder.get(link)).status).toBe(200);
  await larder.command(['rotate-links', '--revoke']);
  expect((await larder.get(link)).status).toBe(403);
  expect((await larder.get(await getLink())).status).toBe(200);
});
