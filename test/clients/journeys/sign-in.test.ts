import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { hostBlocks } from '../../../src/connect/snippets.ts';
import { openPage, signInAs } from '../../support/browser.ts';
import { startReplica } from '../../support/in-process.ts';
import { startDeadEnd } from '../../support/proxy.ts';
import { atEnd, start, temporaryDirectory, testWith } from '../../support/resources.ts';
import { startReplicasWithSignIn } from '../../support/sign-in.ts';

const test = testWith('chromium', 'tofu', 'terraform');

const { widget, audit, first, second, statusesOf } = await startReplicasWithSignIn(startReplica);
const deadEnd = await startDeadEnd();

test.for([
  ['tofu', 'dev'],
  ['terraform', 'ops'],
])('%s login, then init; a revoked token is refused by both replicas', async ([cli, name]) => {
  const home = temporaryDirectory();
  mkdirSync(join(home, '.terraform.d'));
  writeFileSync(join(home, `.${cli}rc`), hostBlocks((await first.get('/connect.json')).json()));
  const required_providers = { widget: { source: `${widget}` } };
  writeFileSync(join(home, 'main.tf.json'), JSON.stringify({ terraform: { required_providers } }));
  const ca = join(inject('identity'), 'ca.pem');
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    SSL_CERT_FILE: ca,
    HTTPS_PROXY: deadEnd,
    CHECKPOINT_DISABLE: '1',
  };
  const init = () => start(cli, ['init', '-no-color'], { cwd: home, env });
  expect(await init().exited).toBe(1);

  const login = spawn(cli, ['login', 'registry.terraform.io'], { cwd: home, env: { ...env, BROWSER: 'true' } });
  atEnd(() => login.kill('SIGKILL'));
  const exited = once(login, 'close');
  let output = '';
  for (const stream of [login.stdout, login.stderr]) stream.on('data', (text) => (output += text));
  login.stdin.write('yes\n');
  const [url] = await vi.waitFor(() => /https:\S+\/login\/authorize\S+/.exec(output) ?? expect.fail(output), 10_000);
  await signInAs(await openPage(url, {}, { isOwn: false }), name);
  expect(await exited, output).toEqual([0, null]);
  const installed = init();
  expect(await installed.exited, installed.output()).toBe(0);

  const saved = JSON.parse(readFileSync(join(home, '.terraform.d/credentials.tfrc.json'), 'utf8'));
  const { token } = saved.credentials['registry.terraform.io'];
  expect(await statusesOf(token)).toEqual([200, 200]);
  expect(await statusesOf(token, '/admin/status')).toEqual([403, 403]);
  expect((await first.command(['tokens'])).output).toMatch(
    new RegExp(`${name}@example.test +read +signed in +expires \\d{4}-`),
  );
  expect(await second.command(['revoke-token', `${name}@example.test`])).toMatchObject({ exitCode: 0 });
  await expect.poll(() => statusesOf(token)).toEqual([401, 401]);
  expect(readFileSync(audit, 'utf8')).toContain(`"event":"signed in","client":"${name}@example.test"`);
});
