/** Who has to wait after a host has refused one request, and who does not. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { installModule } from '../../support/as-client.ts';
import { GITHUB_TOKEN, GitHub } from '../../support/github.ts';
import { APP_ID, LimitedGitHub } from '../../support/github-limits.ts';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type Handler, startRegistry, status } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const env = { SSL_CERT_FILE: ca };
const registry = await startRegistry();
const api = new GitHub(registry);
const github = new LimitedGitHub(registry);
const app = { id: APP_ID, keyFile: github.keyFile };
const tooMany = status(429, { 'retry-after': '600' });
const as = (client: string) => ({ headers: { authorization: `Bearer secret-of-${client}` } });
const readWarnings = async (larder: Larder): Promise<string[]> => (await larder.admin('GET', '/status')).warnings;
let count = 0;

describe('at two replicas', async () => {
  // Three registries have their API at the host that the App asks, so that all identities meet at one host.
  const services = { 'providers.v1': 'https://api.github.com/v1/providers/' };
  const hosts = {
    'open.example.test': { services },
    'token.example.test': { services, credentials: { token: 'secret-of-mirror' } },
    'forward.example.test': { services, credentials: { forward: true } },
  };
  registry.on(' api.github.com/v1/', (_req, res) => res.end('{"versions":[{"version":"1.0.0"}]}'));
  const config = { upstreams: { hosts }, github: { app }, tools: { releases: ['acme/*'] } };
  const first = await startReplica({ registry, env, config });
  const second = await startInProcess({ registry, env, config: { ...config, data: first.data } });

  const listAt = (host: string, options?: object) => (larder: Larder, name: string) =>
    larder.get(`/providers/${host}.example.test/acme/${name}/index.json`, options);
  const ASKERS = {
    anonymous: listAt('open'),
    token: listAt('token'),
    App: async (larder: Larder, name: string) => {
      await api.release(`acme/${name}`, 'v1.0.0', {});
      return larder.get(`/tools/api.github.com/repos/acme/${name}/releases`);
    },
    'forwarded token': listAt('forward', as('alice')),
    'another forwarded token': listAt('forward', as('bob')),
    'passed on': (larder: Larder, name: string) =>
      larder.get(`/registry/open.example.test/v1/providers/search?q=${name}`),
  };
  type Asker = keyof typeof ASKERS;

  const reset = `${Math.ceil(Date.now() / 1_000) + 1_800}`;
  const REFUSALS: [string, number, Handler][] = [
    ['429', 429, tooMany],
    ["GitHub's rate limit", 403, status(403, { 'x-ratelimit-remaining': '0', 'x-ratelimit-reset': reset })],
    ["GitHub's secondary limit", 403, (_req, res) => res.writeHead(403).end('{"message":"secondary rate limit"}')],
    ['503', 503, status(503, { 'retry-after': '3600' })],
  ];
  /** Who waits, and with which status. Everybody else gets 200. */
  const listWaiting = (refused: Asker, upstreamStatus: number): Partial<Record<Asker, number>> =>
    ({
      anonymous: { anonymous: 503, 'passed on': 503 }, // this registry's searches are sent without credentials, too
      token: { token: 503 },
      App: { App: 503 },
      'forwarded token': { 'forwarded token': upstreamStatus === 503 ? 503 : 429 },
      'passed on': {},
    })[refused];

  describe.for(REFUSALS)('%s', ([, upstreamStatus, refuse]) => {
    const cells = (['anonymous', 'token', 'App', 'forwarded token', 'passed on'] as const).map(
      (refused) => [refused, listWaiting(refused, upstreamStatus)] as const,
    );
    test.for(cells)('for %s holds up only %j, until an operator ends the pause', async ([refused, waiting]) => {
      atEnd(() => first.admin('POST', '/resume'));
      const name = `n${++count}x`;
      registry.on(name, refuse, 1);
      expect((await ASKERS[refused](first, name)).status).toBe(waiting[refused] ?? upstreamStatus);

      for (const larder of [second, first]) {
        for (const [asker, ask] of Object.entries(ASKERS)) {
          const other = `n${++count}x`;
          const { status } = await ask(larder, other);
          const isSent = registry.count(other) > 0;
          expect({ asker, status, isSent }).toEqual({ asker, status: waiting[asker] ?? 200, isSent: !waiting[asker] });
        }
      }

      const { ended } = await second.admin('POST', '/resume', { hosts: ['api.github.com'] });
      expect(ended).toHaveLength(refused === 'passed on' ? 0 : 1);
      expect((await ASKERS[refused](first, `n${++count}x`)).status).toBe(200);
    });
  });

  test("a client's 429 leaves a cached provider to other clients, warns nobody, and its token is kept nowhere", async () => {
    atEnd(() => first.admin('POST', '/resume'));
    await expect.poll(() => readWarnings(first)).toEqual([]);
    const ask = (client: string) => listAt('forward', as(client))(first, 'cached');
    expect((await ask('bob')).status).toBe(200);
    registry.on('/acme/cached/versions', tooMany, 1);
    expect(await ask('alice')).toMatchObject({ status: 429, headers: { 'retry-after': '5' } });
    for (const client of ['bob', 'carol']) {
      const { status, headers } = await ask(client);
      expect([status, headers.warning]).toEqual([200, undefined]);
    }
    expect(await readWarnings(first)).toEqual([]);
    const stored = readFileSync(join(first.data, 'state/pauses-v2.json'), 'utf8');
    expect(stored).toMatch(/"identity":"client [0-9a-f]{8}"/);
    expect(stored + first.output() + second.output()).not.toMatch(/secret-of-|ghs_/);
  });

  test('a 429 without Retry-After is also only for the client that got it', async () => {
    const larder = await startInProcess({
      registry,
      config: { upstreams: { hosts: { 'registry.example.test': { credentials: { forward: true } } } } },
    });
    registry.on(' registry.example.test/', status(429));
    for (const name of ['a', 'b', 'c']) expect((await listAt('registry', as('alice'))(larder, name)).status).toBe(429);
    expect(await readWarnings(larder)).toEqual([]);
  });

  test('status names the command that ends a pause, which leaves other hosts paused and outlasts a restart', async () => {
    atEnd(() => first.admin('POST', '/resume'));
    registry.on(/\/limited\/| registry\.example\.test\//, tooMany, 2);
    expect((await ASKERS.token(first, 'limited')).status).toBe(503);
    expect((await listAt('registry')(first, 'limited')).status).toBe(503);
    expect((await second.command(['status'])).output).toMatch(
      /^token\.example\.test .*the credentials for token\.example\.test.*larder resume api\.github\.com$/m,
    );
    const resumed = await second.command(['resume', 'https://api.github.com/']);
    expect(resumed.output).toMatch(/^ended +api\.github\.com [^\n]*\n$/);
    expect((await second.command(['resume', 'api.github.com'])).output).toContain(
      'no pause is running for api.github.com; larder status shows',
    );
    await first.restart();
    expect(await readWarnings(first)).toEqual([expect.stringContaining('larder resume registry.example.test')]);
    expect((await ASKERS.token(first, 'limited')).status).toBe(200);
  });
});

