/** The mistakes of somebody who has read only the help. */

import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { writeFiles } from '../../support/freeze.ts';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atTerminal } from '../../support/terminal.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });
const refused = (text: string) => ({ exitCode: 2, output: expect.stringContaining(text) });

function enter(files: Record<string, string> = {}): string {
  const [before, directory] = [process.cwd(), writeFiles(files)];
  process.chdir(directory);
  onTestFinished(() => process.chdir(before));
  return directory;
}

test.for([
  ['warm . --detach', '--detach needs a running mirror'],
  ['warm missing', 'missing'],
  ['warm . --platform linux', 'linux_amd64'],
  ['import missing', 'missing'],
  ['import .', 'holds no providers'],
])('larder %s is refused, and creates no store', async ([line, refusal]) => {
  const directory = enter();
  expect(await runCommand(line.split(' '), { HOME: directory })).toEqual(refused(refusal));
  expect(readdirSync(directory)).toEqual([]);
});

test('login says where a token comes from and that ./data goes first, and seal then speaks of the store', async () => {
  const HOME = enter();
  mkdirSync(join(HOME, 'data/state'), { recursive: true });
  const shown = atTerminal(`${LARDER_ADMIN_TOKEN}\n`);
  const { output } = await larder.command(['login', larder.url], larder.url, {
    HOME,
    LARDER_SERVER: undefined,
    LARDER_CONFIG: undefined,
    LARDER_DATA: undefined,
  });
  expect(output + shown()).toContain('larder create-token');
  expect(output).toContain(`data, unless you add --server ${larder.url}`);
  expect((await runCommand(['seal'], { HOME })).output).toMatch(/for your login, add --server.*^sealed: the store /ms);
});

test('a version that is blocked, or not cached in a sealed mirror, is not said not to exist', async () => {
  const provider = registry.provider('acme/frozen', { versions: ['1.0.0', '2.0.0', '3.0.0'], size: 100 });
  const run = async (name: string, version: string) =>
    (await larder.command([name, '--provider', `${provider} ${version}`])).output;
  await run('warm', '1.0.0');
  await larder.command(['block', `${provider} 3.0.0`, '--reason', 'loses data']);
  expect(await run('warm', '3.0.0')).toContain('loses data');
  const absence = `there is no cached version of ${provider} that satisfies 2.0.0`;
  expect(await run('gaps', '2.0.0')).toContain(`${absence}\n`);
  await larder.command(['seal']);
  onTestFinished(() => larder.admin('PUT', '/seal', { sealed: false }));
  expect(await run('warm', '2.0.0')).toContain(`${absence}; the mirror is sealed`);
});

test('serve names a larder.yaml that it does not read', async () => {
  enter({ 'larder.yaml': 'cooldown: 7d' });
  expect((await runCommand(['serve', '--check'])).output).toContain('add --config larder.yaml');
  expect((await runCommand(['serve', '--check', '-c', 'larder.yaml'])).output).not.toContain('is not read');
});

test.for([
  ['block --reason bad', 2],
  ['unblock', 2],
  ['allow', 2],
  ['usage', 0],
  ['unpin', 1],
] as const)('larder %s begins with the missing quotes around a version', async ([line, exitCode]) => {
  expect(await larder.command([...line.split(' '), 'hashicorp/aws', '5.1.0'])).toEqual({
    exitCode,
    output: expect.stringMatching(/^larder: .*put them in quotes: 'hashicorp\/aws 5\.1\.0'/),
  });
});

test('purge refuses a version range outside the quotes, instead of removing all versions', async () => {
  expect(await larder.command(['purge', 'hashicorp/aws', '5.1'])).toEqual({
    exitCode: 2,
    output: expect.stringContaining("put them in quotes: 'hashicorp/aws 5.1'"),
  });
});

test.for([
  ['check', 'serve --check'],
  ['config check', 'serve --check'],
  ['connect', '/setup.sh | sh'],
  ['setup', '/setup.sh | sh'],
  ['who', 'larder usage'],
  ['token create ci', 'create-token NAME'],
  ['jobs wait 123', 'jobs ID --wait'],
  ['warm --background', '--detach'],
  ['stauts', 'Did you mean status?'],
])('the guess larder %s leads to %s', async ([line, hint]) => {
  const result = await runCommand(line.split(' '));
  expect(result).toEqual(refused(hint));
  expect(result.output.trim().split('\n')).toHaveLength(2);
});

test('the help has the line that connects a machine', async () => {
  expect((await runCommand(['--help'])).output).toContain('curl -fsS URL/setup.sh | sh');
});

test.for([
  ['jobs', 'warm'],
  ['seal', 'admin'],
])('larder %s says how to create a token with the role %s', async ([name, role]) => {
  const { token } = await larder.admin('POST', '/tokens', { name: `ci-${role}`, roles: ['read'] });
  const result = await larder.command([name], larder.url, { LARDER_TOKEN: token });
  expect(result).toEqual(refused(`larder create-token NAME --${role}; then put another token`));
});
