import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { generateKeyPair, SignJWT } from 'jose';
import { expect, inject, test, vi } from 'vitest';
import { explain } from '../../../src/common/errors.ts';
import { SignIn } from '../../../src/policy/identity/sign-in.ts';
import { startProvider } from '../../support/oidc.ts';
import { createUpstreamClient } from '../../support/parts.ts';
import { listen } from '../../support/proxy.ts';
import { atEnd } from '../../support/resources.ts';

const PUBLIC_URL = 'https://larder.example.test';
const CALLBACK = `${PUBLIC_URL}/login/callback`;
const CLIENT = '12-ab.apps.example.test';
const [cert, key] = ['server.pem', 'server.key'].map((name) => readFileSync(join(inject('identity'), name)));
const ca = join(inject('identity'), 'ca.pem');
const { privateKey } = await generateKeyPair('RS256');
const client = createUpstreamClient({ timeoutMs: 10_000, downloads: 1 });
atEnd(() => client.close());

const basicIn = ({ authorization = '' }) => /^(.*?):(.*)$/.exec(atob(authorization.slice(6)))?.slice(1) ?? [];
const formDecode = (part) => new URLSearchParams(`value=${part}`).get('value');
/** Where each kind of provider looks for the client's ID and secret. */
const READERS = {
  'decodes Basic': (headers) => basicIn(headers).map(formDecode),
  'does not decode Basic': basicIn,
  'has the client registered for client_secret_post': (_headers, form) => [form.client_id, form.client_secret],
};

/** Starts a provider whose code is the nonce of the sign-in. It lists both methods, as Google, Okta and GitLab do. */
async function startStandIn({ read = READERS['decodes Basic'], secret = 'secret', claims = {}, isCodeFirst = false }) {
  const seen = { tokenRequests: 0 };
  const server = createServer({ cert, key }, async (req, res) => {
    const send = (status, json) =>
      res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    if (req.url.startsWith('/authorize')) return res.end('<title>Sign in</title>');
    if (req.url !== '/token') {
      const methods = ['client_secret_post', 'client_secret_basic'];
      const endpoints = { authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` };
      return send(200, { issuer, ...endpoints, token_endpoint_auth_methods_supported: methods });
    }
    seen.tokenRequests += 1;
    const form = Object.fromEntries(new URLSearchParams(await text(req)));
    const [, nonce] = /^code (.+)/.exec(form.code) ?? [];
    if (isCodeFirst && !nonce) return send(400, { error: 'invalid_grant' });
    if (`${read(req.headers, form)}` !== `${[CLIENT, secret]}`) return send(401, { error: 'invalid_client' });
    if (!nonce) return send(400, { error: 'invalid_grant' });
    const token = new SignJWT({ iss: issuer, aud: CLIENT, sub: 'dev', nonce, ...claims });
    const signed = await token
      .setProtectedHeader({ alg: 'RS256' })
      .setIssuedAt()
      .setExpirationTime('1m')
      .sign(privateKey);
    send(200, { access_token: 'access', token_type: 'Bearer', id_token: signed });
  });
  const issuer = `https://${await listen(server)}`;
  return { seen, settings: { issuer, clientId: CLIENT, clientSecret: secret } };
}

function create(settings, callback = CALLBACK) {
  const logger = { warn: vi.fn() };
  const config = { ca, scopes: [], rules: [{ claims: {}, roles: ['read'] }], ...settings };
  const signIn = new SignIn(config, callback, client, logger);
  const run = async () => {
    const { attempt } = await signIn.begin();
    return signIn.finish(`${new URLSearchParams({ code: `code ${attempt.nonce}`, state: attempt.state })}`, attempt);
  };
  return { signIn, run, logger };
}

const SECRETS = ['GOCSPX-made_up', 'a8Q~made.up', 'made+up/%41=: x'];
test.for(Object.keys(READERS).flatMap((kind) => SECRETS.map((secret) => [secret, kind])))(
  'the secret %s works at a provider that %s',
  async ([secret, kind]) => {
    const { seen, settings } = await startStandIn({ read: READERS[kind], secret });
    const { run } = create(settings);
    expect(await run()).toMatchObject({ person: 'dev' });
    seen.tokenRequests = 0;
    await run();
    expect(seen.tokenRequests).toBe(1);
  },
);

test('a wrong secret is blamed, and is not shown', async () => {
  const { settings } = await startStandIn({});
  const { signIn, run } = create({ ...settings, clientSecret: 'wrong+one' });
  for (const message of [await run().catch(explain), await signIn.checkClient().catch(explain)])
    expect(message).toMatch(/^127[\d.:]+ refuses this mirror; check clientId and clientSecret of access.login$/);
});

test.for([{ _claim_names: { groups: 'src1' } }, { hasgroups: true }])(
  'an overflow of groups is named: %j',
  async (claims) => {
    const { settings } = await startStandIn({ claims });
    const operators = { claims: { groups: ['ops'] }, roles: ['read', 'admin'] };
    const refused = create({ ...settings, rules: [operators] });
    expect(await refused.run().catch(explain)).toMatch(/no rule admits dev; .* more than 200 groups; .* app roles/);

    const admitted = create({ ...settings, rules: [operators, { claims: {}, roles: ['read'] }] });
    expect(await admitted.run()).toMatchObject({ roles: ['read'] });
    expect(admitted.logger.warn).toHaveBeenCalledWith(expect.stringContaining('rules on groups do not count for dev'));
  },
);

test('a real provider shows whether it knows the client and its redirect URI', async () => {
  const settings = await startProvider(PUBLIC_URL);
  expect(await create(settings).signIn.checkClient()).toBe('client_secret_basic');
  expect(await create(settings).signIn.checkCallback()).toBe(true);
  for (const wrong of [{ clientSecret: 'wrong' }, { clientSecret: undefined }, { clientId: 'other' }])
    await expect(create({ ...settings, ...wrong }).signIn.checkClient()).rejects.toThrow('refuses this mirror');
  const elsewhere = create(settings, 'https://other.example.test/login/callback');
  expect(await elsewhere.signIn.checkCallback().catch(explain)).toContain('register https://other.example.test/login');
});

test('a provider that does not look at the client gives no yes', async () => {
  const { settings } = await startStandIn({ isCodeFirst: true });
  const { signIn } = create({ ...settings, clientSecret: 'wrong' });
  expect(await signIn.checkClient()).toBeUndefined();
  expect(await signIn.checkCallback()).toBe(false);
});