test('while a rotation has emptied a token file, no request goes out without the token, so no 404 is cached', async () => {
  const tokenFile = join(temporaryDirectory(), 'token');
  writeFileSync(tokenFile, '');
  const provider = registry.provider('registry.example.test/acme/rotated');
  const config = { upstreams: { hosts: { 'registry.example.test': { tokenFile } } } };
  const larder = await startInProcess({ registry, config });
  const requestOther = (name: string) =>
    larder.get(`/providers/${registry.provider(`registry.example.test/acme/${name}`)}/index.json`);
  expect((await requestOther('optional')).status, 'a file that has always been empty means no token').toBe(200);
  writeFileSync(tokenFile, 'old');
  expect((await requestOther('before')).status).toBe(200);
  writeFileSync(tokenFile, '\n');
  const { status, body } = await larder.get(`/providers/${provider}/index.json`);
  expect([status, registry.count('/acme/rotated/')]).toEqual([502, 0]);
  expect(`${body}`).toContain('the file with the token for registry.example.test is empty');
  writeFileSync(tokenFile, 'new');
  expect((await larder.get(`/providers/${provider}/index.json`)).status).toBe(200);
});

describe('git at GitHub', async () => {
  github.repositories.commit('private/net.git', { 'main.tf': '# confidential' }, 'v1.0.0');
  github.repositories.commit('acme/open.git', { 'main.tf': '# for all' });
  api.private.add('private/net');
  for (const repository of ['acme/open', 'private/net']) await api.release(repository, 'v1.0.0', {});
  const namespaces = {
    ours: { repository: 'https://github.com/private/{name}.git', system: 'aws', anonymous: 'read' },
  };
  const settings = {
    git: { 'github.com': { private: true } },
    modules: { hostname: 'larder.example.test', namespaces },
  };
  const listOwn = (larder: Larder, name = 'net') =>
    larder.get(`/registry/larder.example.test/v1/modules/ours/${name}/aws/versions`);
  const install = async (larder: Larder, path: string): Promise<string> => {
    const address = registry.module(`acme/m${++count}/aws`, { '1.0.0': `git::https://github.com/${path}.git` });
    return (await installModule(larder, address, '1.0.0')).files['main.tf'];
  };
  const refuseGit = (hasLogin: boolean, refuse: Handler) =>
    registry.on(' github.com/', (req, res, next) =>
      Boolean(req.headers.authorization) === hasLogin ? refuse(req, res, next) : next(),
    );

  test('a 429 to the anonymous check stops neither public nor own modules, and opens no private repository', async () => {
    const larder = await startInProcess({ registry, env, config: { ...settings, github: { token: GITHUB_TOKEN } } });
    const { length } = registry.requests;
    const listSent = () => registry.requests.slice(length).filter(({ host }) => host === 'github.com');
    refuseGit(false, tooMany);
    expect(await install(larder, 'acme/open')).toBe('# for all');
    for (const path of ['private/net', 'private/absent']) await expect(install(larder, path)).rejects.toThrow(/^503 /);
    expect(listSent().filter(({ path }) => path.startsWith('/private/'))).toEqual([]);
    const own = await listOwn(larder);
    expect([own.status, own.headers.warning]).toEqual([200, undefined]);
    expect(listSent().filter(({ authorization }) => !authorization)).toHaveLength(1);
  });

  test('a 429 to the token stops own modules, and a public module arrives without it', async () => {
    const larder = await startInProcess({ registry, env, config: { ...settings, github: { token: GITHUB_TOKEN } } });
    github.limit = 'none';
    atEnd(() => Object.assign(github, { limit: '401' }));
    refuseGit(true, tooMany);
    expect(await install(larder, 'acme/open')).toBe('# for all');
    expect((await listOwn(larder)).status).toBe(503);
  });

  describe.for([401, 403, 404])('a new token of an App that gets %i at first', (code) => {
    const tools = { releases: ['acme/*'] };
    const start = () =>
      startInProcess({
        registry,
        env,
        config: { ...settings, tools, github: { app } },
        timing: { newTokenMs: 5_000 },
      });
    const refuse: Handler = (_req, res) =>
      res.writeHead(code, { 'content-type': 'text/plain' }).end('Repository not found.');

    test.for([
      ['git', ' github.com/private/', 2, listOwn], // the mirror asks for the refs itself, and then git does
      [
        'the API',
        ' api.github.com/repos/',
        1,
        (larder) => larder.get('/tools/api.github.com/repos/acme/open/releases'),
      ],
    ] as const)('is tried again for %s', async ([, match, times, ask]) => {
      const larder = await start();
      const { size } = github.tokens;
      registry.on(match, refuse, times);
      expect((await ask(larder)).status).toBe(200);
      expect(github.tokens.size).toBe(size + 1);
    });
  });

  test('"not found" counts for an absent repository, but not on the page of an outage', async () => {
    const larder = await startInProcess({ registry, env, config: { ...settings, github: { app } } });
    expect((await listOwn(larder, 'absent')).status).toBe(404);
    registry.on(' github.com/private/', (_req, res) =>
      res.writeHead(500, { 'content-type': 'text/plain' }).end('Repository not found.'),
    );
    expect((await listOwn(larder)).status).toBe(502);
  });
});
