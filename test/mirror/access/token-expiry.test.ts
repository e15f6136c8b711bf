import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { IssuedTokens } from '../../../src/policy/identity/issued-tokens.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

const DAY_MS = 86_400_000;
const registry = await startRegistry();
const index = `/providers/${registry.provider('acme/widget')}/index.json`;
const first = await startReplica({ registry });
/** It writes its counts only when it stops, or when it reads them. */
const second = await startInProcess({ registry, config: { data: first.data }, timing: { countsMs: DAY_MS } });
const usesFile = join(first.data, 'state/counts-v1/token-uses.json');

const create = (name, lifetime = '90d') => first.admin('POST', '/tokens', { name, lifetime });
const get = (larder, path, token) => larder.get(path, { headers: { authorization: `Bearer ${token}` } });
const findListed = async (larder, id) => (await larder.admin('GET', '/tokens')).tokens.find((each) => each.id === id);
const toMinute = (iso) => `${iso.slice(0, 10)} ${iso.slice(11, 16)} UTC`;
const lineOf = async (id) => (await first.command(['tokens'])).output.split('\n').find((line) => line.startsWith(id));

test('create-token says when the token expires', async () => {
  const { output } = await first.command(['create-token', 'nightly']);
  const [{ expiresAt }] = (await first.admin('GET', '/tokens')).tokens;
  expect((Date.parse(expiresAt) - Date.now()) / DAY_MS).toBeCloseTo(90, 1);
  expect(output).toContain(`larder: the token expires on ${toMinute(expiresAt)}\n`);
});

test('a script gets the columns of 0.4 from tokens, without headings', async () => {
  const { id, expiresAt } = await create('script');
  const cells = (await lineOf(id)).split(/ {2,}/);
  expect(cells.slice(4, 6)).toEqual([`expires ${expiresAt.slice(0, 10)}`, '*']);
  expect((await first.command(['tokens'])).output).not.toContain('ROLES');
});

test('the last use reaches other replicas and survives a restart, without a write for each request', async () => {
  const { id, token } = await create('renovate');
  const tokensFile = readFileSync(join(first.data, 'state/tokens.json'), 'utf8');
  expect(await lineOf(id)).toContain('  last use: not yet');

  for (let count = 0; count < 3; count++) await get(second, index, token);
  const before = Date.now();
  expect((await get(second, index, token)).status).toBe(200); // from the cache of rendered answers
  expect(statSync(usesFile, { throwIfNoEntry: false })).toBeUndefined();

  await second.restart();
  const { lastUsedAt } = await findListed(first, id);
  expect(Date.parse(lastUsedAt)).toBeGreaterThanOrEqual(before);
  expect(await findListed(second, id)).toMatchObject({ lastUsedAt });
  expect(await lineOf(id)).toContain(toMinute(lastUsedAt));
  // Replicas of 0.4 refuse this file if it has a new field.
  expect(readFileSync(join(first.data, 'state/tokens.json'), 'utf8')).toBe(tokensFile);
});

test('a token is not called unused when its uses are lost or cannot be read', async () => {
  const { id } = await create('quarterly');
  rmSync(usesFile, { force: true });
  await first.restart();
  expect(await lineOf(id)).toMatch(/ {2}last use: not since \d{4}-/);
  mkdirSync(usesFile, { recursive: true });
  expect(await lineOf(id)).toContain('  last use: not known');
  rmSync(usesFile, { recursive: true });
});

test('status and a metric warn two weeks ahead, but only about tokens that an operator has created', async () => {
  const issued = new IssuedTokens(openStore(new DiskFiles(first.data, temporaryDirectory())));
  const code = await issued.createCode(
    { name: 'ada', roles: ['read'], person: 'ada', isSession: true },
    'proof',
    DAY_MS,
  );
  const session = await issued.redeemCode(code, 'proof');
  await issued.createOwn(hash('sha256', session.token), 'laptop', undefined, DAY_MS);
  await create('later', '15d');
  const { id, expiresAt } = await create('webhook', '13d');
  const readMetric = async (larder) => /^larder_tokens_expiring (.*)/m.exec((await larder.get('/metrics')).body)[1];

  expect((await first.admin('GET', '/status')).warnings).toEqual([
    `the token webhook expires on ${toMinute(expiresAt)}: replace it with one from larder create-token, and then run larder revoke-token ${id}`,
  ]);
  expect((await first.command(['status'], '')).output).toMatch(/^warning +the token webhook expires on/m);
  expect(await lineOf(id)).toContain(`${expiresAt.slice(0, 10)} (soon)`);
  await expect.poll(() => readMetric(second)).toBe('1');

  await first.command(['revoke-token', id]);
  expect((await first.admin('GET', '/status')).warnings).toEqual([]);
  expect(await readMetric(first)).toBe('0');
});

test('an expired token and a mistyped token get different errors', async () => {
  const { token, expiresAt } = await create('brief', '1ms');
  const errorsOf = async (secret) => (await get(first, '/admin/whoami', secret)).json().errors;
  await expect.poll(() => errorsOf(token)).toEqual([`the token has expired, on ${toMinute(expiresAt)}`]);
  expect(await errorsOf(`${token}x`)).toEqual([
    'this mirror does not know the token: it is mistyped or has been revoked',
  ]);
  expect((await first.admin('GET', '/status')).warnings).toEqual([]);
});
