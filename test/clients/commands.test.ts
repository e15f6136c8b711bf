import { existsSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../support/larder.ts';
import { createPerson } from '../support/person.ts';
import { startRegistry } from '../support/registry.ts';

test('a login serves its own mirror only, and a change names its server or its store', {
  timeout: 60_000,
}, async () => {
  const larder = await startInProcess({ registry: await startRegistry() });
  const { home, logins, run } = createPerson();
  const ca = ['--ca', join(inject('identity'), 'ca.pem')];
  const needsToken = (url: string) =>
    `larder: working on the mirror at ${url}\nlarder: ${url} needs a token for this command; set LARDER_TOKEN, or run larder login ${url}\n`;
  expect(await run(['login', larder.url, ...ca], { input: 'wrong\n' })).toMatchObject({ exitCode: 2 });
  expect(existsSync(logins)).toBe(false);
  const login = await run(['login', larder.host, ...ca], { input: `${LARDER_ADMIN_TOKEN}\n` });
  expect(login.stdout).toContain(`signed in to ${larder.url} as admin, with the role admin`);
  expect(statSync(logins).mode & 0o777).toBe(0o600);
  expect(statSync(join(logins, '..')).mode & 0o777).toBe(0o700);

  expect(await run(['create-token', 'bot'])).toEqual({
    exitCode: 0,
    stdout: expect.stringMatching(/^larder_\S+\n$/),
    stderr: expect.stringMatching(
      `^larder: the token expires on .* UTC\nlarder: changed the mirror at ${larder.url}\n$`,
    ),
  });
  const { stdout, stderr } = await run(['seal', '--off', '--json']);
  expect(JSON.parse(stdout)).toMatchObject({ sealed: false, target: { server: larder.url } });
  expect(stderr).toBe('');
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
