/** After the set-up, the real mise lists and installs Terraform and tools through the mirror. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { GitHub, toolSettings } from '../support/github.ts';
import { testWith } from '../support/resources.ts';
import {
  ca,
  createMachine,
  createPath,
  lineOf,
  locate,
  PWSH,
  publicHosts,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  variablesForPwsh,
  WITH_TOKENS,
  writeFiles,
} from './setup/world.ts';

const test = testWith('mise', 'curl', 'pwsh');

const github = new GitHub(upstream);
await upstream.cli('terraform', ['1.13.4', '1.13.5', '1.13.6', '1.14.0', '1.15.0-rc1']);
const larder = await startMirror({
  access: WITH_TOKENS,
  clis: { 'releases.hashicorp.com': { ca, key: join(inject('identity'), 'key.asc') } },
  tools: { ...toolSettings(['terraform-docs', 'acme/deployer']), miseVerifies: false },
});
await larder.admin('PUT', '/blocks', {
  patterns: ['releases.hashicorp.com/hashicorp/terraform 1.13.6'],
  reason: 'bad',
});

const variables = {
  PATH: `${createPath(['mise'])}:/usr/bin:/bin`,
  HTTP_PROXY: publicHosts.proxy,
  CI: 'true', // no check for updates, and no question about trust
};
const HOME = {
  '.netrc': 'machine own.example.test login me password mine\n',
  '.config/mise/config.toml': '[settings.url_replacements]\n"https://a.example.test/" = "https://b.example.test/"\n',
};
const ARRIVES = /MISE_URL_REPLACEMENTS overrides the url_replacements in .*ok: mise's request for versions reached/s;
const machine = createMachine(HOME, variables);

test('the set-up proves that mise arrives with the token, and --check notices when it would not', async () => {
  const result = await machine.run(await lineOf(larder, TOKEN));
  expect(result).toEqual({ exitCode: 0, output: expect.stringMatching(ARRIVES) });
  expect((await machine.runInNewShell('cat "$MISE_NETRC_FILE"')).output).toContain('machine own.example.test');
  const check = (name: string) => machine.runInNewShell(`unset ${name}; sh ~/.larder-setup/setup.sh --check`);
  expect((await check('MISE_URL_REPLACEMENTS')).output).toMatch(/problem: mise may go past .*MISE_URL_REPLACEMENTS/);
  expect((await check('MISE_NETRC_FILE')).output).toMatch(/without a valid token.*\n +mise's request/);
  expect(takeLeaks()).toEqual([]);
});

test('so does setup.ps1', async () => {
  const other = createMachine(HOME, { ...variables, LARDER_TOKEN: TOKEN });
  writeFileSync(join(other.root, 'setup.ps1'), (await larder.get('/setup.ps1')).body);
  const result = await other.run('../setup.ps1 -Job ../job', variablesForPwsh(other), [
    locate('pwsh'),
    ...PWSH.slice(1),
  ]);
  expect(result).toEqual({ exitCode: 0, output: expect.stringMatching(ARRIVES) });
});

test.for([
  ['github:acme/deployer', 'acme/deployer', 'deployer'],
  ['aqua:terraform-docs/terraform-docs', 'terraform-docs', 'terraform-docs'],
])("mise installs the latest %s, and locks it without the mirror's address", async ([name, tool, program]) => {
  for (const version of ['0.19.0', '0.20.0']) await github.tool(tool, version);
  await github.tool(tool, '0.21.0', { prerelease: true });
  writeFiles(machine.project, {
    'mise.toml': `[settings]\nlockfile = true\n[tools]\n"${name}" = "latest"`,
    'mise.lock': '',
  });
  const { exitCode, output } = await machine.runInNewShell(`mise install; mise exec -- ${program}`);
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(new RegExp(`^${program} 0\\.20\\.0$`, 'm'));
  const lock = readFileSync(join(machine.project, 'mise.lock'), 'utf8');
  expect(lock).toContain('https://github.com/');
  expect(lock).not.toContain(larder.host);
  expect(takeLeaks()).toEqual([]);
});

test('mise gets the newest Terraform that is not blocked, also for a prefix and from a sealed mirror', async () => {
  writeFiles(machine.project, { 'mise.toml': '[tools]\nterraform = "1.13"\n', 'mise.lock': '' });
  const latest = await machine.runInNewShell('mise latest terraform@1.13; mise exec terraform@latest -- terraform');
  expect(latest.output).toMatch(/^1\.13\.5$.*^terraform 1\.14\.0$/ms);

  const trust = { SSL_CERT_FILE: join(larder.data, 'tls/ca.pem') };
  expect(await larder.command(['warm', machine.project], larder.url, trust)).toMatchObject({ exitCode: 0 });
  await larder.admin('PUT', '/seal', { sealed: true });
  const { exitCode, output } = await machine.runInNewShell('mise cache clear; mise install; mise exec -- terraform');
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^terraform 1\.13\.5$/m);
  expect(takeLeaks()).toEqual([]);
});
