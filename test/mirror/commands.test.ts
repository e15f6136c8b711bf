import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../support/larder.ts';
import { createPerson } from '../support/person.ts';
import { over, startRegistry } from '../support/registry.ts';
import { temporaryDirectory } from '../support/resources.ts';

test('commands work with a server and without one, and their exit codes say how it went', {
  timeout: 120_000,
}, async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry });
  const directory = temporaryDirectory();
  const provider = registry.provider('hashicorp/wanted', { versions: ['1.0.0', '2.0.0'] });
  const source = `${provider}`;
  const configuration = { terraform: { required_providers: { wanted: { source, version: '< 2' } } } };
  writeFileSync(join(directory, 'main.tf.json'), JSON.stringify(configuration));
  writeFileSync(join(directory, 'notes.txt'), 'not for the mirror');

  const missing = await larder.command([
    'gaps',
    directory,
    '--platform',
    'linux_amd64',
    '--token',
    'wrong',
    '--token=secret-of-operators',
  ]);
  expect(missing).toMatchObject({ exitCode: 1, output: expect.stringContaining(`${provider} < 2`) });
  const [advice = ''] = /larder warm .*/.exec(missing.output) ?? [];
  expect(advice).toBe(`larder warm ${directory} --platform linux_amd64`);
  expect(await larder.command(advice.split(' ').slice(1))).toEqual({
    exitCode: 0,
    output: expect.stringContaining('\n1 stored\n'),
  });
  expect(await larder.command(['gaps', directory, '--platform', 'linux_amd64'])).toEqual({
    exitCode: 0,
    output: expect.stringMatching(/^nothing is missing for linux_amd64 with Terraform and OpenTofu\n/),
  });

  const lockFile = join(directory, '.terraform.lock.hcl');
  writeFileSync(lockFile, `provider "${provider}" {\n  version = "1.0.0"\n}\n`);
  for (const [command, answer] of [
    [['lock', lockFile], /has been completed/],
    [['pin', `${provider} < 2`], /< 2/],
    [['ls', provider.toString()], /^registry\S+wanted 1\.0\.0 +0\.0 MB +used \S+ +pinned +linux_amd64$/m],
    [['verify'], /^1 present$/m],
    [['purge', provider.toString()], /wanted 1\.0\.0 +removed/],
    [['gaps', '--help'], /by\s+default\s+warm.platforms/],
    [['status'], /^sealed +no\nstored +0 providers/],
  ] as const) {
    expect(await larder.command([...command])).toEqual({ exitCode: 0, output: expect.stringMatching(answer) });
  }
  expect(readFileSync(lockFile, 'utf8').match(/zh:/g)).toHaveLength(4);

  await larder.stop();
  const alone = ['warm', '--provider', `${provider} ~> 2.0`, '--platform', 'linux_arm64'];
  expect(await larder.command(alone, '')).toEqual({ exitCode: 0, output: expect.stringContaining('\n1 stored\n') });
  const { exitCode, output } = await larder.command([...alone, '--provider', 'hashicorp/none', '--json'], '');
  expect(exitCode).toBe(1);
  expect(JSON.parse(output).items[0]).toMatchObject({ item: `${provider} 2.0.0 linux_arm64`, state: 'present' });
  expect(await larder.command(['seal'])).toMatchObject({ exitCode: 2, output: expect.stringContaining(larder.url) });
  expect(await larder.command(['seal', '--of'])).toMatchObject({ exitCode: 2 });
  rmSync(larder.data, { recursive: true });
  const lost = { exitCode: 2, output: expect.stringContaining(`there is no store in ${larder.data}`) };
  expect(await larder.command(['seal'], '')).toEqual(lost);
  expect(existsSync(larder.data)).toBe(false);
});

test('a login serves its own mirror only, and a change names its server or its store', {
  timeout: 60_000,
}, async () => {
  const larder = await startInProcess({ registry: await startRegistry() });
  const { home, logins, run } = createPerson();
  const ca = ['--ca', join(inject('identity'), 'ca.pem')];
  const needsToken = (url: string) =>
    `larder: ${url} needs a token for this command; set LARDER_TOKEN, or run larder login ${url}\n`;
  expect(await run(['login', larder.url, ...ca], { input: 'wrong\n' })).toMatchObject({ exitCode: 2 });
  expect(existsSync(logins)).toBe(false);
  const login = await run(['login', larder.host, ...ca], { input: `${LARDER_ADMIN_TOKEN}\n` });
  expect(login.stdout).toContain(`signed in to ${larder.url} as admin, with the role admin`);
  expect([statSync(logins).mode & 0o777, statSync(join(logins, '..')).mode & 0o777]).toEqual([0o600, 0o700]);

  expect(await run(['create-token', 'bot'])).toEqual({
    exitCode: 0,
    stdout: expect.stringMatching(/^larder_\S+\n$/),
    stderr: `larder: changed the mirror at ${larder.url}\n`,
  });
  const { stdout, stderr } = await run(['seal', '--off', '--json']);
  expect([JSON.parse(stdout), stderr]).toMatchObject([{ sealed: false, target: { server: larder.url } }, '']);
  const refused = await run(['status'], { env: { LARDER_TOKEN: 'wrong' } });
  expect(refused.stderr).toContain('does not know the token; put another token into LARDER_TOKEN');
  const other = larder.url.replace('localhost', '127.0.0.1');
  expect(await run(['status', '--server', other, ...ca])).toMatchObject({ exitCode: 2, stderr: needsToken(other) });

  // What worked on a store before the login still does.
  const store = join(home, 'data');
  mkdirSync(join(store, 'state'), { recursive: true });
  const local = await run(['seal']);
  expect(local.stderr).toContain(`for your login, add --server ${larder.url}\nlarder: changed the store in ${store}\n`);
  expect(await larder.admin('GET', '/seal')).toMatchObject({ sealed: false });

  expect(await run(['logout'])).toEqual({ exitCode: 0, stdout: `signed out of ${larder.url}\n`, stderr: '' });
  expect(existsSync(logins)).toBe(false);
});

test('a command without a server and a server on the same data do not run the same job', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry });
  const platforms = ['linux_amd64', 'linux_arm64'];
  const provider = registry.provider('hashicorp/alone', { platforms, size: 100_000 });
  registry.on(/alone.*\.zip/, over(3_000));
  const options = platforms.flatMap((platform) => ['--platform', platform]);
  const alone = await larder.command(['warm', '--provider', `${provider}`, ...options], '');
  expect(alone).toEqual({ exitCode: 0, output: expect.stringContaining('\n2 stored\n') });
  expect(registry.count(/alone.*\.zip/)).toBe(2);
  expect(await larder.admin('GET', '/jobs')).toMatchObject([{ state: 'done' }]);
});
