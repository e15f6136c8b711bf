import { afterEach, expect, test, vi } from 'vitest';
import { beginSession, identifySession, LONGEST_SESSION_MS } from '../../src/http/session.ts';

afterEach(() => void vi.useRealTimers());

const identify = async (token?: string) =>
  token === 'known'
    ? { name: 'ops', id: 'ops', addresses: [] }
    : { name: 'anonymous', id: '', addresses: [], isAnonymous: true, token };

async function begin(token: string, expiresAt?: number, origin = 'https://larder.example.test') {
  const res = { req: { headers: { origin } }, cookie: vi.fn() };
  const key = await beginSession(res as never, token, expiresAt);
  const [name, value, options] = res.cookie.mock.calls[0] ?? [];
  return { key, cookie: `other=1; ${name}=${value}`, options };
}

const ask = ({ key, cookie }: { key: string; cookie: string }) =>
  identifySession({ headers: { cookie } }, key, { identify });
const REFUSED = { isAnonymous: true, refusal: { code: 'TOKEN_REFUSED' } };

test('a cookie counts only with its own key', async () => {
  const [one, other] = [await begin('known'), await begin('known')];
  expect(await ask(one)).toMatchObject({ name: 'ops' });
  for (const change of [{ key: other.key }, { key: '' }, { cookie: '' }, { cookie: one.cookie.slice(0, -4) }])
    expect(await ask({ ...one, ...change })).toMatchObject(REFUSED);
});

test('a session ends after 12 hours, or with its token', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const [long, brief] = [await begin('known'), await begin('known', Date.now() + 60_000)];
  vi.advanceTimersByTime(LONGEST_SESSION_MS - 2_000);
  expect([await ask(long), await ask(brief)]).toMatchObject([{ name: 'ops' }, REFUSED]);
  vi.advanceTimersByTime(2_000);
  expect(await ask(long)).toMatchObject(REFUSED);
});

test('a token that the mirror no longer knows is refused, and is not passed on to a registry', async () => {
  expect(await ask(await begin('replaced'))).toMatchObject({ ...REFUSED, token: undefined });
});

test('the cookie is secure unless the page itself is not, and has to fit', async () => {
  expect((await begin('known')).options.secure).toBe(true);
  expect((await begin('known', undefined, 'http://10.0.0.1:8443')).options.secure).toBe(false);
  await expect(begin('a'.repeat(3_000))).rejects.toThrow('too long for a cookie');
});
