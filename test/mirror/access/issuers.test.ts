import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeJwt, exportPKCS8, generateKeyPair, importPKCS8, SignJWT, UnsecuredJWT } from 'jose';
import { expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { startInProcess } from '../../support/in-process.ts';
import { AUDIENCE, publishIssuer } from '../../support/oidc.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { installProvider } from '../../support/requests-of-init.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const widget = registry.provider('acme/widget');
const other = registry.provider('other/widget');
const [github, gitlab, kubernetes] = await Promise.all(
  ['github', 'gitlab', 'kubernetes'].map((name) => publishIssuer(registry, `https://${name}.example.test`)),
);
const tokenFile = join(temporaryDirectory(), 'token');
writeFileSync(tokenFile, 'service-account');
registry.on(' kubernetes.example.test/', (req, res, next) =>
  req.headers.authorization === 'Bearer service-account' ? next() : res.writeHead(403).end(),
);

registry.on(' kubernetes.example.test/keys', (req, res, next) =>
  req.headers.accept?.includes('application/jwk-set+json') ? next() : res.writeHead(406).end(),
);

registry.on(' down.example.test/', status(500));

const trust = ({ issuer }, rules, more = {}) => ({ issuer, audience: AUDIENCE, ca, rules, ...more });
const ON_GITHUB = trust(github, [
  { claims: { repository_owner_id: 42 }, name: 'github:{repository}', addresses: ['*/acme/*'] },
  { claims: { repository: 'acme/ops', ref: ['refs/heads/main', 'refs/tags/*'] }, roles: ['read', 'admin'] },
]);
const issuers = [
  ON_GITHUB,
  trust(gitlab, [{ claims: { namespace_path: 'acme/*', ref_protected: true }, name: '{project_path}' }], {
    audience: `${AUDIENCE}:443`,
  }),
  trust(kubernetes, [{ claims: { 'kubernetes.io.namespace': 'ci' } }], { tokenFile }),
  ...['https://down.example.test', gitlab.issuer, kubernetes.issuer].map((url, index) =>
    trust({ issuer: 'cluster' }, [{ claims: { sub: `job ${index}` } }], { keysUrl: `${url}/keys`, tokenFile }),
  ),
];
const upstreams = { hosts: { 'registry.example.test': { credentials: { forward: true } } } };
const larder = await startInProcess({ registry, config: { upstreams, access: { anonymous: 'none', issuers } } });

const JOB = {
  sub: 'repo:acme/net:ref:refs/heads/main',
  repository: 'acme/net',
  repository_owner: 'acme',
  repository_owner_id: '42',
  ref: 'refs/heads/main',
};
const ask = (token, path = `/providers/${widget}/index.json`, mirror = larder) =>
  mirror.get(path, { headers: { authorization: `Bearer ${token}` } });

test.for([
  ['GitHub Actions', github, JOB, 'github:acme/net', 'host'],
  [
    'GitLab',
    gitlab,
    { sub: 'project_path:acme/x/net', project_path: 'acme/x/net', namespace_path: 'acme/x', ref_protected: 'true' },
    'acme/x/net',
    'mirror',
  ],
  [
    'Kubernetes',
    kubernetes,
    {
      aud: [AUDIENCE],
      sub: 'system:serviceaccount:ci:runner',
      'kubernetes.io': { namespace: 'ci', pod: { name: 'a' } },
    },
    'system:serviceaccount:ci:runner',
    'host',
  ],
])('a job of %s installs with its own token, under its name', async ([, { sign }, claims, client, door]) => {
  await installProvider(larder, widget, { door, token: await sign(claims) });
  await expect
    .poll(async () => (await larder.admin('GET', '/usage')).items)
    .toContainEqual(expect.objectContaining({ client, version: '1.0.0' }));
});

test('a token gets the roles and addresses of all rules that it fits', async () => {
  const limited = await github.sign(JOB);
  expect((await ask(limited, `/providers/${other}/index.json`)).status).toBe(403);
  expect((await ask(limited, '/admin/status')).status).toBe(403);
  const operator = await github.sign({ ...JOB, repository: 'acme/ops', ref: 'refs/tags/v1' });
  expect((await ask(operator, `/providers/${other}/index.json`)).status).toBe(200);
  expect((await ask(operator, '/admin/whoami')).json()).toEqual({ name: 'github:acme/ops', isAdmin: true });
});

test('of clusters that share an issuer, the one that has signed a token decides', async () => {
  const whoami = async (sub) => ask(await kubernetes.sign({ iss: 'cluster', sub }), '/admin/whoami');
  expect((await whoami('job 2')).status).toBe(200);
  const refused = await whoami('job 1');
  expect(refused.status).toBe(401);
  expect(`${refused.body}`).toContain('no rule admits job 1');
});

const asPss = await importPKCS8(await exportPKCS8(github.privateKey), 'PS256');
const stranger = await generateKeyPair('RS256');
test.for([
  ['audience', () => github.sign({ ...JOB, aud: 'https://github.com/acme' }), 'is not for the audience'],
  ['owner', () => github.sign({ ...JOB, repository_owner_id: '420' }), 'no rule admits repo:acme/net'],
  [
    'issuer',
    () => github.sign({ ...JOB, iss: 'https://else.example.test' }),
    'no entry of access.issuers has the issuer',
  ],
  ['issuer for its key', () => gitlab.sign({ ...JOB, iss: github.issuer }), 'not signed with one of its keys'],
  ['key', () => github.sign(JOB, 'RS256', stranger.privateKey), 'not signed with one of its keys'],
  ['algorithm for its key', () => github.sign(JOB, 'PS256', asPss), 'not signed with one of its keys'],
  [
    'algorithm, HS256',
    () => github.sign(JOB, 'HS256', Buffer.from(JSON.stringify(github.keys))),
    'not signed with RSA',
  ],
  ['algorithm, none', async () => new UnsecuredJWT(decodeJwt(await github.sign(JOB))).encode(), 'not signed with RSA'],
  ['time', () => github.sign({ ...JOB, exp: Math.floor(Date.now() / 1_000) - 60 }), 'has expired'],
  ['expiry, none', () => github.sign({ ...JOB, exp: undefined }), 'no valid claim exp'],
])('a token with the wrong %s is refused', async ([, sign, reason]) => {
  await ask(await github.sign(JOB)); // so that the answer is in memory
  const answer = await ask(await sign());
  expect(answer.status).toBe(401);
  expect(`${answer.body}`).toContain(reason);
});

test('a token without kid is told so when its issuer has several keys', async () => {
  const keysFile = join(temporaryDirectory(), 'keys.json');
  writeFileSync(keysFile, JSON.stringify({ keys: [...github.keys.keys, ...gitlab.keys.keys] }));
  const mirror = await startInProcess({
    registry,
    config: { access: { anonymous: 'none', issuers: [{ ...ON_GITHUB, keysFile }] } },
  });
  const token = new SignJWT(decodeJwt(await github.sign(JOB))).setProtectedHeader({ alg: 'RS256' });
  const answer = await ask(await token.sign(github.privateKey), undefined, mirror);
  expect(answer.status).toBe(401);
  expect(`${answer.body}`).toContain('does not say with kid');
});

test('a token that was accepted is refused once it has expired, and operators see why', async () => {
  const token = await github.sign({ ...JOB, exp: Math.floor(Date.now() / 1_000) - 28 }); // clocks may differ by 30 s
  expect((await ask(token)).status).toBe(200);
  await expect.poll(async () => (await ask(token)).status).toBe(401);
  const { refused } = await larder.admin('GET', '/failures');
  expect(refused[0]).toMatchObject({ code: 'TOKEN_REFUSED', reason: expect.stringContaining('has expired') });
  expect(larder.output()).not.toContain(token.split('.')[2]);
});

test('neither an accepted nor a refused token is forwarded', async () => {
  const provider = registry.provider('registry.example.test/acme/private');
  const tokens = [await github.sign(JOB), await github.sign({ ...JOB, aud: 'else' }), 'larder_revoked', 'own-token'];
  for (const token of tokens) await ask(token, `/providers/${provider}/index.json`);
  const sent = registry.requests.filter(({ host }) => host === 'registry.example.test');
  const seen = tokens.filter((token) => sent.some(({ authorization }) => authorization?.includes(token)));
  expect(seen).toEqual(['own-token']);
});

test('the last known keys serve in an outage and while sealed, also after a restart', async () => {
  const own = await publishIssuer(registry, 'https://own.example.test');
  const access = { anonymous: 'none', issuers: [{ ...ON_GITHUB, issuer: own.issuer }] };
  const mirror = await startInProcess({ registry, config: { access } });
  const whoami = async ({ sign }) => ask(await sign({ ...JOB, jti: crypto.randomUUID() }), '/admin/whoami', mirror);
  expect((await whoami(own)).status).toBe(200);

  const rotated = await publishIssuer(registry, own.issuer);
  const endOutage = registry.on(' own.example.test/', status(500));
  await mirror.restart();
  expect((await whoami(own)).status).toBe(200);
  const unchecked = await whoami(rotated);
  expect(unchecked.status).toBe(502);
  expect(`${unchecked.body}`).toContain('cannot be checked');

  endOutage();
  await mirror.restart();
  expect((await whoami(rotated)).status).toBe(200);
  expect((await whoami(own)).status).toBe(401);

  await mirror.admin('PUT', '/seal', { sealed: true });
  const asked = registry.count(' own.example.test/');
  await mirror.restart();
  expect((await whoami(rotated)).status).toBe(200);
  expect(registry.count(' own.example.test/')).toBe(asked);
});

const GITHUB = 'https://token.actions.githubusercontent.com';
test.for([
  [github.issuer, '{}', false],
  [github.issuer, `{ iss: "${github.issuer}", aud: larder }`, false],
  [github.issuer, '{ sub: "*" }', false],
  [github.issuer, '{ ref: refs/heads/main }', true],
  [GITHUB, '{ ref: refs/heads/main }', false],
  [GITHUB, '{ repository_owner: "acme*" }', false],
  [GITHUB, '{ sub: ["repo:acme/*", "repo:*"] }', false],
  [GITHUB, '{ sub: "repo:acme/*" }', true],
  ['https://gitlab.com', '{ project_path: "*/net" }', false],
  ['https://gitlab.com', '{ namespace_id: 42 }', true],
])('the start refuses a rule that admits strangers: %s %s', ([issuer, claims, isSafe]) => {
  const file = join(temporaryDirectory(), 'larder.yaml');
  const lines = ['access:', '  issuers:', `    - issuer: ${issuer}`, '      audience: a', '      rules:'];
  writeFileSync(file, [...lines, `        - claims: ${claims}`].join('\n'));
  if (isSafe) expect(loadConfig(file, {}).access.issuers).toHaveLength(1);
  else
    expect(() => loadConfig(file, {})).toThrow(/larder.yaml:6: access.issuers.0.rules.0: this rule admits strangers/);
});
