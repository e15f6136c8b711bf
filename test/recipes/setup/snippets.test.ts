/** What the web UI offers to copy works when it is pasted, with both CLIs. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { moduleCall } from '../../../src/connect/module-call.ts';
import { declaration, gitConfig, hostBlocks, networkMirror } from '../../../src/connect/snippets.ts';
import { readBlocks } from '../../support/manual.ts';
import { testWith } from '../../support/resources.ts';
import { PLATFORM } from './providers-world.ts';
import {
  ca,
  createMachine,
  lineOf,
  PUBLIC_REGISTRIES,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'curl');

await upstream.cli('tofu', ['1.11.5']);
const clis = { 'get.opentofu.org': { ca, key: join(inject('identity'), 'key.asc') } };
const larder = await startMirror({ access: WITH_TOKENS, clis });
const connection = { ...(await larder.get('/connect.json')).json(), token: TOKEN };
const authority = join(larder.data, 'tls/ca.pem');
const [TERRAFORM, OPENTOFU] = PUBLIC_REGISTRIES;

test.for([
  ['tofu', OPENTOFU, TERRAFORM],
  ['terraform', TERRAFORM, OPENTOFU],
])("%s installs a provider once, with the snippets from the other registry's pages", async ([cli, own, other]) => {
  const home = {
    '.terraformrc': hostBlocks(connection),
    '.gitconfig': gitConfig(connection).replace('/path/to/larder-ca.pem', authority),
  };
  const machine = createMachine(home, { SSL_CERT_FILE: authority });
  writeFiles(machine.project, {
    'provider.tf': declaration(connection, `${other}/acme/demo`, '1.0.0'),
    'module.tf': moduleCall({ source: `${other}/acme/app/aws`, version: '1.0.0' }), // needs acme/demo and git
  });
  const { exitCode, output } = await machine.run(`${cli} fmt -check; ${cli} init`);
  expect(exitCode, output).toBe(0);
  const lock = readFileSync(join(machine.project, '.terraform.lock.hcl'), 'utf8');
  expect(lock.match(/(?<=^provider ").*(?=")/gm)).toEqual([`${own}/acme/demo`]);
  expect(takeLeaks()).toEqual([]);
});

test.for(['tofu', 'terraform'])('%s installs a provider with the block for providers only', async (cli) => {
  const machine = createMachine({ '.terraformrc': networkMirror(connection) }, { SSL_CERT_FILE: authority });
  writeFiles(machine.project, { 'main.tf': declaration(connection, `${TERRAFORM}/acme/demo`, '1.0.0') });
  const { exitCode, output } = await machine.run(`${cli} init`);
  expect(exitCode, output).toBe(0);
  expect(takeLeaks()).toEqual([]);
});

const open = await startMirror();
const TRUSTING = { SSL_CERT_FILE: join(open.data, 'tls/ca.pem') };

test.for(['tofu', 'terraform'])(
  '%s installs a local provider beside a mirrored one, as the manual says',
  async (cli) => {
    const plugin = `.terraform.d/plugins/terraform.local/acme/own/1.0.0/${PLATFORM}/terraform-provider-own_v1.0.0`;
    const machine = createMachine({ [plugin]: '' }, TRUSTING);
    const [shown] = readBlocks('docs/clients.md', 'Providers that you keep elsewhere');
    const block = shown.text.replace('/home/YOU', () => machine.home).replace('https://larder.corp.example', open.url);
    writeFiles(machine.project, {
      'main.tf': declaration(connection, 'terraform.local/acme/own', '1.0.0'),
      'call.tf': 'module "public" { source = "./public" }\n',
      'public/main.tf': declaration(connection, `${TERRAFORM}/acme/demo`, '1.0.0'),
    });
    const initWith = (configuration: string, setUp = '') => {
      writeFiles(machine.home, { '.terraformrc': configuration });
      return machine.run(`${setUp}\nrm -rf .terraform .terraform.lock.hcl; ${cli} init`);
    };
    const installed = { exitCode: 0, output: expect.stringContaining('Installed terraform.local/acme/own v1.0.0') };
    expect(await initWith(block)).toEqual(installed);
    const besideHostBlocks = block.replace(/ {2}network_mirror \{[^}]*\}\n/, '').replace(/, "registry\.[^"]*"/g, '');
    expect(await initWith(besideHostBlocks, await lineOf(open))).toEqual(installed);
    expect(await initWith('')).toEqual(installed);
    expect(takeLeaks()).toEqual([]);
  },
);

testWith('tofu', 'terragrunt').for(['0', '1'])(
  'with TG_PROVIDER_CACHE=%s, a unit gets the same lock file whether or not the mirror lists h1:',
  async (TG_PROVIDER_CACHE) => {
    const home = { '.terraformrc': networkMirror({ ...connection, url: open.url, needsToken: false }) };
    const lockFor = async (variables = {}) => {
      const machine = createMachine(home, { TG_TF_PATH: 'tofu', TG_PROVIDER_CACHE, ...variables });
      writeFiles(machine.project, {
        'main.tf': declaration(connection, `${OPENTOFU}/acme/demo`, '1.0.0'),
        'terragrunt.hcl': '',
      });
      // Terragrunt's provider cache also reads the registry's own discovery document.
      const trust = `awk 1 ${ca} ${TRUSTING.SSL_CERT_FILE} >../both.pem; export SSL_CERT_FILE=$PWD/../both.pem`;
      const { exitCode, output } = await machine.run(`${trust}; terragrunt init`);
      expect(exitCode, output).toBe(0);
      return readFileSync(join(machine.project, '.terraform.lock.hcl'), 'utf8');
    };
    const lock = await lockFor();
    expect(lock).toContain('"h1:');
    expect(await lockFor({ OPENTOFU_USER_AGENT: 'another client' })).toBe(lock);
    takeLeaks();
  },
);

test('a provider of another registry keeps its hostname', () => {
  const address = 'registry.example.test/acme/demo';
  expect(declaration(connection, address, '1.0.0')).toContain(`source  = "${address}"`);
});

test("the command on a CLI's page downloads it", async () => {
  const machine = createMachine({}, { SSL_CERT_FILE: authority, TOKEN });
  const { exitCode, output } = await machine.run(declaration(connection, 'get.opentofu.org/opentofu/tofu', '1.11.5'));
  expect(exitCode, output).toBe(0);
  expect(existsSync(join(machine.project, 'tofu_1.11.5_linux_amd64.zip'))).toBe(true);
});
