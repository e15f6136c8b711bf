import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { parse } from 'yaml';
import { type Larder, MAIN, startLarder } from '../support/larder.ts';
import { expectOutput, readBlocks } from '../support/manual.ts';
import { publishIssuer } from '../support/oidc.ts';
import { writeRelease } from '../support/own-providers.ts';
import { startRegistry } from '../support/registry.ts';
import { freePort, start, temporaryDirectory, testWith } from '../support/resources.ts';
import { s3Error, startS3 } from '../support/s3.ts';
import { init } from '../support/terraform.ts';

const ACME = 'terraform.local/acme';
const platforms = ['darwin_arm64', 'linux_amd64', 'linux_arm64'];
const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();

async function run(script: string, cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  const { exited, output } = start('sh', ['-ec', script], { cwd, env: { HOME: cwd, SSL_CERT_FILE: ca, ...env } });
  expect(await exited, output()).toBe(0);
  return output();
}

// GitLab and GoReleaser are stand-ins: an issuer with GitLab's claims, and a script that copies a release.
testWith('terraform', 'tofu')("the manual's pipeline publishes a provider that both CLIs install", async () => {
  const port = await freePort();
  const [settings, pipeline, shown] = readBlocks('docs/providers.md').map(({ text }) =>
    text.replaceAll('larder.corp.example', `localhost:${port}`).replace('gitlab.corp.example', 'gitlab.example.test'),
  );
  const config = parse(settings);
  config.access.issuers[0].ca = ca;
  const gitlab = await publishIssuer(registry, config.access.issuers[0].issuer);
  const larder = await startLarder({ registry, port, config });

  const [bin, checkout] = [temporaryDirectory(), temporaryDirectory()];
  const { directory } = writeRelease('widget', { platforms, hasChecksums: true });
  writeFileSync(join(bin, 'goreleaser'), `#!/bin/sh\ncp -r '${directory}' dist; : > dist/artifacts.json`, {
    mode: 0o755,
  });
  writeFileSync(join(bin, 'larder'), `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"`, { mode: 0o755 });
  const { id_tokens: tokens, script } = parse(pipeline).release;
  const claims = { project_path: 'platform/terraform-provider-widget', ref_protected: 'true' };
  const LARDER_TOKEN = await gitlab.sign({ ...claims, aud: tokens.LARDER_TOKEN.aud });
  expectOutput(await run(script.join('\n'), checkout, { PATH: `${bin}:${process.env['PATH']}`, LARDER_TOKEN }), shown);

  // The provider as it was on each machine, with the same files as its zip.
  const platform = `linux_${process.arch === 'x64' ? 'amd64' : process.arch}`;
  const plugins = temporaryDirectory();
  const unpacked = join(plugins, ACME, 'widget/1.0.0', platform);
  mkdirSync(unpacked, { recursive: true });
  writeFileSync(join(unpacked, 'terraform-provider-widget_v1.0.0'), 'first', { mode: 0o755 });
  writeFileSync(join(unpacked, 'README.md'), platform);
  const providers = [`${ACME}/widget ~> 1.0`];
  for (const cli of ['terraform', 'tofu']) {
    const method = { filesystem_mirror: [{ path: plugins }] };
    const { lock, directory: project } = await init({ cli, providers, door: 'installation', method });
    expect(lock).toContain('h1:');
    for (const door of ['host', 'mirror'] as const) {
      const { exitCode, output } = await init({ cli, providers, door, larder, lock, args: ['-lockfile=readonly'] });
      expect(exitCode, output).toBe(0);
    }
    for (const command of ['warm', 'gaps', 'lock']) {
      const { exitCode, output } = await larder.command([
        command,
        command === 'lock' ? join(project, '.terraform.lock.hcl') : project,
      ]);
      expect(exitCode, output).toBe(0);
    }
  }

  // A private provider under the mirror's own name, and the other one through the blocks of the set-up script.
  await larder.command(['publish', 'platform', directory]);
  const { token } = await larder.admin('POST', '/tokens', { name: 'developer' });
  const home = temporaryDirectory();
  const env = {
    PATH: process.env['PATH'],
    CHECKPOINT_DISABLE: '1',
    HTTPS_PROXY: registry.proxy,
    NO_PROXY: 'localhost',
  };
  writeFileSync(join(home, 'setup.sh'), (await larder.get('/setup.sh')).body);
  await run('sh setup.sh', home, { ...env, LARDER_TOKEN: token, CURL_CA_BUNDLE: ca });
  const required = { a: { source: `${ACME}/widget` }, b: { source: `${larder.host}/platform/widget` } };
  writeFileSync(join(home, 'main.tf.json'), JSON.stringify({ terraform: { required_providers: required } }));
  for (const cli of ['terraform', 'tofu'])
    expect(await run(`rm -rf .terraform .terraform.lock.hcl; ${cli} init -no-color`, home, env)).toContain(
      `Installed ${larder.host}/platform/widget v1.0.0`,
    );
  expect(registry.count('widget')).toBe(0);
});

testWith('minio')('at two replicas on a bucket, a version appears whole or not at all', async () => {
  const s3 = await startS3();
  const config = { s3: s3.settings, providers: { namespaces: { [ACME]: { anonymous: 'read' } } } };
  const replicas = await Promise.all([1, 2].map(() => startLarder({ registry, env: s3.env, config })));
  const [first, second] = replicas;
  const publish = (larder: Larder, { directory }) => larder.command(['publish', ACME, directory]);
  const listFiles = () => s3.open().list(`own-providers/${ACME}/widget`);
  const releases = replicas.map(() => writeRelease('widget', { platforms, content: randomBytes(1_000_000) }));

  const endFault = s3.on(/^PUT .*linux_arm64\.zip$/, s3Error(400, 'XMinioStorageFull', 'the disk is full'));
  expect(await publish(first, releases[0])).toEqual({ exitCode: 2, output: expect.stringContaining('bucket') });
  expect(await listFiles()).toEqual([]);
  expect((await second.get(`/providers/${ACME}/widget/index.json`)).status).toBe(404);
  endFault();

  const results = await Promise.all(replicas.map((larder, index) => publish(larder, releases[index])));
  expect(results.map(({ exitCode }) => exitCode).sort(), JSON.stringify(results)).toEqual([0, 2]);
  expect(results.map(({ output }) => output).join()).toContain('already published with other bytes');
  const { zips } = releases[results.findIndex(({ exitCode }) => exitCode === 0)];
  for (const larder of replicas) {
    for (const [name, bytes] of Object.entries(zips))
      await expect
        .poll(async () => (await larder.get(`/providers/${ACME}/widget/${name}`)).body.equals(bytes))
        .toBe(true);
  }
});
