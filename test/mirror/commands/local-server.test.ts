/** Commands beside a server that was started as in the README. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { atTerminal } from '../../support/terminal.ts';

const registry = await startRegistry();
const config = { tls: { mode: 'selfsigned', cert: undefined, key: undefined } };
const larder = await startInProcess({ registry, config, env: { LARDER_ADMIN_TOKEN: undefined } });
const run = async (line: string, LARDER_DATA = larder.data): Promise<string> =>
  (await runCommand(line.split(' '), { LARDER_DATA, HOME: temporaryDirectory() })).output;

test('a command asks the server that runs on its store', async () => {
  const output = await run('status');
  expect(output).toMatch(new RegExp(`^larder: working on the mirror at ${larder.url}\n`));
  expect(output).toMatch(/^registry\.opentofu\.org +not asked since the start/m);
});

test('a command on a copy of the store leaves that server alone', async () => {
  const copy = temporaryDirectory();
  for (const name of ['server.json', 'tls', 'state/admin-token', 'state/format.json'])
    cpSync(join(larder.data, name), join(copy, name), { recursive: true });
  expect(await run('seal', copy)).toContain(`larder: changed the store in ${copy}`);
  expect(await run('seal --status')).toContain('not sealed');
});

test('a change takes one line on a terminal, and keeps its standard output for scripts', async () => {
  const sealed = 'sealed: the mirror serves only from its cache';
  expect(await run('seal')).toBe(`${sealed}\nlarder: changed the mirror at ${larder.url}\n`);
  atTerminal();
  expect(await run('seal')).toBe(`${sealed} (the mirror at ${larder.url})\n`);
  expect(await run('unseal')).toMatch(new RegExp(`^unsealed: .* \\(the mirror at ${larder.url}\\)\n$`));
});

test('block does not speak of missing downloads on a mirror without replicas', async () => {
  const output = await run('block */acme/widget --dry-run');
  expect(output).toContain('counted since');
  expect(output).not.toMatch(/replica|missing/);
});

test('errors about a registry that is down lead to larder doctor', async () => {
  const provider = registry.provider('acme/down');
  registry.on('/acme/down/', status(500));
  const response = await larder.open(`/providers/${provider}/index.json`);
  expect(response.statusMessage).toMatch(/answered 500.*larder doctor$/);
  expect(JSON.parse(`${Buffer.concat(await response.toArray())}`).hint).toContain('larder doctor');
  expect(await run(`warm --provider ${provider}`)).toMatch(/^note: .*run larder doctor$/m);
});

test('a command works directly on the store once the server has stopped', async () => {
  await larder.stop();
  expect(await run('status')).toMatch(new RegExp(`^larder: working on the store in ${larder.data}\n`));
});
