import { expect, test } from 'vitest';
import { proxyFor } from '../../src/upstream/network/proxy.ts';

test.for<[env: NodeJS.ProcessEnv, url: string, proxy: string | undefined]>([
  [{ HTTPS_PROXY: 'proxy.example:3128' }, 'https://a.example', 'http://proxy.example:3128/'],
  [{ HTTPS_PROXY: 'me:secret@proxy.example:3128' }, 'https://a.example', 'http://me:secret@proxy.example:3128/'],
  [{ HTTPS_PROXY: 'socks5://proxy.example' }, 'https://a.example', 'socks5://proxy.example'],
  [{ HTTPS_PROXY: 'upper', https_proxy: 'lower' }, 'https://a.example', 'http://upper/'],
  [{ HTTPS_PROXY: '', https_proxy: 'lower' }, 'https://a.example', 'http://lower/'],
  [{ HTTP_PROXY: 'plain', ALL_PROXY: 'all' }, 'https://a.example', undefined],
  [{ HTTP_PROXY: 'plain', HTTPS_PROXY: 'secure' }, 'http://a.example', 'http://plain/'],
  [{ HTTPS_PROXY: 'proxy' }, 'ssh://a.example', undefined],
  [{ HTTPS_PROXY: 'proxy' }, 'https://localhost:8443', undefined],
  [{ HTTPS_PROXY: 'proxy' }, 'https://127.0.0.2', undefined],
  [{ HTTPS_PROXY: 'proxy' }, 'https://[::1]', undefined],
])('with %j, %s has the proxy %s', ([env, url, proxy]) => {
  expect(proxyFor(new URL(url), env)?.href).toBe(proxy);
});

test.for<[noProxy: string, direct: string, proxied: string]>([
  ['corp.example', 'corp.example', 'mycorp.example'],
  ['other, CORP.example ,', 'a.b.corp.example:8443', 'corp.example.com'],
  ['.corp.example', 'a.corp.example', 'corp.example'],
  ['*.corp.example', 'a.corp.example', 'corp.example'],
  ['corp.example:8443', 'corp.example:8443', 'corp.example'],
  ['corp.example:443', 'corp.example', 'corp.example:8443'],
  ['bücher.example', 'xn--bcher-kva.example', 'bucher.example'],
  ['192.0.2.0/25', '192.0.2.127', '192.0.2.128'],
  ['192.0.2.0/24,2001:db8::/64', '[2001:db8::1]', 'corp.example'],
  ['192.0.2.1:8443', '192.0.2.1:8443', '192.0.2.1'],
  ['2001:db8:0::1', '[2001:db8::1]:8443', '[2001:db8::2]'],
  ['[2001:db8::1]:443', '[2001:db8::1]', '[2001:db8::1]:8443'],
])('NO_PROXY=%s covers %s, but not %s', ([NO_PROXY, direct, proxied]) => {
  const env = { HTTPS_PROXY: 'proxy', NO_PROXY };
  expect(proxyFor(new URL(`https://${direct}`), env)).toBeUndefined();
  expect(proxyFor(new URL(`https://${proxied}`), env)?.host).toBe('proxy');
  expect(proxyFor(new URL(`https://${proxied}`), { ...env, NO_PROXY: `${NO_PROXY},*` })).toBeUndefined();
});

test.for(['http://me:secret#1@proxy:3128', 'http://me:123/secret@proxy', 'ftp://me:secret@proxy'])(
  'refuses %s and does not repeat it',
  (text) => {
    const find = (): unknown => proxyFor(new URL('https://a.example'), { HTTPS_PROXY: text });
    expect(find).toThrow(/^a.example cannot be reached: HTTPS_PROXY does not name a proxy$/);
  },
);
