/** What the web UI offers to copy works when it is pasted, with both CLIs. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { moduleCall } from '../../../src/connect/module-call.ts';
import { declaration, gitConfig, hostBlocks, networkMirror } from '../../../src/connect/snippets.ts';
import { testWith } from '../../support/resources.ts';
import {
  ca,
  createMachine,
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
