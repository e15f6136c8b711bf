import { EventEmitter } from 'node:events';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { createKinds } from '../../../src/kinds/index.ts';
import { Tickets } from '../../../src/policy/identity/tickets.ts';
import { listProtocols } from '../../../src/routes/routes.ts';
import { OWN_PATHS } from '../../../src/settings/clis.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { createUpstreamClient } from '../../support/parts.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

const HOST = 'registry.terraform.io';
const HOSTS = [HOST, 'releases.hashicorp.com', 'get.opentofu.org', 'git.example.test', 'github.com'];
const ca = join(inject('identity'), 'ca.pem');
const key = join(inject('identity'), 'key.asc');
const registry = await startRegistry();
const github = new GitHub(registry);
const agent = new Agent({ keepAlive: true });
atEnd(() => agent.destroy());
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v2.0.0');
const lfs = '/git/git.example.test/acme/net.git/info/lfs/objects';
const [oid] = /\w{64}/.exec(repositories.pointer('large')) ?? [];
registry.serve(`https://${HOST}/v1/modules/acme/net/aws/2.0.0`, {});
registry.serve(`https://${HOST}/v1/providers/-/widget/versions`, { id: 'acme/widget' });

async function publish(...versions) {
  const location = 'git::https://git.example.test/acme/net.git?ref=v2.0.0';
  registry.module('acme/net/aws', Object.fromEntries(versions.map((version) => [version, location])));
  for (const cli of ['terraform', 'tofu', 'packer']) await registry.cli(cli, versions);
  github.remove('acme/deployer', 'v2.0.0');
  for (const version of versions) {
    const published = version === '2.0.0' ? new Date() : undefined;
    await github.release('acme/deployer', `v${version}`, { deployer_linux_amd64: version }, { published });
  }
  return registry.provider('acme/widget', { versions });
}
const archive = (await publish('1.0.0', '2.0.0')).archive('2.0.0');

const cliRoutes = (base, cli) => ({
  '/': { list: `${base}/` },
  '/index.json': { list: `${base}/index.json` },
  '/api.json': { list: `${base}/api.json` },
  '/:version/index.json': { version: `${base}/2.0.0/index.json` },
  '/:version/:file': { version: `${base}/2.0.0/${cli}_2.0.0_linux_amd64.zip` },
});
const mirror = `/providers/${HOST}/acme/widget`;
const provider = `/registry/${HOST}/v1/providers/acme/widget`;
const tool = '/tools/github.com/acme/deployer';
const ofToolApi = (base: string) => ({
  '/': { name: base },
  '/releases': { list: `${base}/releases` },
  '/releases/latest': { list: `${base}/releases/latest` },
  '/releases/tags/:tag': { version: `${base}/releases/tags/v2.0.0` },
  '/releases/tags/:tag/assets': { version: `${base}/releases/tags/v2.0.0/assets` },
});
const module = `/registry/${HOST}/v1/modules/acme/net/aws`;

/**
 * A request for each route of each protocol: for a `list` of versions, for `version` 2.0.0, for a
 * `repository`, or for a `name`. A route that is null serves no content of any address.
 */
