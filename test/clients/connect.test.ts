import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { type Connection, hostBlocks, terragrunt, terragruntCredentials, tfenv } from '../../src/connect/snippets.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const TOKEN = 'token-of-ci';
const CLOUD = 'registry.example.test';

const registry = await startRegistry();
registry.serve(`https://${CLOUD}/.well-known/terraform.json`, {
  'modules.v1': '/v1/modules/',
  'tfe.v2': '/api/v2/',
  'login.v1': { client: 'a "quoted ${ name', authz: '/authz', token: '/token', ports: [10000, 10010], scopes: null },
});
const access = { anonymous: 'none', tokens: [{ name: 'ci', token: TOKEN, roles: ['read'] }] };
const larder = await startLarder({ registry, config: { access, upstreams: { default: 'registry.terraform.io' } } });
const connect = async (): Promise<Connection> => (await larder.get('/connect.json')).json();
await vi.waitUntil(async () => (await connect()).otherServices[CLOUD], 10_000);
const connection = await connect();

/** Runs commands in a new home directory with these files, and with the token in place of its placeholder. */
async function run(
  script: string,
  files: Record<string, string>,
): Promise<{ exitCode: number | null; output: string }> {
  const home = temporaryDirectory();
  const fill = (text: string): string => text.replaceAll('YOUR TOKEN', TOKEN);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), fill(text));
  const ca = join(inject('identity'), 'ca.pem');
  const network = { SSL_CERT_FILE: ca, CURL_CA_BUNDLE: ca, HTTPS_PROXY: registry.proxy, NO_PROXY: 'localhost' };
  const env = { PATH: process.env['PATH'], HOME: home, CHECKPOINT_DISABLE: '1', TG_TF_PATH: inject('cli'), ...network };
  const { exited, output } = start('bash', ['-ec', fill(script)], { cwd: home, env, timeout: 25_000 });
  return { exitCode: await exited, output: output() };
}

testWith('terraform')("with the printed host block, a cloud block reaches its host's API", async () => {
  const cloud = { hostname: CLOUD, organization: 'acme', workspaces: { name: 'net' } };
  const files = { '.terraformrc': hostBlocks(connection), 'main.tf.json': JSON.stringify({ terraform: { cloud } }) };
  const { output } = await run(`${inject('cli')} init -no-color`, files);
  expect(registry.count(`${CLOUD}/api/v2/ping`), output).toBeGreaterThan(0);
  expect(output).not.toContain('CLI configuration');
  expect(files['.terraformrc']).toContain(`# If ${registry.host} also serves a cloud block`); // it has no document
});

testWith('terraform', 'terragrunt')(
  'Terragrunt installs with its provider cache, and only Larder sees the token',
  async () => {
    const required_providers = { demo: { source: `${registry.provider('acme/demo')}` } };
    const module = zip({ 'main.tf.json': JSON.stringify({ terraform: { required_providers } }) });
    registry.module('acme/net/aws', { '1.0.0': registry.serve('https://files.example.test/net.zip', module) });
    const before = registry.requests.length;
    const { exitCode, output } = await run(`${terragrunt(connection)}TG_PROVIDER_CACHE=1 terragrunt init`, {
      '.terraformrc': hostBlocks(connection) + terragruntCredentials(connection),
      'terragrunt.hcl': 'terraform {\n  source = "tfr:///acme/net/aws?version=1.0.0"\n}\n',
    });
    expect(exitCode, output).toBe(0);
    await larder.stored(2);
    expect(registry.requests.slice(before).filter(({ authorization }) => authorization)).toEqual([]);
  },
);

testWith('curl')('curl finds the token in the file for tfenv', async () => {
  const { output } = await run(
    `${tfenv(connection)}curl -sS --netrc-file $TFENV_NETRC_PATH $TFENV_REMOTE/admin/whoami`,
    {},
  );
  expect(JSON.parse(output)).toMatchObject({ name: 'ci' });
});
