import { hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { IssuedTokens } from '../../../src/policy/identity/issued-tokens.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { startReplica } from '../../support/in-process.ts';
import { startDeadEnd } from '../../support/proxy.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { startReplicasWithSignIn } from '../../support/sign-in.ts';
import { openStore } from '../../support/state.ts';

const { widget, publicUrl, audit, first, second, statusesOf } = await startReplicasWithSignIn(startReplica);
const deadEnd = await startDeadEnd();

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

test.for([
  { redirect_uri: 'https://else.example.test/login' },
  { redirect_uri: 'http://localhost.example.test/login' },
  { redirect_uri: 'http://localhost:1@else.example.test/login' },
  { redirect_uri: `${publicUrl}/` },
  { client_id: 'application' },
  { code_challenge_method: 'plain' },
])('a sign-in with %j does not begin', async (changes) => {
  expect((await first.get(authorize())).status).toBe(303);
  const { status, headers } = await first.get(authorize(changes));
  expect(status).toBe(400);
  expect(headers.location).toBeUndefined();
});

test('a callback without the cookie of its browser is refused, and discovery names the login', async () => {
  expect((await first.get('/login/callback?code=a&state=b')).status).toBe(400);
  const services = (await first.get('/.well-known/terraform.json')).json();
  expect(services['login.v1']).toMatchObject({ client: 'cli', token: `${publicUrl}/login/token` });
});

test('a created token works at once at every replica, expires with its links, and is stored as a hash', async () => {
  const { exitCode, output } = await first.command(['create-token', 'bot', '--address', '*/acme/*']);
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^larder_[\w-]{43}\nlarder: the token expires on .*\n$/);
  const { token } = await first.admin('POST', '/tokens', { name: 'brief', lifetime: '2m' });
  const headers = { authorization: `Bearer ${token}` };
  const { archives } = (await second.get(`/providers/${widget}/1.0.0.json`, { headers })).json();
  const link = archives.linux_amd64.url.replace('../../../..', '');
  expect((await first.get(link)).status).toBe(200);
  const { now } = Date;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 120_000);
  onTestFinished(() => clock.mockRestore());
  expect(await statusesOf(token)).toEqual([401, 401]);
  expect((await first.get(link)).status).toBe(403);
  expect(await statusesOf(output.split('\n')[0])).toEqual([200, 200]);

  const state = join(first.data, 'state');
  const files = readdirSync(state, { withFileTypes: true }).filter((entry) => entry.isFile());
  const written = [...files.map(({ name }) => join(state, name)), audit].map((file) => readFileSync(file, 'utf8'));
  expect([...written, first.output(), second.output()].join()).not.toMatch(/larder_[\w-]{43}|sso~secret/);
  expect(await first.command(['create-token', 'bot', '--address', 'acme/*'])).toMatchObject({ exitCode: 2 });
  expect(await first.command(['revoke-token', 'nobody'])).toMatchObject({ exitCode: 2 });
});

test('a person has at most 20 sign-ins, and ends none of others with the same name', async () => {
  const tokens = new IssuedTokens(openStore(new DiskFiles(temporaryDirectory(), temporaryDirectory())));
  const ids = [];
  for (const person of ['other', ...Array(21).fill('busy')]) {
    const code = await tokens.createCode({ name: 'developer', roles: ['read'], person }, 'proof', 600_000);
    ids.push((await tokens.redeemCode(code, 'proof')).id);
  }
  expect((await tokens.list()).map(({ id }) => id)).toEqual(ids.toSpliced(1, 1).reverse());
});

test('people manage only their own tokens, and only after a sign-in that ends soon', async () => {
  const tokens = new IssuedTokens(openStore(new DiskFiles(temporaryDirectory(), temporaryDirectory())));
  const signIn = async (person: string, kind = {}) => {
    const code = await tokens.createCode({ name: 'developer', roles: ['read'], person, ...kind }, 'proof', 600_000);
    return hash('sha256', (await tokens.redeemCode(code, 'proof')).token);
  };
  const [one, other] = [await signIn('one', { isSession: true }), await signIn('other', { isSession: true })];
  const create = (session: string) => tokens.createOwn(session, 'laptop', undefined, 600_000);
  const { id, token } = await create(one);
  expect(await tokens.listOwn(one)).toMatchObject([{ id, label: 'laptop' }]);
  expect(await tokens.listOwn(other)).toMatchObject([]);
  await expect(tokens.revokeOwn(other, [id])).rejects.toThrow('you have no token with this ID');
  const ofOperator = await tokens.create({ name: 'developer', roles: ['read'] }, 600_000, 'admin');
  for (const sha256 of [hash('sha256', token), hash('sha256', ofOperator.token), await signIn('one'), ''])
    await expect(create(sha256)).rejects.toMatchObject({ code: 'FORBIDDEN' });

  for (let count = 1; count < 20; count += 1) await create(one);
  await expect(create(one)).rejects.toThrow('at most 20 personal tokens');
  await tokens.signOut(hash('sha256', token));
  expect(await tokens.revokeOwn(one, [id])).toMatchObject([{ id }]);
  await tokens.revoke(['developer']);
  expect(await tokens.list()).toEqual([]);
});

test('revoking takes a secret or a name in any case, and names what its owner has created', async () => {
  const { token } = await first.admin('POST', '/tokens', { name: 'Leaver', roles: ['read', 'admin'] });
  const created = await first.command(['create-token', 'script', '--token', token]);
  const { output } = await first.command(['revoke-token', 'leaver']);
  expect(output).toMatch(/Leaver +revoked\n.* script +is still valid, and Leaver may know its secret/);
  expect((await first.command(['revoke-token', created.output.split('\n')[0]])).output).toMatch(/script +revoked/);
  expect(readFileSync(audit, 'utf8')).not.toContain(created.output.split('\n')[0]);
  expect(await first.command(['create-token', 'anonymous'])).toMatchObject({ exitCode: 2 });
});
