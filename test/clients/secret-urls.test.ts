import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, inject } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const test = testWith('redis-server');

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
/** As in the `host` block that Nexus shows. */
const LOGIN = btoa('larder:hunter2hunter2!');
const NEXUS = 'nexus.example.test';
const SECRET = new RegExp(`${LOGIN.replace(/=+$/, '')}|hunter2`);

registry.provider(`${NEXUS}/acme/widget`);
registry.serve(`https://${NEXUS}/v1/modules/acme/net/aws/1.0.0/net.zip`, zip({ 'main.tf': '' }));
registry.module(`${NEXUS}/acme/net/aws`, {
  '1.0.0': './net.zip',
  '2.0.0': './absent.zip',
  '3.0.0': `ftp://${NEXUS}/${LOGIN}`,
});
registry.serve(`https://${NEXUS}/.well-known/terraform.json`, { 'modules.v1': `/${LOGIN}/v1/modules/` });
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v1');

/** Demands the login in the path, and repeats the path wherever a server might. */
registry.on(` ${NEXUS}/`, (req, res, next) => {
  const { url } = req;
  if (!url.includes(LOGIN)) return res.writeHead(401).end();
  if (url.includes('/search')) {
    const headers = { 'content-encoding': 'gzip', link: `<https://${NEXUS}${url}&page=2>; rel="next"` };
    const next = JSON.stringify(url).replaceAll('/', '\\/').replaceAll('=', '\\u003d');
    return res.writeHead(200, headers).end(gzipSync(`{"modules":[{"name":"né"}],"next":${next}}`));
  }
  if (url.includes('/page/')) return res.end(`<title>No access to ${encodeURIComponent(url)}</title>`);
  if (url.includes('/refused')) return res.writeHead(403).end(`wrong password hunter2hunter2! for ${url}`);
  req.url = url.replace(`/${LOGIN}`, '').replace('/repository/tf', '');
  return url.includes('.git/') ? repositories.serve(req, res, next) : next();
});

const services = Object.fromEntries(
  ['providers', 'modules'].map((kind) => [`${kind}.v1`, `https://${NEXUS}/repository/tf/v1/${kind}/${LOGIN}/`]),
);
const url = `https://${NEXUS}/${LOGIN}`;
const rules = [{ claims: { sub: 'job' } }];
const audit = join(temporaryDirectory(), 'audit.log');
const config = {
  publicUrl: 'https://me:hunter2@larder.example.test/?key=hunter2',
  log: { level: 'debug', audit },
  upstreams: { hosts: { 'registry.terraform.io': { services }, 'registry.opentofu.org': { url } } },
  clis: { 'releases.hashicorp.com': { ca, url: `https://me:hunter2@${NEXUS}/${LOGIN}` } },
  git: { 'github.com': { ca, url } },
  access: {
    issuers: [
      { issuer: 'https://me:hunter2@ci.example.test', audience: 'a', ca, keysUrl: `${url}/keys?key=hunter2`, rules },
    ],
  },
};

test('the secret parts of configured URLs are in no answer, log, command or stored file', async () => {
  const redis = await startRedis();
  const larder = await startLarder({ registry, config: { ...config, redis: { url: redis.url } } });
  const modules = '/registry/registry.terraform.io/v1/modules';
  const statuses = {
    '/providers/registry.terraform.io/acme/widget/1.0.0.json': 200,
    '/providers/registry.terraform.io/acme/absent/index.json': 404,
    '/providers/registry.terraform.io/acme/page/index.json': 502,
    '/providers/registry.terraform.io/acme/refused/index.json': 502,
    [`${modules}/acme/net/aws/1.0.0/download`]: 204,
    [`${modules}/acme/net/aws/1.0.0/package.tar.gz`]: 200,
    [`${modules}/acme/net/aws/2.0.0/package.tar.gz`]: 404,
    [`${modules}/acme/net/aws/3.0.0/download`]: 502,
    [`${modules}/search?q=net`]: 200,
    [`${modules}/refused`]: 403,
    '/registry/registry.opentofu.org/v1/modules/acme/net/aws/versions': 200,
    '/registry/registry.opentofu.org/v1/modules/acme/refused/aws/versions': 502,
    '/terraform/index.json': 502,
    '/git/github.com/acme/net.git/info/refs?service=git-upload-pack': 200,
    '/git/github.com/acme/absent.git/info/refs?service=git-upload-pack': 404,
    '/git/github.com/acme/refused.git/info/refs?service=git-upload-pack': 502,
    '/connect.json': 200,
    '/metrics': 200,
  };
  const seen = {};
  for (const [path, expected] of Object.entries(statuses)) {
    const { status, headers, body } = await larder.get(path);
    expect(status, `${path}: ${body}`).toBe(expected);
    seen[path] = `${JSON.stringify(headers)} ${body}`;
  }
  expect(seen['/providers/registry.terraform.io/acme/absent/index.json']).toContain(
    `${NEXUS} answered 404 for /repository/.../v1/providers/.../acme/absent/versions`,
  );
  expect((await larder.get(`${modules}/search?q=net`)).json().modules).toEqual([{ name: 'né' }]);

  const exported = temporaryDirectory();
  const commands = [
    ['status', '--json'],
    ['doctor', 'https://github.com/acme/absent.git'],
    ['export', exported],
  ];
  for (const args of commands) seen[args[0]] = (await larder.command(args)).output;
  seen.failures = JSON.stringify(await larder.admin('GET', '/failures'));
  await larder.stop();
  seen.log = larder.output() + readFileSync(audit);
  const keys = redis.command('KEYS', '*').split('\n');
  seen.redis = keys.map((key) => `${key} ${redis.command('GET', key)}`).join('\n');
  for (const directory of [larder.data, exported]) {
    const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    expect(files.map(({ name }) => name)).toContain('1.0.0.tar.gz');
    for (const { parentPath, name } of files)
      seen[join(parentPath, name)] = name + readFileSync(join(parentPath, name));
  }
  expect(Object.entries(seen).filter(([, text]) => SECRET.test(text))).toEqual([]);
});
