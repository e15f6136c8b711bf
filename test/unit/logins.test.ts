import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { canonicalServer, findLogin, loginsFile, removeLogin, saveLogin } from '../../src/cli/client/logins.ts';

const ONE = { server: 'https://one.example.test/mirror', token: 'of-one' };
const TWO = { server: 'https://two.example.test', token: 'of-two' };

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'larder-test-'));
  vi.stubEnv('XDG_CONFIG_HOME', directory);
  return () => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  };
});

test('a token is found for its own scheme, host, port and path only', async () => {
  await saveLogin(ONE);
  expect(await findLogin('https://ONE.example.test:443/mirror/')).toEqual(ONE);
  for (const other of [
    'http://one.example.test/mirror',
    'https://one.example.test:8443/mirror',
    'https://one.example.test',
    'https://one.example.test/mirror/other',
    'https://one.example.test@two.example.test/mirror',
  ])
    expect(await findLogin(other), other).toBeUndefined();
});

test('the latest login is the default, and replaces an earlier one for its server', async () => {
  for (const login of [ONE, TWO, { ...ONE, token: 'newer' }]) await saveLogin(login);
  expect(await findLogin()).toMatchObject({ token: 'newer' });
  await removeLogin(ONE);
  expect([await findLogin(), await findLogin(ONE.server)]).toEqual([TWO, undefined]);
});

test('a damaged file is named without its content, and is not replaced', async () => {
  await saveLogin(ONE);
  writeFileSync(loginsFile(), '{"logins": [{"token": "secret"');
  const damaged = { message: `${loginsFile()} is damaged` };
  await expect(saveLogin(TWO)).rejects.toMatchObject(damaged);
  await expect(findLogin()).rejects.toMatchObject(damaged);
});

test('the address of a mirror shows no password, and neither does its error', () => {
  expect(canonicalServer('https://me:secret@one.example.test/?a#b')).toBe('https://one.example.test');
  expect(() => canonicalServer('larder_secret')).toThrow(/^the address of the mirror is not a URL$/);
});