const DOORS = {
  '/providers/:hostname/:namespace/:type': {
    '/index.json': { list: `${mirror}/index.json` },
    '/:version.json': { version: `${mirror}/2.0.0.json` },
    '/:file': { version: `${mirror}/${archive.name}` },
  },
  '/registry/:hostname/v1/providers/-/:type': {
    '/versions': { name: `/registry/${HOST}/v1/providers/-/widget/versions` },
  },
  '/registry/:hostname/v1/providers/:namespace/:type': {
    '/versions': { list: `${provider}/versions` },
    '/:version/download/:os/:arch': { version: `${provider}/2.0.0/download/linux/amd64` },
    '/:version{/:platform}/SHA256SUMS': { version: `${provider}/2.0.0/SHA256SUMS` },
    '/:version{/:platform}/SHA256SUMS.sig': { version: `${provider}/2.0.0/SHA256SUMS.sig` },
    '/:version/:file': { version: `${provider}/2.0.0/${archive.name}` },
  },
  '/registry/:hostname/v1/modules/:namespace/:name/:system': {
    '/versions': { list: `${module}/versions`, listsBlocked: true },
    '{/:version}/download': { version: `${module}/2.0.0/download` },
    '/:package/package.tar.gz': { version: `${module}/2.0.0/package.tar.gz` },
  },
  '/registry/:hostname/dates': {
    '/*name': { list: `/registry/${HOST}/dates/acme/net/aws` },
  },
  '/registry/:hostname': {
    '/.well-known/terraform.json': null,
    '/*path': { version: `${module}/2.0.0` },
  },
  '/terraform': cliRoutes('/terraform', 'terraform'),
  '/packer': cliRoutes('/packer', 'packer'),
  '/tofu': cliRoutes('/tofu', 'tofu'),
  '/opentofu/opentofu/releases/download': cliRoutes('/opentofu/opentofu/releases/download', 'tofu'),
  '/git/:hostname': {
    '/*path/info/refs': { repository: '/git/git.example.test/acme/net.git/info/refs?service=git-upload-pack' },
    '/*path/git-upload-pack': { repository: '/git/git.example.test/acme/net.git/git-upload-pack', body: '0000' },
    '/*path/info/lfs/objects/batch': { repository: `${lfs}/batch`, body: '{"operation":"download","objects":[]}' },
    '/*path/info/lfs/objects/:oid/:size': { repository: `${lfs}/${oid}/5` },
  },
  '/tools/github.com/:owner/:name': {
    '/releases/download': { list: `${tool}/releases/download/` },
    '/releases/download/:tag/:file': { version: `${tool}/releases/download/v2.0.0/deployer_linux_amd64` },
    '/releases/latest/download/:file': { list: `${tool}/releases/latest/download/deployer_linux_amd64` },
    '/platforms/:platform/:wanted': { version: `${tool}/platforms/linux_amd64/2.0.0` },
  },
  '/tools/api.github.com/repos/:owner/:name': ofToolApi('/tools/api.github.com/repos/acme/deployer'),
  '/tools/mise/repos/:owner/:name': ofToolApi('/tools/mise/repos/acme/deployer'),
  '/tools/mise/products/terraform': { '/releases': null, '/tags': { list: '/tools/mise/products/terraform/tags' } },
  '/tools/mise/products/packer': { '/releases': null, '/tags': { list: '/tools/mise/products/packer/tags' } },
  '/setup/providers': {
    '/': null, // setup-providers.test.ts has its refusals, which are lines of its response
    '/lock': null,
  },
  '/setup/tools': {
    '/': null, // it tells a refusal in a line of its answer, and only names files that the routes above serve
  },
  '/v2': {
    '/': null,
    '/providers/:hostname/:namespace/:type/tags/list': { list: `/v2${mirror}/tags/list` },
    '/providers/:hostname/:namespace/:type/manifests/:reference': { version: `/v2${mirror}/manifests/2.0.0` },
    '/providers/:hostname/:namespace/:type/blobs/:digest': { version: `/v2${mirror}/blobs/sha256:${archive.sha256}` },
  },
};
const AT_ROOT = { version: '/v1/providers/acme/widget/2.0.0/SHA256SUMS' };
const ROWS = [...Object.values(DOORS).flatMap(Object.values).filter(Boolean), AT_ROOT];

test('the table has a row for every route of every protocol', () => {
  const config = loadConfig(undefined, {});
  config.clis['releases.hashicorp.com'].products = ['packer'];
  const kinds = createKinds({
    config,
    catalog: new EventEmitter(),
    upstreamClient: createUpstreamClient(),
    ownNamespaces: {},
    scratch: '',
    createLocalCache() {},
  });
  const mounted = Object.entries(listProtocols({ kinds })).flatMap(([door, { stack }]) =>
    stack.flatMap(({ route }) => [route?.path].flat().map((path) => `${door} ${path}`)),
  );
  const rows = Object.entries(DOORS).flatMap(([door, routes]) => Object.keys(routes).map((path) => `${door} ${path}`));
  expect(rows.sort()).toEqual(mounted.sort());
  // No product can be listed under a name that a protocol has.
  const roots = new Set(Object.keys(DOORS).map((door) => door.split('/')[1]));
  expect([...roots].filter((root) => !OWN_PATHS.includes(root))).toEqual(['terraform', 'packer']);
});

async function start({ host = {}, serve = ['*'], tools = {}, ...rest }) {
  const tokens = [
    { name: 'right', token: 'right', addresses: ['*/acme', '*/hashicorp', '*/opentofu/*'] },
    { name: 'limited', token: 'limited', addresses: HOSTS.map((host) => `${host}/other`) },
  ];
  const config = {
    access: { anonymous: 'none', tokens },
    upstreams: { default: HOST, hosts: { [HOST]: host } },
    clis: {
      'releases.hashicorp.com': { ca, key, products: ['packer'], ...host },
      'get.opentofu.org': { ca, key, ...host },
    },
    git: { 'git.example.test': { ca, serve } },
    tools: { ...toolSettings(['acme/*']), ...tools },
    ...rest,
  };
  const larder = await startInProcess({ registry, config });
  return Object.assign(larder, { store: rest.data ?? larder.data });
}

