import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { LarderError } from '../../src/common/errors.ts';
import { GitHubCredential } from '../../src/upstream/credentials/github-credential.ts';
import { environmentOf } from '../../src/upstream/git/connection.ts';
import { readFailure } from '../../src/upstream/git/failures.ts';
import { readTrace } from '../../src/upstream/git/trace.ts';
import { Network } from '../../src/upstream/network/network.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { useFakeClock } from './clock.ts';

useFakeClock();

function load(text: string) {
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, text);
  return loadConfig(file, {});
}

test.for([
  ['github: { token: t, app: { id: 1, key: k } }', 'set one of token, tokenFile and app'],
  ['github: { app: { id: 1 } }', 'set one of key and keyFile'],
  ['git: { github.com: { private: true } }', 'it needs github.token or github.app'],
  ['{ github: { token: t }, git: { gitlab.com: { private: true } } }', 'it is only for github.com'],
  ['{ github: { token: t }, git: { github.com: { private: true, url: "https://a.test" } } }', 'without a url'],
  ['{ github: { token: t }, git: { github.com: { private: true, token: u } } }', 'set one of private, token'],
])('%s is refused', ([text, message]) => {
  expect(() => load(text)).toThrow(message);
});

test('git gets the HTTP version of its host', () => {
  const host = load('git: { github.com: { httpVersion: HTTP/1.1 } }').git['github.com'];
  const env = environmentOf(new Network({}), { target: new URL('https://github.com/a/b'), host }, 'ca.pem', 60_000);
  const [name = ''] = Object.entries(env).find(([, value]) => value === 'http.version') ?? [];
  expect(env[name.replace('KEY', 'VALUE')]).toBe('HTTP/1.1');
});

test("git's trace gives the answers of the host, and no credentials reach the messages", () => {
  const lines = [
    '=> Send header: CONNECT github.com:443 HTTP/1.1',
    '<= Recv header: HTTP/1.1 200 Connection established',
    '== Info: h2h3 [authorization: Basic c2VjcmV0]',
    '=> Send header: GET /a/b/info/refs?service=git-upload-pack HTTP/2',
    '<= Recv header: HTTP/2 429',
    '<= Recv header: Retry-After: 60',
  ].map((line) => `12:00:00.000001 http.c:725              ${line}\n`);
  expect(readTrace(`${lines.join('')}remote: half a line${lines[2]}fatal: error: 429`)).toEqual({
    messages: 'fatal: error: 429',
    answers: [{ method: 'GET', statusCode: 429, headers: { 'retry-after': '60' } }],
  });
});

test.for([
  ['ssh: connect to host a.test port 22: Connection refused', { isHostDown: true, needsFullFetch: false }],
  ["fatal: unable to access 'https://a.test/': The requested URL returned error: 500", { isHostDown: false }],
  ['fatal: dumb http transport does not support shallow capabilities', { needsFullFetch: true }],
] as const)('%s becomes fields', ([messages, fields]) => {
  expect(readFailure(messages, undefined, 'a.test', 'HEAD')).toMatchObject(fields);
});

const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs1', format: 'pem' });

function createApp(installations: number[], app = { id: '1', key }) {
  const call = async () => ({ headers: {}, text: JSON.stringify(installations.map((id) => ({ id }))) });
  const post = vi.fn(async () => {
    const expires_at = new Date(Date.now() + 3_600_000).toISOString();
    return { headers: {}, text: JSON.stringify({ token: `token-${post.mock.calls.length}`, expires_at }) };
  });
  return { post, credential: new GitHubCredential({ call, post }, { app }) };
}

const passMinutes = (minutes: number) => vi.setSystemTime(Date.now() + minutes * 60_000);

test("an App's token is shared, renewed before its end, and used until its end while GitHub gives no new one", async () => {
  const { credential, post } = createApp([42]);
  expect(await Promise.all([credential.token(), credential.token()])).toEqual(['token-1', 'token-1']);
  passMinutes(51);
  expect(await credential.token()).toBe('token-2');
  post.mockRejectedValue(new LarderError('UPSTREAM_UNREACHABLE', 'no answer'));
  passMinutes(51);
  expect(await credential.token()).toBe('token-2');
  passMinutes(10);
  await expect(credential.token()).rejects.toThrow('the GitHub App 1 gets no token: no answer');
});

test.for([
  [[], key, 'install it'],
  [[1, 2], key, 'set github.app.installation to one of 1, 2'],
  [[1], 'no key', 'set github.app.keyFile'],
] as const)('an App that can get no token says what to do: %#', async ([installations, key, hint]) => {
  const { credential } = createApp([...installations], { id: '1', key });
  await expect(credential.token()).rejects.toMatchObject({
    code: 'UPSTREAM_REFUSED',
    hint: expect.stringContaining(hint),
  });
});
