import { existsSync, mkdirSync, readFileSync, renameSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test, vi } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type PublishedProvider, type Registry, startRegistry, status, tarball } from '../../support/registry.ts';
import { installModule, installProvider } from '../../support/requests-of-init.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const TOKEN = 'token-of-everybody';
const TEAM = 'token-of-one-team';
const audit = join(temporaryDirectory(), 'audit.log');
const access = {
  anonymous: 'none',
  tokens: [
    { name: 'ci', token: TOKEN, roles: ['read'] },
    { name: 'team', token: TEAM, roles: ['read'], addresses: ['registry.terraform.io/acme/*'] },
  ],
};

let registry: Registry;
let larder: Larder;
let widget: PublishedProvider;

beforeAll(async () => {
  registry = await startRegistry();
  larder = await startInProcess({ registry, config: { access, log: { audit }, trustedProxies: ['127.0.0.0/8'] } });
  widget = registry.provider('acme/widget', { versions: ['1.0.0', '2.0.0'] });
  registry.provider('hashicorp/null');
  const archive = tarball('main.tf', '');
  for (const host of ['registry.terraform.io', 'registry.example.test']) {
    const url = registry.serve(`https://files.example.test/${host}/net.tar.gz`, archive);
    registry.module(`${host}/acme/net/aws`, { '1.0.0': url });
  }
});

const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });

/** Returns the path of a link that a mirror gives to a client with a token. */
async function linkFrom(mirror: Larder, version = '1.0.0', token = TOKEN): Promise<string> {
  const { archives } = (await mirror.get(`/providers/${widget}/${version}.json`, bearer(token))).json();
  return archives.linux_amd64.url.replace('../../../..', '');
}

test('a token opens what it is for', async () => {
  const basic = `Basic ${Buffer.from(`me:${TOKEN}`).toString('base64')}`;
  const [own, other] = [
    `/providers/${widget}/index.json`,
    '/providers/registry.terraform.io/hashicorp/null/index.json',
  ];
  const answers = [
    [own, undefined, 401],
    [own, 'Bearer wrong', 401],
    [own, basic, 200],
    [own, `Bearer ${TEAM}`, 200],
    [other, `Bearer ${TEAM}`, 403],
    [other.replace('index', '1.0.0'), `Bearer ${TEAM}`, 403],
    [own.replace('index.json', widget.archive().name), undefined, 401],
    ['/registry/registry.terraform.io/v1/modules/acme/net/aws/versions', `Bearer ${TEAM}`, 200],
    ['/registry/registry.example.test/v1/modules/acme/net/aws/versions', `Bearer ${TEAM}`, 403],
    ['/registry/registry.terraform.io/v1/modules/search?q=net', `Bearer ${TEAM}`, 403],
    ['/registry/registry.terraform.io/v1/modules/search?q=net', undefined, 401],
  ] as const;
  for (const [path, authorization, expected] of answers) {
    const { status, body } = await larder.get(path, { headers: authorization ? { authorization } : {} });
    expect(status, `${path} ${authorization} ${body}`).toBe(expected);
  }
});

test('a download link opens one file, for a while, at every replica', async () => {
  const replica = await startInProcess({
    registry,
    config: { access: { ...access, links: { lifetime: '2s' } }, data: larder.data },
  });
  const link = await linkFrom(larder);
  expect(await linkFrom(larder)).toBe(link);
  expect(await linkFrom(larder, '1.0.0', TEAM)).not.toBe(link);
  expect((await replica.get(link)).body).toEqual(widget.archive().bytes);
  expect((await larder.get(link.replaceAll('1.0.0', '2.0.0'))).status).toBe(403);
  await replica.restart();
  expect((await replica.get(link)).status).toBe(200);

  const brief = await linkFrom(replica);
  await vi.waitUntil(async () => (await larder.get(brief)).status === 403, { timeout: 10_000 });
  expect(await linkFrom(replica)).not.toBe(brief);
});

