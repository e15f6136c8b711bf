import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type Handler, startRegistry, status } from '../../support/registry.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const github = new GitHub(registry);
const names = ['lists', 'searched', 'brief'].map((name) => `${name}.example.test`);
const config = {
  upstreams: { hosts: Object.fromEntries(names.map((name) => [name, { ca }])) },
  git: Object.fromEntries(['clones', 'sources', 'own'].map((name) => [`${name}.example.test`, { ca }])),
  clis: { 'releases.hashicorp.com': { ca } },
  tools: toolSettings(['acme/*']),
  modules: {
    hostname: 'larder.example.test',
    namespaces: { ours: { repository: 'https://own.example.test/ours/{name}.git', system: 'aws', anonymous: 'read' } },
  },
};
const timing = { probeMs: 20, unavailableMs: 60_000, sharedPausesMs: 30_000 };
const first = await startReplica({ registry, config, timing });
const second = await startInProcess({ registry, config: { ...config, data: first.data }, timing });

const tooMany = status(429, { 'retry-after': '60' });
const secondaryLimit: Handler = (_req, res) =>
  res
    .writeHead(403, { 'x-ratelimit-remaining': '4990' })
    .end('{"message":"You have exceeded a secondary rate limit."}');

async function askForPackage(larder: Larder, name: string, source: string) {
  registry.module(`acme/${name}/aws`, { '1.0.0': source });
  const { headers } = await larder.get(`/registry/registry.terraform.io/v1/modules/acme/${name}/aws/1.0.0/download`);
  return larder.get(new URL(`${headers['x-terraform-get']}`).pathname);
}

type Ask = (larder: Larder, name: string) => ReturnType<Larder['get']>;
const KINDS: [string, string, Handler, Ask][] = [
  [
    'lists of a registry',
    'lists.example.test',
    tooMany,
    (larder, name) => larder.get(`/providers/lists.example.test/acme/${name}/index.json`),
  ],
  [
    'files of providers',
    'files.example.test',
    (req, res, next) => (req.url?.endsWith('.zip') ? status(503, { 'retry-after': '60' })(req, res, next) : next()),
    (larder, name) => {
      const provider = registry.provider(`acme/${name}`, { platforms: ['linux_amd64'] });
      return larder.get(`/providers/${provider}/${provider.archive().name}`);
    },
  ],
  [
    'archives of modules',
    'archives.example.test',
    tooMany,
    (larder, name) => askForPackage(larder, `zip${name}`, `https://archives.example.test/${name}.zip`),
  ],
  [
    'modules in git',
    'sources.example.test',
    tooMany,
    (larder, name) => askForPackage(larder, `git${name}`, `git::https://sources.example.test/${name}.git`),
  ],
  [
    'own modules',
    'own.example.test',
    tooMany,
    (larder, name) => larder.get(`/registry/larder.example.test/v1/modules/ours/${name}/aws/versions`),
  ],
  [
    'clones',
    'clones.example.test',
    tooMany,
    (larder, name) => larder.get(`/git/clones.example.test/acme/${name}.git/info/refs?service=git-upload-pack`),
  ],
  ['CLIs', 'releases.hashicorp.com', tooMany, (larder) => larder.get('/terraform/index.json')],
  [
    'files of tools',
    'release-assets.githubusercontent.com',
    status(429),
    async (larder, name) => {
      await github.release(`acme/${name}`, 'v1.0.0', { program: name });
      return larder.get(`/tools/github.com/acme/${name}/releases/download/v1.0.0/program`);
    },
  ],
  [
    "GitHub's API",
    'api.github.com',
    secondaryLimit,
    (larder, name) => larder.get(`/tools/api.github.com/repos/acme/list${name}/releases`),
  ],
];

/** By host: how many requests it had got when its pause began. */
const countsAtPause = new Map<string, number>();

test.for(KINDS)('%s: two replicas send no request to %s during its pause', async ([, host, refuse, ask]) => {
  registry.on(` ${host}/`, refuse);
  for (const [index, larder] of [first, second, first, second].entries()) {
    const { status, headers, body } = await ask(larder, `n${index}`);
    expect(status, `${body}`).toBe(503);
    expect(headers['retry-after']).toBe('5');
    expect(`${body}`).toMatch(/until \d{4}-/);
    if (index === 0) countsAtPause.set(host, registry.count(` ${host}/`));
  }
  expect((await second.admin('GET', '/status')).warnings).toContainEqual(expect.stringContaining(host));
  expect(registry.requests.filter((request) => request.host === host && request.status >= 400)).toHaveLength(1);
  expect(registry.count(` ${host}/`)).toBe(countsAtPause.get(host));
});

test('a search that is passed on gets its own 429, and pauses nothing', async () => {
  const provider = registry.provider('searched.example.test/acme/widget');
  registry.on('searched.example.test/v1/modules/search', tooMany);
  const path = '/registry/searched.example.test/v1/modules/search?q=net';
  for (const larder of [first, second])
    expect(await larder.get(path)).toMatchObject({ status: 429, headers: { 'retry-after': '60' } });
  expect((await first.get(`/providers/${provider}/index.json`)).status).toBe(200);
});

test('a request waits for the end of a short pause', async () => {
  const provider = registry.provider('brief.example.test/acme/widget');
  const askedAt: number[] = [];
  registry.on('brief.example.test/v1/', (req, res, next) =>
    askedAt.push(Date.now()) === 1 ? status(429, { 'retry-after': '1' })(req, res, next) : next(),
  );
  expect((await first.get(`/providers/${provider}/index.json`)).status).toBe(200);
  expect(askedAt[1] - askedAt[0]).toBeGreaterThanOrEqual(1_000);
});

test('neither the probes, nor doctor, nor a restart have asked a host during its pause', async () => {
  await second.restart();
  const { output } = await second.command(['status']);
  for (const row of ['lists.example.test', 'releases.hashicorp.com', 'github.com .tools.', 'clones.example.test'])
    expect(output).toMatch(new RegExp(`^${row} .*until \\d{4}-`, 'm'));
  expect(output).toMatch(/^warning +files\.example\.test .*pause until/m);
  expect((await second.admin('POST', '/doctor')).checks).toContainEqual(
    expect.objectContaining({ subject: 'files.example.test', name: 'pause', verdict: 'warning' }),
  );
  expect(countsAtPause.size).toBe(KINDS.length);
  for (const [host, count] of countsAtPause) expect(registry.count(` ${host}/`), host).toBe(count);
});

test('the pause of one of its upstreams does not keep an inner mirror from the outer one', async () => {
  const through = (name: string) => [name, { url: `${first.url}/registry/${name}`, ca, privateNetwork: true }];
  const inner = await startInProcess({
    registry,
    config: { upstreams: { hosts: Object.fromEntries(names.map(through)) } },
    env: { NO_PROXY: 'localhost' },
  });
  for (const name of ['a', 'b', 'c'])
    expect((await inner.get(`/providers/lists.example.test/acme/${name}/index.json`)).status).toBe(503);
  const provider = registry.provider('brief.example.test/acme/other');
  expect((await inner.get(`/providers/${provider}/index.json`)).status).toBe(200);
});
