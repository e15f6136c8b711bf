import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { openPage, signInAs } from '../support/browser.ts';
import { LARDER_ADMIN_TOKEN, startLarder } from '../support/larder.ts';
import { startNginx } from '../support/nginx.ts';
import { createPerson } from '../support/person.ts';
import { startDeadEnd } from '../support/proxy.ts';
import { freePort, testWith } from '../support/resources.ts';
import { startReplicasWithSignIn } from '../support/sign-in.ts';

const test = testWith('chromium');

const { publicUrl, audit, first, second, statusesOf } = await startReplicasWithSignIn(startLarder);
const deadEnd = await startDeadEnd();

test('an operator signs in once for all tabs, creates a token, revokes it and signs out', async () => {
  const page = await openPage(`${publicUrl}/#/tokens`);
  await page.getByRole('button', { name: 'company account' }).click();
  await signInAs(page, 'ops');
  await page.getByLabel('Name').fill('renovate');
  expect(page.url()).toBe(`${publicUrl}/#/tokens`);
  await page.getByLabel('Addresses').fill('registry.terraform.io/acme/*');
  await page.getByRole('button', { name: 'Create' }).click();
  const token = await page.locator('.snippet pre').textContent();
  expect(await statusesOf(token)).toEqual([200, 200]);
  expect(await statusesOf(token, '/providers/registry.terraform.io/other/widget/index.json')).toEqual([403, 403]);

  page.on('dialog', (dialog) => dialog.accept());
  await page.getByRole('button', { name: 'Revoke renovate' }).click();
  await expect.poll(() => statusesOf(token)).toEqual([401, 401]);

  const tab = await page.context().newPage();
  await tab.goto(`${publicUrl}/#/seal`);
  await tab.getByText('Not sealed').waitFor();
  const cookies = await page.context().cookies(`${publicUrl}/admin/whoami`);
  const session = cookies.find(({ name }) => name.startsWith('larder-session-'));
  expect(session).toMatchObject({ path: '/admin', httpOnly: true, secure: true, sameSite: 'Strict' });
  const cookie = `${session?.name}=${session?.value}`;
  const withKey = { cookie, 'larder-session': await page.evaluate<string>("localStorage['larder-session /']") };
  const atOtherReplica = await second.get('/admin/status', { headers: withKey });
  expect(atOtherReplica.status).toBe(200);
  expect(atOtherReplica.headers['cache-control']).toBe('no-store');
  // The cookie is all that a form on another site could send.
  expect((await first.get('/admin/links/rotate', { method: 'POST', headers: { cookie } })).status).toBe(401);
  const renewal = { method: 'POST', headers: { ...withKey, authorization: 'Bearer any' } };
  expect((await first.get('/admin/session', renewal)).status).toBe(401);

  await tab.getByRole('button', { name: 'Sign out' }).click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  await expect.poll(() => page.context().cookies(`${publicUrl}/admin/whoami`)).not.toContainEqual(session);
  await expect.poll(async () => (await second.get('/admin/status', { headers: withKey })).status).toBe(401);
});

test('a person signs in from "Connect", creates a token within their addresses, and revokes it', async () => {
  const page = await openPage(`${publicUrl}/#/connect`);
  const requested: string[] = [];
  page.on('request', (request) => requested.push(request.url()));
  await page.getByRole('link', { name: 'Sign in to get a token' }).click();
  await page.getByRole('button', { name: 'company account' }).click();
  await signInAs(page, 'dev');
  await page.getByLabel('Used for').fill('laptop');
  await page.getByRole('button', { name: 'Create a token' }).click();
  const token = `${await page.locator('.secret pre').textContent()}`;
  expect(await page.locator('.snippet', { hasText: 'setup.sh' }).first().textContent()).toContain(token);
  expect(await statusesOf(token)).toEqual([200, 200]);
  expect(await statusesOf(token, '/providers/registry.terraform.io/other/widget/index.json')).toEqual([403, 403]);

  page.once('dialog', (dialog) => dialog.accept());
  await page.getByRole('button', { name: 'Revoke laptop' }).click();
  await expect.poll(() => statusesOf(token)).toEqual([401, 401]);
  expect(await page.getByText(token).count()).toBe(0);
  const logged = readFileSync(audit, 'utf8');
  expect(logged).toMatch(/"changed","client":"dev@example.test".*"label":"laptop"/);
  expect([logged, first.output(), ...requested].join()).not.toContain(token);
});