/** Returns the status of an answer. Two protocols send some refusals with the status 200. */
function statusOf({ status, body }) {
  const [, error] = /^\w{4}ERR .*?(may not read|not mirrored|is blocked)/.exec(`${body}`) ?? [];
  if (error) return { 'may not read': 403, 'not mirrored': 404, 'is blocked': 410 }[error];
  return `${body}` === '{"archives":{}}' ? 404 : [204, 302].includes(status) ? 200 : status;
}

/**
 * Asks every route as every client, those that are served first.
 * @param address the status with which a rule refuses all addresses
 * @param version the status with which a rule refuses version 2.0.0
 */
async function expectAnswers(larder, { address, version }) {
  const files = new DiskFiles(larder.store, join(larder.store, 'partial'));
  const tickets = new Tickets(60_000, { find: () => undefined }, openStore(files));
  for (const row of ROWS) {
    const path = row.list ?? row.version ?? row.repository ?? row.name;
    const ask = (url, token) => {
      const headers = token ? { authorization: `Bearer ${token}` } : {};
      return larder.get(url, { agent, headers, method: row.body ? 'POST' : 'GET', body: row.body });
    };
    const refusal = address ?? (row.version && version);
    const link = `/get/${await tickets.issue({ name: 'right', id: '' }, path.split('?')[0])}${path}`;
    for (const answer of [await ask(path, 'right'), ...(row === AT_ROOT ? [] : [await ask(link)])]) {
      expect.soft(statusOf(answer), `${path} ${answer.body}`).toBe(refusal ?? 200);
      if (refusal || !row.list) continue;
      const offered = `${answer.body}`.replace(/"warnings".*/, '');
      expect.soft(offered.includes('2.0.0'), path).toBe(!version || (version === 410 && row.listsBlocked === true));
    }
    for (const [token, status] of [
      [undefined, 401],
      ['wrong', 401],
      ['limited', 403],
    ]) {
      expect.soft(statusOf(await ask(path, token)), `${path} ${token}`).toBe(address === 404 ? 404 : status);
    }
  }
}

const filled = await start({});
const { data } = filled;

test('without a rule, only the right token and its links are served', async () => {
  await expectAnswers(filled, {});
  await filled.stored(7);
  await expectAnswers(filled, {});
});

test.for([
  ['addresses', HOSTS, { address: 410 }],
  ['a version', ['* >= 2.0'], { version: 410 }],
])('a block of %s holds at once for what is stored and rendered', async ([, patterns, refusals]) => {
  await filled.admin('PUT', '/blocks', { patterns, reason: 'it is bad' });
  await expectAnswers(filled, refusals);
  await filled.admin('DELETE', '/blocks', { patterns });
  await expectAnswers(filled, {});
});

test.for([
  [
    'include and serve',
    { host: { include: ['other'] }, serve: ['other'], tools: { releases: ['acme/other'] } },
    { address: 404 },
  ],
  [
    'exclude',
    { host: { exclude: ['acme/', 'hashicorp/**', 'opentofu/to*'] }, serve: [], tools: { exclude: ['acme/*'] } },
    { address: 404 },
  ],
  [
    'exclude of a version',
    { host: { exclude: ['* 2.0.0'] }, tools: { exclude: ['acme/deployer 2.0.0'] } },
    { version: 404 },
  ],
  ['policy.block', { policy: { block: [{ pattern: '* 2.0.0', reason: 'it is bad' }] } }, { version: 410 }],
  ['forward to a registry that is open', { host: { credentials: { forward: true } } }, {}],
])('%s holds in every protocol, for what is stored', async ([, rules, refusals]) => {
  await expectAnswers(await start({ ...rules, data }), refusals);
});

test('a cooldown holds in every protocol', async () => {
  await publish('1.0.0');
  const larder = await start({ cooldown: '7d', freshness: { versions: '0s' } });
  for (const { list } of ROWS) if (list) await larder.get(list, { headers: { authorization: 'Bearer right' } });
  await publish('1.0.0', '2.0.0');
  await expectAnswers(larder, { version: 404 });
});
