/** What the real CLIs install after an import of archives that come without the registry's SHA256SUMS. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSignature } from 'openpgp';
import { expect, inject } from 'vitest';
import { writeFiles } from '../support/freeze.ts';
import { startInProcess } from '../support/in-process.ts';
import type { Larder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform', 'tofu');
const CLIS = ['terraform', 'tofu'];
const REASON = 'no signed SHA256SUMS is stored';

const registry = await startRegistry();
const open = await startInProcess({ registry, config: { limits: { disk: '100MB' } } });

/** Returns the directory that `providers mirror` writes. */
async function mirrorDirectory(provider: string): Promise<string> {
  const directory = temporaryDirectory();
  const command = ['providers', 'mirror', '-platform=linux_amd64', directory];
  expect(await init({ door: 'direct', registry, providers: [provider], command })).toMatchObject({ exitCode: 0 });
  return directory;
}

function runOnProject(larder: Larder, command: string, source: string, version: string) {
  const project = writeFiles({
    'main.tf': `terraform {\n required_providers {\n p = { source = "${source}", version = "${version}" }\n }\n}`,
  });
  return larder.command([command, project, '--platform', 'linux_amd64']);
}

test('import, gaps and init say that host blocks need SHA256SUMS, until an export brings it', async () => {
  const provider = `${registry.provider('acme/carried')}`;
  const providers = [provider];
  const larder = await startInProcess({ registry, config: { sealed: true } });
  const imported = await larder.command(['import', await mirrorDirectory(provider), '--trust']);
  expect(imported).toEqual({ exitCode: 0, output: expect.stringContaining(`${provider} 1.0.0: ${REASON}`) });
  expect(imported.output).not.toContain('limits.disk');
  const gaps = () => runOnProject(larder, 'gaps', provider, '1.0.0');
  expect(await gaps()).toEqual({ exitCode: 1, output: expect.stringContaining(REASON) });
  for (const cli of CLIS) {
    const { exitCode, output } = await init({ door: 'host', larder, providers, cli });
    expect([exitCode, output.replace(/\s+/g, ' ')]).toEqual([1, expect.stringContaining(REASON)]);
    expect(await init({ door: 'mirror', larder, providers, cli })).toMatchObject({ exitCode: 0 });
  }

  // The export has an armored signature, which the CLIs cannot read.
  const exported = temporaryDirectory();
  await runOnProject(open, 'warm', provider, '1.0.0');
  expect(await open.command(['export', exported, provider])).toMatchObject({ exitCode: 0 });
  const record = join(exported, provider, '1.0.0.release.json');
  const release = JSON.parse(readFileSync(record, 'utf8'));
  const armored = (await readSignature({ binarySignature: Buffer.from(release.signature, 'base64') })).armor();
  writeFileSync(record, JSON.stringify({ ...release, signature: btoa(armored) }));
  rmSync(join(exported, 'larder-export.json'));
  expect(await larder.command(['import', exported])).toEqual({ exitCode: 0, output: '1 already cached\n' });
  expect(await gaps()).toMatchObject({ exitCode: 0 });
  for (const cli of CLIS) {
    const { lock } = await init({ door: 'direct', registry, providers, cli });
    expect(await init({ door: 'host', larder, providers, cli })).toMatchObject({ exitCode: 0, lock });
  }
});

test('a version that was imported under the seal gets its SHA256SUMS from the registry afterwards', async () => {
  const providers = [`${registry.provider('acme/later')}`];
  const larder = await startInProcess({ registry });
  await larder.admin('PUT', '/seal', { sealed: true });
  await larder.command(['import', await mirrorDirectory(providers[0]), '--trust']);
  await larder.admin('PUT', '/seal', { sealed: false });
  const { lock } = await init({ door: 'direct', registry, providers });
  expect(await init({ door: 'host', larder, providers })).toMatchObject({ exitCode: 0, lock });
});

test('a version that the registry lacks does not break ~> 1.0, also at an inner mirror', async () => {
  const provider = `${registry.provider('acme/patched', { versions: ['1.0.0', '1.0.1'] })}`;
  const directory = await mirrorDirectory(`${provider} 1.0.1`);
  registry.provider('acme/patched', { versions: ['1.0.0'] });
  const imported = await open.command(['import', directory, '--trust']);
  expect(imported).toEqual({ exitCode: 0, output: expect.stringMatching(/1\.0\.1 is now pinned.*SHA256SUMS/s) });
  expect(await open.admin('GET', '/inventory')).toContainEqual(
    expect.objectContaining({ version: '1.0.1', pinned: true }),
  );
  // Clients with host blocks choose 1.0.0, so that is what a freeze needs too.
  expect(await runOnProject(open, 'gaps', provider, '~> 1.0')).toMatchObject({ exitCode: 1 });
  expect(await runOnProject(open, 'warm', provider, '~> 1.0')).toMatchObject({ exitCode: 0 });
  expect(await runOnProject(open, 'gaps', provider, '~> 1.0')).toMatchObject({ exitCode: 0 });

  const pinned = await init({ door: 'host', larder: open, providers: [`${provider} 1.0.1`] });
  expect(pinned.output.replace(/\s+/g, ' ')).toContain(`does not offer 1.0.1 (${REASON}`);

  const hosts = {
    'registry.terraform.io': { url: open.url, privateNetwork: true, ca: join(inject('identity'), 'ca.pem') },
  };
  const inner = await startInProcess({ registry, config: { upstreams: { hosts } } });
  const providers = [`${provider} ~> 1.0`];
  for (const [larder, cli] of [
    [open, 'terraform'],
    [open, 'tofu'],
    [inner, 'tofu'],
  ] as const) {
    expect((await init({ door: 'host', larder, providers, cli })).output).toMatch(/Installed \S+ v1\.0\.0/);
    expect((await init({ door: 'mirror', larder, providers, cli })).output).toMatch(/Installed \S+ v1\.0\.1/);
  }
});