testWith('chromium', 'nginx')('a sign-in lasts below a path, while the replicas answer in turn', async () => {
  const [port, identity] = [await freePort(), inject('identity')];
  const replicas = [first, second].map(({ host }) => `server ${host.replace('localhost', '127.0.0.1')};`);
  await startNginx(
    port,
    `upstream replicas { ${replicas.join(' ')} }
      server { listen 127.0.0.1:${port} ssl; ssl_certificate ${identity}/server.pem; ssl_certificate_key ${identity}/server.key;
        location /tools/larder/ { proxy_pass https://replicas/; proxy_buffering off; } }`,
  );
  const url = `https://localhost:${port}/tools/larder`;
  const page = await openPage(`${url}/#/seal`);
  await page.getByLabel('Token').fill(LARDER_ADMIN_TOKEN);
  await page.keyboard.press('Enter');
  await page.getByText('Not sealed').waitFor();
  const tab = await page.context().newPage();
  await tab.goto(`${url}/#/blocks`);
  await tab.getByText('Nothing is blocked').waitFor();
  expect(await page.context().cookies()).toMatchObject([{ path: '/tools/larder/admin' }]);
  await tab.getByRole('button', { name: 'Sign out' }).click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  await expect.poll(() => page.context().cookies()).toEqual([]);
});

test('larder login signs commands in through the browser, and logout revokes their token', async () => {
  const { begin, run, logins } = createPerson();
  const { written, ended, stdin } = begin(['login', publicUrl, '--ca', join(inject('identity'), 'ca.pem')]);
  const [url = ''] = await vi.waitUntil(() => /https:\S+\/login\/authorize\S+/.exec(written.stderr), 10_000);
  stdin.write('http://127.0.0.1/login?code=of-another-attempt&state=other\n');
  await signInAs(await openPage(url, {}, { isOwn: false }), 'ops');
  const login = await ended;
  expect(login.stdout).toContain(`signed in to ${publicUrl} as ops@example.test, with the role admin until`);
  expect(login.stderr).toContain('That is not the address');
  const [{ token }] = JSON.parse(readFileSync(logins, 'utf8')).logins;
  expect(login.stdout + login.stderr).not.toContain(token);
  expect(await run(['seal', '--status'])).toEqual({
    exitCode: 1,
    stdout: 'not sealed\n',
    stderr: expect.stringMatching(/^larder: working on the mirror at \S+\n$/),
  });

  const createOwn = async (secret: string, request = {}) => {
    const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' };
    const body = JSON.stringify({ label: 'script', ...request });
    return (await second.get('/admin/own-tokens', { method: 'POST', headers, body })).json();
  };
  const own = await createOwn(token);
  expect(own).toMatchObject({ name: 'ops@example.test', roles: ['read'] });
  expect(await createOwn(own.token)).toMatchObject({ code: 'FORBIDDEN' });
  expect(await createOwn(token, { roles: ['admin'] })).toMatchObject({ code: 'INVALID_REQUEST' });
  expect((await createOwn(token, { lifetime: '31d' })).errors[0]).toContain('at most 30d');

  expect(await run(['logout'])).toMatchObject({ exitCode: 0 });
  await expect.poll(() => statusesOf(token)).toEqual([401, 401]);
});

const VERIFIER = 'v'.repeat(43);
const authorize = (changes = {}) =>
  `/login/authorize?${new URLSearchParams({
    client_id: 'cli',
    response_type: 'code',
    redirect_uri: `${deadEnd}/login`,
    state: 'own state',
    code_challenge: hash('sha256', VERIFIER, 'base64url'),
    code_challenge_method: 'S256',
    ...changes,
  })}`;

test('a code needs its verifier and is good once, and a person without a rule gets none', async () => {
  const page = await openPage(publicUrl + authorize(), {}, { isOwn: false });
  await signInAs(page, 'guest');
  await page.getByText('no rule admits guest@example.test').waitFor();

  await page.context().clearCookies();
  await page.goto(publicUrl + authorize());
  const sent = page.waitForRequest(`${deadEnd}/login?*`);
  await signInAs(page, 'dev');
  const { code, state } = Object.fromEntries(new URL((await sent).url()).searchParams);
  expect(state).toBe('own state');
  expect(await statusesOf(code)).toEqual([401, 401]);
  const exchange = async (larder, changes = {}) => {
    const form = { grant_type: 'authorization_code', code, code_verifier: VERIFIER, redirect_uri: `${deadEnd}/login` };
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const body = `${new URLSearchParams({ ...form, ...changes })}`;
    const { error, token_type: type } = (await larder.get('/login/token', { method: 'POST', headers, body })).json();
    return error ?? type;
  };
  expect(await exchange(first, { code_verifier: 'w'.repeat(43) })).toBe('invalid_grant');
  expect(await exchange(first, { redirect_uri: 'http://localhost:1/login' })).toBe('invalid_grant');
  expect((await Promise.all([exchange(first), exchange(second)])).sort()).toEqual(['bearer', 'invalid_grant']);
  expect(await exchange(first)).toBe('invalid_grant');
});
