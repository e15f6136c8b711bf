import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, inject, test } from 'vitest';
import { createUpstreamClient } from '../../support/parts.ts';
import { cutAfter, type Handler, over, startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const client = createUpstreamClient({ timeoutMs: 5_000, stallMs: 500, downloads: 2 });
atEnd(() => client.close());
const ca = readFileSync(join(inject('identity'), 'ca.pem'), 'utf8');
const upstream = {
  hostname: registry.host,
  token: async () => 'secret',
  forwardsToken: false,
  certificates: () => ({ ca, cert: undefined, key: undefined }),
  privateNetwork: true,
  signatures: 'verify',
} as const;
const base = `https://${registry.host}`;
const elsewhere = base.replace('localhost', '127.0.0.1');
const get = (path: string) => client.getJson(upstream, new URL(path, base));

test('follows redirects of every kind, and tells where the answer came from', async () => {
  const codes = [301, 302, 303, 307, 308];
  registry.serve(`${base}/there/${codes.length}`, { found: true });
  for (const [index, code] of codes.entries())
    registry.on(`/there/${index}`, status(code, { location: `${index + 1}` }));
  const { json, url } = await get('/there/0');
  expect(json).toEqual({ found: true });
  expect(url.href).toEqual(`${base}/there/${codes.length}`);
});

test('sends a token to its own host and port, and along no redirect to another', async () => {
  registry.serve(`${elsewhere}/other`, {});
  registry.on('/leave', status(302, { location: `${elsewhere}/other` }));
  await get('/leave');
  const sent = registry.requests.slice(-2).map(({ host, authorization }) => [host, authorization]);
  expect(sent).toEqual([
    [registry.host, 'Bearer secret'],
    [new URL(elsewhere).host, undefined],
  ]);
});

test.for<[what: string, answer: Handler, code: string, requests: number]>([
  ['a redirect to http', status(302, { location: 'http://localhost/' }), 'UPSTREAM_INVALID', 1],
  ['a redirect to nowhere', status(302, { location: 'file:///etc/passwd' }), 'UPSTREAM_INVALID', 1],
  ['half an answer', cutAfter(5), 'UPSTREAM_UNREACHABLE', 3],
  ['a list', (_req, res) => res.end('[]'), 'UPSTREAM_INVALID', 1],
  ['more than anybody needs', (_req, res) => res.end(Buffer.alloc(17e6)), 'UPSTREAM_INVALID', 1],
  [
    'a little that unpacks to too much',
    (_req, res) => res.setHeader('content-encoding', 'gzip').end(gzipSync(Buffer.alloc(17e6))),
    'UPSTREAM_INVALID',
    1,
  ],
  ['503', status(503), 'UPSTREAM_UNREACHABLE', 3],
  ['404', status(404), 'NOT_FOUND', 1],
  ['403', status(403), 'UPSTREAM_REFUSED', 1],
])('takes %s for an error', async ([what, answer, code, requests]) => {
  const path = `/${what.replaceAll(' ', '-')}`;
  registry.serve(base + path, { something: 'long' });
  registry.on(path, answer);
  await expect(get(path)).rejects.toMatchObject({ code });
  expect(registry.count(path)).toBe(requests);
});

test('limits the downloads from one host, and no small answer waits for them', async () => {
  const url = new URL(registry.serve(`${base}/large`, Buffer.alloc(20e6)));
  const open = () => client.open(upstream, url, 0, AbortSignal.timeout(10_000));
  const [first, second] = [await open(), await open()];
  const third = open();
  registry.serve(`${base}/small`, { found: true });
  expect((await get('/small')).json).toEqual({ found: true });
  expect(registry.count('/large')).toBe(2);
  for (const download of [first, second, third]) for await (const _ of (await download).body);
  expect(registry.count('/large')).toBe(3);
});

test.for(['gzip', 'GZIP'])('reads what a host has only compressed (%s)', async (encoding) => {
  const url = registry.serve(`${base}/${encoding}`, gzipSync('{"found":true}'), { 'content-encoding': encoding });
  expect((await get(`/${encoding}`)).json).toEqual({ found: true });
  const { body, size } = await client.open(upstream, new URL(url), 0, AbortSignal.timeout(5_000));
  expect(await text(body)).toBe('{"found":true}');
  expect(size).toBeUndefined();
});

test('ends a download that is slower than the minimum rate, and frees its slot', async () => {
  const url = new URL(registry.serve(`${base}/slow`, Buffer.alloc(1_000)));
  const download = async (): Promise<string> =>
    text((await client.open(upstream, url, 0, AbortSignal.timeout(20_000))).body);
  registry.on('/slow', over(20_000), 2);
  const results = await Promise.allSettled([download(), download(), download()]);
  const tooSlow = { reason: { code: 'UPSTREAM_UNREACHABLE', message: expect.stringContaining('bytes a second') } };
  expect(results).toMatchObject([tooSlow, tooSlow, { status: 'fulfilled' }]);
});

test.for<[status: number, body: string, code: string, quoted: string]>([
  [404, '<title>Page not found</title>', 'NOT_FOUND', 'Page not found'],
  [404, '<title>Acme</title><h1>404</h1>', 'NOT_FOUND', 'Acme'],
  [404, '<html><body>Blocked\n by\x1b policy</body></html>', 'UPSTREAM_INVALID', 'Blocked by policy'],
  [200, '<title>Sign in</title>', 'UPSTREAM_INVALID', 'Sign in'],
  [403, '<Error><Code>AccessDenied</Code></Error>', 'UPSTREAM_REFUSED', 'AccessDenied'],
  [401, '{"errors":[{"title":"the token secret has expired"}]}', 'UPSTREAM_REFUSED', 'the token ... has expired'],
  [400, 'bad signature 12345678', 'UPSTREAM_INVALID', 'bad signature ...'],
])('quotes the reason in %i %j, without secrets', async ([status, body, code, quoted]) => {
  registry.on('/quoted', (_req, res) => res.writeHead(status, { server: 'edge' }).end(body));
  const error = await get(`/get/${'ticket'.repeat(20)}/quoted?signature=12345678`).catch((error) => error);
  expect(error).toMatchObject({ code, message: expect.stringContaining(`: "${quoted}" (server: edge)`) });
  expect(error.message).not.toMatch(/ticket|secret|12345678/);
});