test('the first links of a new mirror work at all its replicas, wherever a client joins them', async () => {
  const config = { access, data: join(temporaryDirectory(), 'data') };
  const replicas = await Promise.all([startInProcess({ registry, config }), startInProcess({ registry, config })]);
  const links = replicas.map(async (replica) => {
    const { archives } = (await replica.get(`/providers/${widget}/1.0.0.json`, bearer(TOKEN))).json();
    const path = '/registry/registry.terraform.io/v1/providers/acme/widget/1.0.0/download/linux/amd64';
    const { download_url, shasums_url, shasums_signature_url } = (await replica.get(path, bearer(TOKEN))).json();
    const absolute = [download_url, shasums_url, shasums_signature_url].map((url) => url.split(replica.url)[1]);
    return [...absolute, ...Object.values<{ url: string }>(archives).map(({ url }) => url.replace('../../../..', ''))];
  });
  for (const link of (await Promise.all(links)).flat()) {
    expect(link).toMatch(/^\/get\//);
    for (const replica of replicas) expect((await replica.get(link, { method: 'HEAD' })).status).toBe(200);
  }
});

test('the audit log names the client behind a trusted proxy, also for an answer from memory', async () => {
  const addresses = ['203.0.113.1', '203.0.113.2', '203.0.113.3'];
  for (const address of addresses) {
    const headers = { ...bearer(TOKEN).headers, 'x-forwarded-for': `198.51.100.1, ${address}` };
    await larder.get(`/providers/${widget}/${widget.archive('1.0.0').name}`, { headers });
  }
  const listAddresses = () => readFileSync(audit, 'utf8').match(/(?<="address":")[^"]+/g);
  await expect.poll(() => listAddresses()?.slice(-3)).toEqual(addresses);
});

test('the audit log has a line for each download, also after it was moved or could not be written', async () => {
  const link = await linkFrom(larder, '2.0.0');
  const before = readFileSync(audit, 'utf8');
  await larder.get(link, { method: 'HEAD' });
  await larder.get(link);
  const lines = await vi.waitUntil(() => readFileSync(audit, 'utf8').slice(before.length), 15_000);
  const path = `/providers/${widget}/${widget.archive('2.0.0').name}`;
  expect(JSON.parse(lines)).toMatchObject({ event: 'downloaded', client: 'ci', address: '127.0.0.1', path });

  renameSync(audit, `${audit}.1`);
  mkdirSync(audit);
  await larder.get(link);
  await expect.poll(() => larder.output()).toContain('the audit log cannot be written');
  expect((await larder.command(['status'])).output).toMatch(/^warning +the audit log fails: .*EISDIR; name a file/m);
  rmdirSync(audit);
  expect((await larder.admin('GET', '/status')).warnings).toEqual([]);
  await larder.get(link);
  await expect.poll(() => existsSync(audit) && readFileSync(audit, 'utf8')).toContain(path);
});

test('a registry decides by the token of each client', async () => {
  const mirror = await startInProcess({
    registry,
    config: {
      access: { tokens: access.tokens },
      freshness: { versions: '0s' },
      upstreams: { hosts: { 'registry.example.test': { credentials: { forward: true } } } },
    },
  });
  const members = ['Bearer token-of-alice', 'Bearer token-of-carol'];
  registry.on(/ registry\.example\.test\/(?!\.well-known)/, (req, res, next) => {
    if (members.includes(`${req.headers.authorization}`)) next();
    else res.writeHead(req.headers.authorization ? 404 : 401).end();
  });
  // The registry is asked for the archive's address again, when only a download link says who wants it.
  const expired = registry.on(/vault.*\.zip/, (req, res, next) => {
    expired();
    status(403)(req, res, next);
  });
  const vault = registry.provider('registry.example.test/platform/vault');
  for (const [door, token] of [
    ['host', 'token-of-alice'],
    ['mirror', 'token-of-carol'],
  ] as const) {
    await installModule(mirror, 'registry.example.test/acme/net/aws', { token });
    await installProvider(mirror, vault, { door, token });
  }
  expect(registry.count(/GET .*vault.*\.zip/)).toBe(2);
  expect(registry.count('registry.example.test/net.tar.gz')).toBe(1);
  const refused = [undefined, 'token-of-bob', TOKEN];
  const paths = [
    `/providers/${vault}/index.json`,
    `/providers/${vault}/${vault.archive().name}`,
    '/registry/registry.example.test/v1/modules/acme/net/aws/versions',
    '/registry/registry.example.test/v1/modules/acme/net/aws/1.0.0/package.tar.gz',
  ];
  for (const token of refused) {
    for (const path of paths) {
      const { status } = await mirror.get(path, token ? bearer(token) : {});
      expect(status, `${path} ${token}`).toBe(token === 'token-of-bob' ? 404 : 401);
    }
  }
  expect(registry.requests.filter(({ authorization }) => authorization?.includes(TOKEN))).toEqual([]);

  await registry.stop();
  for (const path of paths) {
    expect((await mirror.get(path, bearer('token-of-alice'))).status, path).toBe(200);
    expect((await mirror.get(path, bearer('token-of-dave'))).status, path).toBe(502);
  }
  await registry.start();
});
